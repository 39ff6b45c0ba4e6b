# SPDX-License-Identifier: Apache-2.0
"""A stand-in for the context that the coordinator gives to its services."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime

from quorumseal.errors import UserFacingError
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.attachments import Attachment
from tests.harness.in_memory_org import InMemoryOrg


class FakeContext:
    """The parts of a ``ServiceContext`` that notifications and the dashboard use, for an ``InMemoryOrg``."""

    def __init__(self, org: InMemoryOrg) -> None:
        self.org = org
        self.is_serving = True
        self.proposed = list[Proposal]()
        self.has_room = True
        self.has_running_upload = False
        self.stored_addresses = dict[str, str]()
        self.values = dict[str, bytes]()
        self.problems = dict[str, str]()

    def now(self) -> datetime:
        return self.org.now

    @contextmanager
    def log(self) -> Iterator[tuple[LogState, LogHistory]]:
        yield self.org.state, self.org.store

    def entries(self, start: int, **_: float) -> Sequence[StoredEntry]:
        return self.org.store.entries[start:] if self.is_serving else ()

    def proposals(self) -> Sequence[Proposal]:
        return self.proposed

    def addresses(self) -> Mapping[str, str]:
        return self.stored_addresses

    def is_uploading(self, _: object) -> bool:
        return self.has_running_upload

    def has_published(self, _: str) -> bool:
        return self.has_room

    def get_value(self, _: str, name: str) -> bytes | None:
        return self.values.get(name)

    def put_value(self, _: str, name: str, data: bytes) -> None:
        self.values[name] = data

    def report(self, _: str, about: str, trouble: UserFacingError | None) -> bool:
        self.problems.pop(about, None)
        if trouble is not None:
            assert "has failed" not in trouble.reason, "a defect"
            self.problems[about] = trouble.reason
        return False

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        return {digest: self.org.attachments[digest] for digest in self.org.attachments.keys() & digests}
