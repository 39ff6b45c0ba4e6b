# SPDX-License-Identifier: Apache-2.0
"""Records for programs that keep no replica, such as dashboards.  They are the coordinator's word."""

from datetime import datetime
from typing import Final

from google.protobuf.json_format import ParseDict

from coordinator.storage.storage import Transaction
from quorumseal.errors import require
from quorumseal.frozen import fields
from quorumseal.record.record import digests_to_read, make_record
from quorumseal.rules.ceremony_state import cases_of, newest_releases
from quorumseal.rules.state import LogState
from quorumseal.wire.v1 import coordinator_pb2 as wire

USUAL_PAGE_SIZE: Final = 20
MAX_PAGE_SIZE: Final = 50


def read_record(
    transaction: Transaction, state: LogState, product: str, version: str, *, at: datetime
) -> wire.Record:
    cases = cases_of(transaction, product, version)
    require(bool(cases), "release.unknown")
    record = make_record(cases, state, transaction, transaction.attachments(digests_to_read(cases)), at=at)
    return ParseDict(fields(record), wire.Record(), ignore_unknown_fields=True)


def list_records(
    transaction: Transaction, state: LogState, request: wire.ListRecordsRequest, *, at: datetime
) -> wire.ListRecordsResponse:
    count, token = min(request.page_size or USUAL_PAGE_SIZE, MAX_PAGE_SIZE), request.page_token
    require(not token or (token.isascii() and token.isdigit() and len(token) < 16), "message.malformed")
    before = int(token) if token else None
    releases = newest_releases(transaction, count, product=request.product or None, before=before)
    return wire.ListRecordsResponse(
        records=[
            read_record(transaction, state, product, version, at=at) for _, product, version in releases
        ],
        next_page_token=str(releases[-1][0]) if len(releases) == count else "",
    )
