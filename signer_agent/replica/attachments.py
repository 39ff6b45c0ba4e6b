# SPDX-License-Identifier: Apache-2.0
"""Downloads and caches attachments, which are the files that statements refer to by digest.

The digest is always recomputed from the content, so the coordinator cannot substitute a different file.
"""

import time
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.rpc.transport import MIN_BYTES_PER_SECOND, Transport
from quorumseal.statements.attachments import MAX_FETCHED_BYTES, Attachment
from signer_agent.replica.database import ReplicaDatabase

MAX_FETCH_SECONDS: Final = 30.0
_DIGESTS_PER_RPC: Final = 50
_EXPECTED_RPC_SECONDS: Final = 0.5


class AttachmentCache:
    """The attachments in the replica's database.

    All downloads share a time budget, which limits the total delay that a slow coordinator can cause.
    """

    def __init__(self, database: ReplicaDatabase) -> None:
        self._database = database
        self.reset_time_budget()

    def reset_time_budget(self) -> None:
        self._seconds_left = MAX_FETCH_SECONDS

    def digests(self) -> list[str]:
        """Return the digests of all cached attachments."""
        return [digest for (digest,) in self._database.run("SELECT digest FROM attachments")]

    def find(self, digests: Collection[str]) -> dict[str, Attachment]:
        """Return the requested attachments that are in the cache, keyed by digest."""
        query = "SELECT data FROM attachments WHERE digest = ?"
        stored = []
        for digest in digests:
            stored += [Attachment(data=data) for (data,) in self._database.run(query, digest)]
        return select_attachments(stored, digests)

    def store(self, attachments: Iterable[Attachment]) -> None:
        query = "INSERT OR REPLACE INTO attachments VALUES (?, ?)"
        for attachment in attachments:
            self._database.run(query, attachment.digest, attachment.data)

    def fetch(self, transport: Transport, digests: Collection[str]) -> dict[str, Attachment]:
        """Download and cache as many of the requested attachments as the size and time limits allow.

        A failed download is not an error, because the screens tell the user which attachments are missing.
        Only the time beyond the expected duration of a download is subtracted from the time budget.
        """
        if self._seconds_left <= 0:
            return {}

        started_at = time.monotonic()
        downloaded = _download(transport, digests, deadline=started_at + MAX_FETCH_SECONDS)
        if downloaded:
            with suppress(QuorumsealError), self._database.writing():
                self.store(downloaded.values())

        useful_bytes = sum(len(attachment.data) for attachment in downloaded.values())
        expected_seconds = _EXPECTED_RPC_SECONDS + useful_bytes / MIN_BYTES_PER_SECOND
        elapsed_seconds = time.monotonic() - started_at
        self._seconds_left -= max(0, elapsed_seconds - expected_seconds)
        return downloaded


def _download(transport: Transport, digests: Collection[str], *, deadline: float) -> dict[str, Attachment]:
    """Download attachments in batches, and stop at the size limit, the deadline, or the first error."""
    wanted = sorted(digests)
    downloaded: dict[str, Attachment] = {}
    received_bytes = 0

    with suppress(QuorumsealError):
        for start in range(0, len(wanted), _DIGESTS_PER_RPC):
            if received_bytes >= MAX_FETCHED_BYTES or time.monotonic() >= deadline:
                break

            batch = wanted[start : start + _DIGESTS_PER_RPC]
            received = transport.get_attachments(batch).values()
            downloaded |= select_attachments(received, batch)
            received_bytes += sum(len(attachment.data) for attachment in received)
    return downloaded


def select_attachments(attachments: Iterable[Attachment], digests: Collection[str]) -> dict[str, Attachment]:
    """Return the attachments whose content has one of these digests, keyed by digest."""
    selected = {}
    for attachment in attachments:
        digest = attachment.digest
        if digest in digests:
            selected[digest] = attachment
    return selected
