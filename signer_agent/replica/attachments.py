# SPDX-License-Identifier: Apache-2.0
"""The attachments that this agent has sent or seen.  One counts only under the digest of its bytes."""

import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.rules.attachments import MAX_ATTACHED_BYTES, Attachment
from quorumseal.wire.transport import Transport
from signer_agent.replica.database import ReplicaDatabase
from signer_agent.replica.download_buffer import MIN_BYTES_PER_SECOND

MAX_FETCHED_BYTES: Final = 4 * MAX_ATTACHED_BYTES
"""For one question of a command, whatever a member and the coordinator have attached together."""
MAX_FETCH_SECONDS: Final = 30.0
_DIGESTS_AT_ONCE: Final = 50
_USUAL_CALL_SECONDS: Final = 0.5


def find_attachments(file: ReplicaDatabase, digests: Collection[str]) -> dict[str, Attachment]:
    query = "SELECT data FROM attachments WHERE digest = ?"
    kept = (Attachment(data=data) for digest in digests for (data,) in file.run(query, digest))
    return {digest: attachment for attachment in kept if (digest := attachment.digest) in digests}


def keep_attachments(file: ReplicaDatabase, attachments: Iterable[Attachment]) -> None:
    for attachment in attachments:
        file.run("INSERT OR REPLACE INTO attachments VALUES (?, ?)", attachment.digest, attachment.data)


def fetch_attachments(
    file: ReplicaDatabase, transport: Transport, digests: Collection[str]
) -> dict[str, Attachment]:
    """Return and keep those that can be had.  Screens say what is missing, so nothing is refused here."""
    wanted, found, size = sorted(digests), dict[str, Attachment](), 0
    ends_at = time.monotonic() + MAX_FETCH_SECONDS
    with suppress(QuorumsealError):
        while wanted and size < MAX_FETCHED_BYTES and time.monotonic() < ends_at:
            asked, wanted = wanted[:_DIGESTS_AT_ONCE], wanted[_DIGESTS_AT_ONCE:]
            sent = transport.get_attachments(asked).values()
            found |= {digest: attachment for attachment in sent if (digest := attachment.digest) in asked}
            size += sum(len(attachment.data) for attachment in sent)
    if found:
        with suppress(QuorumsealError), file.writing():
            keep_attachments(file, found.values())
    return found


def kept_digests(file: ReplicaDatabase) -> set[str]:
    return {digest for (digest,) in file.run("SELECT digest FROM attachments")}


class AttachmentTimeBudget:
    """A command asks many questions, so the delays of their answers add up."""

    def __init__(self) -> None:
        self._seconds_left = MAX_FETCH_SECONDS

    def fetch(
        self, file: ReplicaDatabase, transport: Transport, digests: Collection[str]
    ) -> dict[str, Attachment]:
        """Like ``fetch_attachments``, until the coordinator has been too slow for too long."""
        if self._seconds_left <= 0:
            return {}
        began = time.monotonic()
        found = fetch_attachments(file, transport, digests)
        usual = (
            _USUAL_CALL_SECONDS
            + sum(len(attachment.data) for attachment in found.values()) / MIN_BYTES_PER_SECOND
        )
        self._seconds_left -= max(0, time.monotonic() - began - usual)
        return found


def all_attachments(file: ReplicaDatabase) -> Iterator[Attachment]:
    for (digest,) in file.run("SELECT digest FROM attachments"):
        yield from find_attachments(file, [digest]).values()
