# SPDX-License-Identifier: Apache-2.0
"""Real key share holders, with real replicas and share files, in the organization of ``ThreeRoleOrg``.

With ``HolderHarness``, the test plays a hostile coordinator, and sends any task to any holder. With
``CoordinatorHarness``, the real release key service talks to the holders' real polling loops, and the test
can make a holder lie. Both use simulated clocks, and only one thread ever runs, so no test has to wait.
"""

import os
import shutil
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from queue import SimpleQueue
from types import SimpleNamespace
from typing import Any, Self, cast

import pytest

from coordinator.api.service_calls import ReleaseKeyCalls
from coordinator.release_key import service
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.release_key.policy_updates import PolicySender
from coordinator.services.context import ServiceContext
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.messages.formatting import format_log_verification_code
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.release_key.signatures import certificate_message, messages_of
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.rpc.transport import ReleaseKeyStatus
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.statements.policy_settings import (
    PublicShare,
    ThresholdKey,
    agent_keys_of,
    is_demo,
    threshold_keys_of,
)
from quorumseal.threshold.frost import SigningRound
from quorumseal.threshold.shares import combine_shares, create_share
from signer_agent.agent import Agent
from signer_agent.release_key.threshold import holder_service
from signer_agent.release_key.threshold.holder import KeyShareHolder
from signer_agent.release_key.threshold.share_files import Acceptance, KeyShare, ShareFiles
from tests.harness.agents import code_of, write_key
from tests.harness.cli_org import CliOrg
from tests.harness.documents import DAY, names
from tests.harness.keys import key
from tests.harness.three_role_org import HOLDERS, ThreeRoleOrg
from tests.harness.waiting import MAX_WAIT_SECONDS, join_thread

Lie = Callable[[wire.SigningTask, wire.SigningReply], wire.SigningReply | None]
"""Takes a task and the honest reply, and returns what a hostile holder sends instead, or None for silence."""


