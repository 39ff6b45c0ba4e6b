# SPDX-License-Identifier: Apache-2.0
"""Release summaries for clients without a copy of the log, such as dashboards.

A client cannot verify these records, so it has to trust the coordinator for their contents.
"""

from datetime import datetime
from typing import Final

from google.protobuf.json_format import ParseDict

from coordinator.storage.storage import Transaction
from quorumseal.errors import require
from quorumseal.frozen import fields
from quorumseal.record.record import digests_to_read, make_record
from quorumseal.rules.ceremony_state import ceremonies_of, newest_releases
from quorumseal.rules.state import LogState
from quorumseal.wire.v1 import coordinator_pb2 as wire

DEFAULT_PAGE_SIZE: Final = 20
MAX_PAGE_SIZE: Final = 50


def read_record(
    transaction: Transaction, state: LogState, product: str, version: str, *, at: datetime
) -> wire.Record:
    """Return the record of one product version, or raise ``release.unknown`` if it was never requested."""
    ceremonies = ceremonies_of(transaction, product, version)
    require(bool(ceremonies), "release.unknown")
    record = make_record(
        ceremonies, state, transaction, transaction.attachments(digests_to_read(ceremonies)), at=at
    )
    return ParseDict(fields(record), wire.Record(), ignore_unknown_fields=True)


def list_records(
    transaction: Transaction, state: LogState, request: wire.ListRecordsRequest, *, at: datetime
) -> wire.ListRecordsResponse:
    """Return one page of release records, newest first. The page token is a log position."""
    count, token = min(request.page_size or DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE), request.page_token
    require(not token or (token.isascii() and token.isdigit() and len(token) < 16), "message.malformed")
    before = int(token) if token else None
    releases = newest_releases(transaction, count, product=request.product or None, before=before)
    return wire.ListRecordsResponse(
        records=[
            read_record(transaction, state, product, version, at=at) for _, product, version in releases
        ],
        next_page_token=str(releases[-1][0]) if len(releases) == count else "",
    )
