# SPDX-License-Identifier: Apache-2.0
"""Downloads and caches attachments, which are the files that statements refer to by digest.

The digest is always recomputed from the content, so the coordinator cannot substitute a different file.
"""

import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.rpc.transport import Transport
from quorumseal.statements.attachments import MAX_ATTACHED_BYTES, Attachment
from signer_agent.replica.database import ReplicaDatabase
from signer_agent.replica.download_buffer import MIN_BYTES_PER_SECOND

MAX_FETCHED_BYTES: Final = 4 * MAX_ATTACHED_BYTES
"""The size at which one download stops, so that a signer and the coordinator cannot exhaust memory."""
MAX_FETCH_SECONDS: Final = 30.0
_DIGESTS_PER_RPC: Final = 50
_EXPECTED_RPC_SECONDS: Final = 0.5


def find_attachments(database: ReplicaDatabase, digests: Collection[str]) -> dict[str, Attachment]:
    """Return the requested attachments that are in the local cache, keyed by digest."""
    query = "SELECT data FROM attachments WHERE digest = ?"
    stored = (Attachment(data=data) for digest in digests for (data,) in database.run(query, digest))
    return {digest: attachment for attachment in stored if (digest := attachment.digest) in digests}


def store_attachments(database: ReplicaDatabase, attachments: Iterable[Attachment]) -> None:
    """Add attachments to the local cache."""
    for attachment in attachments:
        database.run("INSERT OR REPLACE INTO attachments VALUES (?, ?)", attachment.digest, attachment.data)


def fetch_attachments(
    database: ReplicaDatabase, transport: Transport, digests: Collection[str]
) -> dict[str, Attachment]:
    """Download and cache as many of the requested attachments as the size and time limits allow.

    A failed download is not an error, because the screens tell the user which attachments are missing.
    """
    wanted, found, size = sorted(digests), dict[str, Attachment](), 0
    ends_at = time.monotonic() + MAX_FETCH_SECONDS
    with suppress(QuorumsealError):
        while wanted and size < MAX_FETCHED_BYTES and time.monotonic() < ends_at:
            batch, wanted = wanted[:_DIGESTS_PER_RPC], wanted[_DIGESTS_PER_RPC:]
            sent = transport.get_attachments(batch).values()
            found |= {digest: attachment for attachment in sent if (digest := attachment.digest) in batch}
            size += sum(len(attachment.data) for attachment in sent)
    if found:
        with suppress(QuorumsealError), database.writing():
            store_attachments(database, found.values())
    return found


def stored_digests(database: ReplicaDatabase) -> set[str]:
    """Return the digests of all cached attachments."""
    return {digest for (digest,) in database.run("SELECT digest FROM attachments")}


class AttachmentTimeBudget:
    """Limits the total delay that a slow coordinator can cause across many attachment downloads."""

    def __init__(self) -> None:
        self._seconds_left = MAX_FETCH_SECONDS

    def fetch(
        self, database: ReplicaDatabase, transport: Transport, digests: Collection[str]
    ) -> dict[str, Attachment]:
        """Call ``fetch_attachments``, or return an empty result if the time budget is used up.

        Only the time beyond the expected duration of a download is subtracted from the budget.
        """
        if self._seconds_left <= 0:
            return {}
        started_at = time.monotonic()
        found = fetch_attachments(database, transport, digests)
        size = sum(len(attachment.data) for attachment in found.values())
        expected_seconds = _EXPECTED_RPC_SECONDS + size / MIN_BYTES_PER_SECOND
        self._seconds_left -= max(0, time.monotonic() - started_at - expected_seconds)
        return found


def all_attachments(database: ReplicaDatabase) -> Iterator[Attachment]:
    """Yield all cached attachments, loading one at a time."""
    for (digest,) in database.run("SELECT digest FROM attachments"):
        yield from find_attachments(database, [digest]).values()