class HolderHarness:
    """The organization and its holders, whose clocks show the organization's time plus ``clock_error``."""

    def __init__(self, cli: CliOrg, patch: pytest.MonkeyPatch) -> None:
        self.cli = cli
        self.link = cli.link
        self.clock_error = timedelta(0)
        self._agents: dict[str, Agent] = {}
        self._holders: dict[str, KeyShareHolder] = {}
        # Agents refuse entries from the future, so a test needs a past in which it can advance the clock.
        self.org = self.link.org = ThreeRoleOrg(at=datetime.now(UTC).replace(microsecond=0) - 30 * DAY)
        patch.setattr("signer_agent.agent.datetime", SimpleNamespace(now=lambda _: self.link.org.now))
        patch.setattr(self.link, "cosign", self._take_cosignature)

    def _take_cosignature(self, note: bytes) -> None:
        with self.link.org.step() as state_machine:
            state_machine.add_cosignature(note)

    def now(self) -> datetime:
        return self.org.now + self.clock_error

    def agent(self, name: str) -> Agent:
        if name not in self._agents:
            self._agents[name] = self.cli.agent_factory.open(name)
        return self._agents[name]

    def holder(self, name: str = "sec-1") -> KeyShareHolder:
        """Return a holder that keeps running, and so keeps its nonces, until ``replace_computer``."""
        if name not in self._holders:
            self._holders[name] = KeyShareHolder(self.agent(name), self.now)
        return self._holders[name]

    def files(self, name: str = "sec-1") -> ShareFiles:
        return ShareFiles(self.cli.agent_factory.home(name))

    def share(self, name: str = "sec-1") -> KeyShare:
        """Return a holder's newest share for widget."""
        return cast("KeyShare", self.files(name).find_newest("widget"))

    def replace_computer(self, name: str, label: str) -> None:
        """Delete a holder's home directory, and have a policy list a new agent with the key ``label``."""
        self._holders.pop(name, None)
        if old := self._agents.pop(name, None):
            old.close()
        shutil.rmtree(self.cli.agent_factory.home(name).directory)
        (path := self.cli.agent_factory.home(name).directory / "agent.key").unlink()
        write_key(path, label)
        agents = self.org.settings.agents
        self.org.change_settings(
            agents=tuple(replace(agent, key=key(label)) if agent.name == name else agent for agent in agents)
        )

    def recover(self, kept: ThreeRoleOrg, name: str) -> None:
        """Let a holder see the whole log, and then have it join a new log that continues only ``kept``."""
        self.agent(name).sync()
        self._holders.pop(name, None)
        self._agents.pop(name).close()
        self.org = self.link.org = kept
        self.link.start_new_log()
        self.cli.run(name, f"join --code '{format_log_verification_code(kept.state)}'", "yes")

    # Creating a key

    def create_share(self, name: str, product: str = "widget") -> PublicShare:
        """Store a new share as ``release-key share`` does, but without the slow encryption of a backup."""
        secret, public = create_share("acme", product, name, os.urandom)
        newest = self.files(name).find_newest(product)
        created_at = newest.created_at + timedelta(seconds=1) if newest else self.now()
        fields: dict[str, Any] = {"is_demo": is_demo(self.org.state.policy), "created_at": created_at}
        self.files(name).add_share(
            KeyShare(organization="acme", product=product, public=public, secret=secret, **fields)
        )
        return public

    def create_key(self, product: str = "widget") -> None:
        self.list_key([self.create_share(name, product) for name in HOLDERS], product)

    def list_key(
        self, shares: Sequence[PublicShare], product: str = "widget", public: PublicKey | None = None
    ) -> None:
        """Adopt a policy that gives a product this key. With ``public``, the shares are not checked."""
        listed = Key.of(public or combine_shares("acme", product, shares))
        policy = self.org.state.policy
        kept = [old for old in policy.release_keys if product not in old.products and old.key != listed]
        kept_ids = {release_key.key.id for release_key in kept}
        keys = [old for old in self.org.settings.threshold_keys or () if old.key in kept_ids]
        settings = replace(
            self.org.settings, threshold_keys=(*keys, ThresholdKey(key=listed.id, shares=tuple(shares)))
        )
        release_keys = (*kept, ReleaseKey(key=listed, products=names(product)))
        self.org.change(release_keys=release_keys, notes=settings.to_json())
        self.org.cosign_checkpoint()

    def accept(self, *holders: str) -> None:
        """Have these holders, or all of them, accept the active policy without any check or prompt."""
        policy = self.org.state.policy
        for name in holders or HOLDERS:
            files = self.files(name)
            closed_logs = len(self.cli.agent_factory.home(name).read_closed_logs())
            for listed in threshold_keys_of(policy).values():
                if share := files.find_share(listed):
                    acceptance = Acceptance(key=listed, policy=policy.digest, closed_logs=closed_logs)
                    files.accept(share.product, acceptance)

    def accept_line(self) -> str:
        """Return the command that accepts the active policy without a prompt."""
        return f"release-key accept --yes --code '{format_log_verification_code(self.org.state)}'"

    def key(self, product: str = "widget") -> ThresholdKey:
        return threshold_keys_of(self.org.state.policy)[product]

    def public(self, product: str = "widget") -> PublicKey:
        return cast("PublicKey", find_release_key(self.org.state.policy, product))

    # Signing, as a hostile coordinator

    def task(
        self, request: Request | None, commitments: Sequence[bytes] = (), index: int = 0
    ) -> wire.SigningTask:
        """Return a task for a release's message, or for widget's certificate if ``request`` is None."""
        key_id = self.key(request.product if request else "widget").key
        digest = request.digest if request else ""
        return wire.SigningTask(
            key_id=key_id, request_digest=digest, commitments=commitments, message_index=index
        )

    def messages(self, request: Request | None) -> tuple[bytes, ...]:
        if request is None:
            return (certificate_message("acme", self.public()),)
        policy = load_policy(self.org.store, request.policy).policy
        return messages_of("acme", request, policy, self.public(request.product))

    def first_round(self, request: Request | None, index: int = 0) -> wire.SigningTask:
        """Collect every holder's nonce commitments, and return the task for the second round."""
        task = self.task(request, index=index)
        return self.task(request, [self.holder(name).answer(task) for name in HOLDERS], index)

    def sign(self, request: Request | None) -> dict[bytes, bytes]:
        """Run both rounds with every holder, and return the verified signature of each message."""
        public = self.public(request.product if request else "widget")
        signatures = {}
        for index, message in enumerate(self.messages(request)):
            task = self.first_round(request, index)
            parts = {number: self.holder(name).answer(task) for number, name in enumerate(HOLDERS, start=1)}
            signing = SigningRound(public.raw, message, dict(enumerate(task.commitments, start=1)))
            signatures[message] = signing.aggregate(parts)
            public.verify(signatures[message], message)
        return signatures

    def refusals(self, task: Request | wire.SigningTask | None) -> set[str | None]:
        """Send a task to every holder, and return their error codes, with None for one that takes part."""
        sent = task if isinstance(task, wire.SigningTask) else self.task(task)
        return {code_of(partial(self.holder(name).answer, sent)) for name in HOLDERS}


