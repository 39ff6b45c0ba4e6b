# SPDX-License-Identifier: Apache-2.0
"""Real signer agents that connect to an ``InMemoryOrg`` through a fake transport, which can misbehave."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from copy import copy
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NoReturn

from quorumseal.errors import CoordinatorError, QuorumsealError
from quorumseal.keys.key_files import write_key_file
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.retirement import draft_new_log
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, HybridPrivateKey
from quorumseal.replay.appending import append_entry, start_log
from quorumseal.replay.log_store import MemoryStore
from quorumseal.rpc.artifact_transfer import CHUNK_BYTES
from quorumseal.rpc.recipients import NotificationStatus
from quorumseal.rpc.transport import (
    ArtifactChunk,
    LogPage,
    PendingPolicyChanges,
    PublishedRelease,
    ReleaseKeyStatus,
    Transport,
)
from quorumseal.rules.proposals import Proposal, sign_proposal
from quorumseal.statements.attachments import Attachment
from signer_agent.agent import Agent
from signer_agent.air_gap.agent import AirGappedAgent
from signer_agent.air_gap.transport import OfflineTransport
from signer_agent.home.home import AgentHome, AgentSettings
from tests.harness.documents import HOUR
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.keys import secret


def recent_org(**changes: Any) -> InMemoryOrg:
    """Return an organization that was created five hours ago, because agents read the real clock."""
    return InMemoryOrg(at=datetime.now(UTC).replace(microsecond=0) - 5 * HOUR, **changes)


def branch_of(org: InMemoryOrg) -> InMemoryOrg:
    """Return a second coordinator with the same log entries and the same log key, to create a split view."""
    other = copy(org)
    (first, *rest) = (stored.entry for stored in org.store.entries)
    other.store = MemoryStore()
    other.state = start_log(first, other.store, pinned=None, at=org.now)
    for entry in rest:
        other.state = append_entry(other.state, entry, other.store, at=org.now)
    return other


class FakeTransport:
    """An agent's connection to a coordinator, which is answered directly from an ``InMemoryOrg``.

    To simulate a faulty or malicious coordinator, set ``is_down``, ``change_page``, or ``take``, or replace
    ``org``. The ``calls`` list records the agent's calls.
    """

    def __init__(self, org: InMemoryOrg) -> None:
        self.org = org
        self.page_entries = 4
        self.calls: list[str] = []
        self.cosigned: list[bytes] = []
        self.attachments: dict[str, Attachment] = {}
        self.artifacts: dict[bytes, bytes] = {}
        self.proposals: list[Proposal] = []
        self.release_key_status = ReleaseKeyStatus(receipts=(), certificates={}, waiting={})
        self.is_down = False
        self.oldest_log = 0
        """The number of the log that a new agent receives first."""
        self.change_page: Callable[[LogPage], LogPage] = lambda page: page
        self.take: Callable[[Envelope], object] = lambda envelope: self.org.submit(envelope)
        self.finished: list[tuple[str, int, int, bytes]] = []

    def start_new_log(self) -> None:
        """Adopt a policy that starts a new log with a new key. Agents can still read the previous log."""
        state = self.org.state
        number = len(self.finished) + 2
        self.finished.append((state.policy.log.origin, state.first, state.size, self.org.checkpoint()))
        self.org.change(log=witnessed_log(origin=f"log.acme.example/{number}", by=f"log/{number}"))
        self.org.log_key = f"log/{number}"

    def start_planned_log(self) -> None:
        """Start a log as ``policy edit --new-log`` does."""
        org = self.org
        number = len(self.finished)
        state = org.state
        self.finished.append((state.policy.log.origin, state.first, state.size, org.checkpoint()))
        context = PolicyContext(state=state, history=org.store, stored_before=lambda _: state.size)
        proposal = draft_new_log(context, set(), origin=f"log.acme.example/{number + 2}", at=org.now)
        for name in ("alice", "bob"):
            proposal = sign_proposal(proposal, secret(name), state)
        org.adopt(proposal)

    def read_log(
        self,
        origin: str | None,
        start: int,
        *,
        wait_seconds: float = 0,
        seen: Checkpoint | None = None,  # noqa: ARG002
    ) -> LogPage:
        self._count("wait" if wait_seconds else "read")
        state = self.org.state
        logs = [*self.finished, (state.policy.log.origin, state.first, state.size, self.org.checkpoint())]
        origins = [log[0] for log in logs]
        if origin in origins:
            number = origins.index(origin)
        elif origin:
            number = len(logs) - 1
        else:
            number = self.oldest_log

        if number + 1 < len(logs) and start >= logs[number][2] - logs[number][1]:
            number = number + 1
            start = 0
        origin, first, end, checkpoint = logs[number]
        entries = [stored.entry.data for stored in self.org.store.entries[first:end]]
        is_end = start + self.page_entries >= len(entries)
        page = LogPage(
            origin=origin,
            start=min(start, len(entries)),
            entries=tuple(entries[start : start + self.page_entries]),
            frontier=Frontier().extend(map(leaf_hash, entries[:start]))[0].nodes,
            checkpoint=checkpoint if is_end else b"",
            is_last=is_end and number + 1 == len(logs),
        )
        return self.change_page(page)

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        self._count("submit")
        self.take(envelope)
        self.attachments |= {attachment.digest: attachment for attachment in attachments}

    def cosign(self, note: bytes) -> None:
        self._count("cosign")
        if note.count("\N{EM DASH}".encode()) > 1:
            self.cosigned.append(note)
        self.org.now = max(self.org.now, datetime.now(UTC).replace(microsecond=0))
        with self.org.step() as state_machine:
            state_machine.add_cosignature(note)

    def get_attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        self._count("attachments")
        return {digest: self.attachments[digest] for digest in digests if digest in self.attachments}

    def put_artifact(self, request: str, sha256: bytes, offset: int, chunk: ArtifactChunk) -> int:  # noqa: ARG002
        self._count("upload")
        stored = self.artifacts.get(sha256, b"")
        self.artifacts[sha256] = stored + chunk.data if offset == len(stored) else stored
        return len(self.artifacts[sha256])

    def get_artifact(self, sha256: bytes, offset: int) -> ArtifactChunk:
        self._count("download")
        if (data := self.artifacts.get(sha256)) is None:
            raise CoordinatorError("storage.missing")
        return ArtifactChunk(size=len(data), data=data[offset : offset + CHUNK_BYTES])

    def get_published(self, request: str | None) -> PublishedRelease:
        raise QuorumsealError("ceremony.unknown", request=request or "")

    def get_pending(self) -> PendingPolicyChanges:
        self._count("pending")
        return PendingPolicyChanges(proposals=tuple(self.proposals), enrollments=(), invited=())

    def put_proposal(self, proposal: Proposal) -> None:
        self.proposals.append(proposal)

    def create_invitation(self, _name: str, _key: object, _page: str | None = None, _email: str = "") -> None:
        self._count("invite")

    def get_notification_status(self) -> NotificationStatus:
        raise QuorumsealError("service.unknown")

    def enroll(self, _enrollment: Envelope) -> None:
        self._count("enroll")

    def poll_signing_task(self, _request: object) -> NoReturn:
        raise QuorumsealError("service.unknown")

    def get_release_key_status(self, release: str = "") -> ReleaseKeyStatus:  # noqa: ARG002
        return self.release_key_status

    def close(self) -> None:
        pass

    def _count(self, call: str) -> None:
        self.calls.append(call)
        if self.is_down:
            raise QuorumsealError("coordinator.unreachable", address="acme.example:7443", cause="closed")


def write_key(path: Path, label: str) -> Path:
    """Write the Ed25519 or hybrid key with this label to an unencrypted key file, and return the path."""
    key = secret(label)
    first, second = (key.first, key.second) if isinstance(key, HybridPrivateKey) else (key, None)
    assert isinstance(first, Ed25519PrivateKey)
    write_key_file(str(path), first, None, second)
    return path


class AgentFactory:
    """Creates home directories and agents for the members of an ``InMemoryOrg``."""

    def __init__(self, directory: Path, stack: ExitStack, **changes: Any) -> None:
        self.link = FakeTransport(recent_org(**changes))
        self._directory = directory
        self._stack = stack

    @property
    def org(self) -> InMemoryOrg:
        return self.link.org

    def home(self, name: str) -> AgentHome:
        """Return the member's agent home directory, and create its keys and settings on first use."""
        home = AgentHome.find(str(self._directory / name))
        if not home.has_joined:
            home.make_directory()
            key = write_key(home.directory / "signing.key", name)
            agent_key = write_key(home.directory / "agent.key", f"{name}/witness")
            home.write_settings(
                AgentSettings(
                    name=name,
                    organization="acme",
                    coordinator="127.0.0.1:1",
                    key=str(key),
                    agent_key=agent_key,
                )
            )
            home.write_trust(self.org.trust)
        return home

    def open(self, name: str, transport: Transport | None = None) -> Agent:
        """Open a new agent on the member's home directory, as a newly started process would."""
        if isinstance(transport, OfflineTransport):
            return self._stack.enter_context(AirGappedAgent(self.home(name), transport))
        return self._stack.enter_context(Agent(self.home(name), transport or self.link))

    def synced(self, name: str) -> Agent:
        """Open a new agent that has already downloaded the coordinator's log."""
        agent = self.open(name)
        agent.sync()
        return agent


@contextmanager
def open_agent_factory(directory: Path, **changes: Any) -> Iterator[AgentFactory]:
    """Yield an ``AgentFactory``, and close its agents afterward. ``changes`` overrides policy fields."""
    with ExitStack() as stack:
        yield AgentFactory(directory, stack, **changes)


def code_of(action: Callable[[], object]) -> str | None:
    """Call ``action``, and return the code and cause of the error that it raises, or None if it succeeds."""
    try:
        action()
    except QuorumsealError as error:
        return error.code_and_cause
    return None