class _PollingHolder(threading.Event):
    """Runs ``holder_service.poll`` in a thread that works only while the caller of ``exchange`` waits.

    The object is also the loop's stop event, so that the loop never pauses.
    """

    def __init__(self, site: HolderHarness, name: str) -> None:
        super().__init__()
        self.output: list[str] = []
        self._link = site.link
        self._tasks = SimpleQueue[wire.SigningTask]()
        self._requests = SimpleQueue[wire.PollSigningTaskRequest | None]()
        self._thread = threading.Thread(target=self._run, args=(site.cli.agent_factory.home(name),))
        self._thread.start()
        self._requests.get(timeout=MAX_WAIT_SECONDS)

    def wait(self, timeout: float | None = None) -> bool:  # noqa: ARG002
        return self.is_set()

    def exchange(self, task: wire.SigningTask) -> wire.PollSigningTaskRequest:
        """Complete the holder's poll with a task, and return its next poll."""
        self._tasks.put(task)
        request = self._requests.get(timeout=MAX_WAIT_SECONDS)
        assert request is not None, "The holder has crashed."
        return request

    def stop(self) -> None:
        self.set()
        self._tasks.put(wire.SigningTask())
        join_thread(self._thread)

    def poll_signing_task(self, request: wire.PollSigningTaskRequest) -> wire.SigningTask:
        self._requests.put(request)
        return self._tasks.get(timeout=MAX_WAIT_SECONDS)

    def __getattr__(self, name: str) -> Any:
        """Pass the agent's other RPCs to the organization."""
        return getattr(self._link, name)

    def _run(self, home: Any) -> None:
        try:
            with Agent(home, cast("Any", self)) as agent:
                holder_service.poll(agent, self, lambda _, *texts: self.output.append(" ".join(texts)))
        finally:
            self._requests.put(None)


class CoordinatorHarness:
    """The real release key service and its polling holders. This object is also the service's context."""

    is_serving = True
    release_keys: ReleaseKeyCalls

    def __init__(self, site: HolderHarness, patch: pytest.MonkeyPatch) -> None:
        self.site = site
        self.seconds = 0.0
        self.holders: dict[str, _PollingHolder] = {}
        self.lies: dict[str, Lie] = {}
        self.traffic: list[wire.SigningTask | wire.PollSigningTaskRequest] = []
        self.files: dict[str, Mapping[str, bytes]] = {}
        """The published signature files of each release."""
        self.errors: dict[tuple[str, str], UserFacingError] = {}
        self.values: dict[tuple[str, str], bytes | None] = {}
        self._steps: list[Callable[[], None]] = []

        def follow(exporter: ReleaseExporter, stop: threading.Event, prepare: Callable[[], None]) -> None:
            self._steps = [prepare, partial(exporter.work, stop)]

        for module in (
            "release_key.holder_mailboxes",
            "release_key.threshold_signer",
            "release_key.export_queue",
        ):
            patch.setattr(f"coordinator.{module}.time", SimpleNamespace(monotonic=lambda: self.seconds))
        # A holder answers while its task is being delivered, so a missing reply will never arrive.
        patch.setattr("coordinator.release_key.holder_mailboxes.MAX_REPLY_SECONDS", 0)
        patch.setattr(holder_service, "now", site.now)
        patch.setattr(ReleaseExporter, "follow", follow)
        patch.setattr(PolicySender, "follow", lambda *_: None)
        patch.setattr(site.link, "get_release_key_status", self.status)

    def __enter__(self) -> Self:
        self.restart()
        self.start(*HOLDERS)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop(*self.holders)

    def restart(self) -> None:
        """Start the service again, with only what it has stored."""
        self.errors.clear()
        service.serve(cast("ServiceContext", self), threading.Event())

    def start(self, *holders: str) -> None:
        self.holders |= {name: _PollingHolder(self.site, name) for name in holders}

    def stop(self, *holders: str) -> None:
        for name in holders:
            self.holders.pop(name).stop()

    def work(self, *, after_seconds: float = 60) -> None:
        """Let every running holder poll, and run the service once. By default, every backoff has ended."""
        self.seconds += after_seconds
        for name, holder in self.holders.items():
            self._poll(name, holder.exchange(wire.SigningTask()))
        for step in self._steps:
            step()

    def status(self, release: str = "") -> ReleaseKeyStatus:
        return self.release_keys.find_status(release)

    def awaited(self, subject: str = "widget@1.0") -> dict[str, str]:
        """Return the reason for each holder that a release, or a product's certificate, is waiting for."""
        holders = self.status(subject if "@" in subject else "").waiting.get(subject, ())
        return {holder.name: str(holder.reason) for holder in holders}

    def is_signed(self, release: str = "widget@1.0") -> bool:
        """Return whether signatures are published for a release, and fail if they are not valid."""
        if files := self.files.get(release):
            self.site.public(release.partition("@")[0]).verify(files["SHA256SUMS.sig"], files["SHA256SUMS"])
        return bool(files)

    def _poll(self, name: str, request: wire.PollSigningTaskRequest) -> None:
        self.traffic.append(request)
        agent = Key.of(self.site.agent(name).agent_key.public)
        if agent in (listed.key for listed in agent_keys_of(self.site.org.state.policy)):
            self.release_keys.poll(agent.id, request).add_done_callback(partial(self._deliver, name))

    def _deliver(self, name: str, poll: Future[wire.SigningTask]) -> None:
        if name in self.holders:
            self.traffic.append(task := poll.result())
            request = self.holders[name].exchange(task)
            if reply := self.lies[name](task, request.reply) if name in self.lies else request.reply:
                self._poll(name, wire.PollSigningTaskRequest(reply=reply, acceptance=request.acceptance))

    # The methods of ``ServiceContext``

    def now(self) -> datetime:
        return self.site.org.now

    @contextmanager
    def log(self) -> Iterator[tuple[LogState, LogHistory]]:
        yield self.site.org.state, self.site.org.store

    def entries(self, start: int, **_: float) -> Sequence[StoredEntry]:
        return self.site.org.store.entries[start:]

    def renew_status(self, max_age: timedelta) -> None:
        with self.site.org.step() as state_machine:
            state_machine.refresh_status(max_age)

    def get_value(self, service_name: str, name: str) -> bytes | None:
        return self.values.get((service_name, name))

    def put_value(self, service_name: str, name: str, data: bytes | None) -> None:
        self.values[service_name, name] = data

    def publish_signatures(self, release: str, files: Mapping[str, bytes]) -> None:
        self.files[release] = files

    def failing(self, service_name: str) -> list[str]:
        return [about for reporter, about in self.errors if reporter == service_name]

    def find_waiting(self, release: str = "") -> Mapping[str, object]:
        context = SimpleNamespace(get_value=self.get_value, _store=self)
        return ServiceContext.find_waiting(cast("ServiceContext", context), release)

    def report(self, service_name: str, about: str, error: UserFacingError | None) -> bool:
        self.errors.pop((service_name, about), None)
        self.errors |= {(service_name, about): error} if error else {}
        return True
