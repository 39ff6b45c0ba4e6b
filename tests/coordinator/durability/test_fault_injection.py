# SPDX-License-Identifier: Apache-2.0
"""Tests that every acknowledged statement is in the log exactly once, despite faults under load."""

import itertools
import random
import signal
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Final

import psycopg
import pytest

from quorumseal.kernel.entries import EntryType, read_entry
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from signer_agent.agent import Agent
from tests.coordinator.durability.cluster import UNREACHABLE, CoordinatorCluster, is_acknowledged
from tests.harness.agents import code_of
from tests.harness.documents import approval, sign
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import ROLES
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow

CALLERS: Final = 4


class Load:
    """Generates load: callers that release one version after another, and a witness that follows the log."""

    def __init__(self, site: CoordinatorCluster) -> None:
        self.acknowledged: list[bytes] = []
        self._site = site
        self._versions = itertools.count(2)
        self._over = threading.Event()
        self._threads: list[Future[None]] = []

    @contextmanager
    def running(self) -> Iterator[None]:
        with ThreadPoolExecutor(CALLERS + 1) as pool:
            self._threads = [pool.submit(task) for task in (self._follow, *[self._release] * CALLERS)]
            try:
                yield
            finally:
                self._over.set()
        for future in self._threads:
            future.result(MAX_WAIT_SECONDS)

    def wait_for_progress(self) -> None:
        """Wait for real progress. Each caller's first response may already have been in flight."""
        enough = len(self.acknowledged) + 2 * CALLERS

        def has_progressed() -> bool:
            for future in filter(Future.done, self._threads):
                future.result(MAX_WAIT_SECONDS)
            return len(self.acknowledged) >= enough

        eventually(has_progressed)

    def _release(self) -> None:
        links = {who: self._site.link(who) for who in ("rita", "bob", "carol")}
        while not self._over.is_set():
            asked = self._site.draft(f"{next(self._versions)}.0")
            for who, transport in links.items():
                envelope = sign(asked, who) if who == "rita" else approval(who, asked, now(), ROLES, "")
                while not is_acknowledged(transport, envelope):
                    if self._over.is_set():
                        return
                self.acknowledged.append(canonical_json(envelope.to_json()))

    def _follow(self) -> None:
        with self._site.agent("alice") as agent:
            while not self._over.wait(0.1):
                code = code_of(lambda: agent.sync(wait_seconds=1))
                assert code is None or code.split()[0] == UNREACHABLE


def kill(site: CoordinatorCluster, _: Load) -> None:
    site.processes[writer := site.find_writer()].kill()
    site.team.finish(site.processes[writer], exit_code=-signal.SIGKILL)
    site.start(writer)


def stop(site: CoordinatorCluster, _: Load) -> None:
    site.team.stop(writer := site.find_writer())
    site.start(writer)


def freeze(site: CoordinatorCluster, load: Load) -> None:
    """Freeze the writer. When it resumes, it assumes it is active, although a standby may have written."""
    frozen = site.processes[site.find_writer()]
    frozen.send_signal(signal.SIGSTOP)
    time.sleep(random.uniform(0, 2))
    if len(site.processes) > 1:
        load.wait_for_progress()
    frozen.send_signal(signal.SIGCONT)


def end_sessions(site: CoordinatorCluster, _: Load) -> None:
    with psycopg.connect(site.database, autocommit=True) as admin:
        admin.execute(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
            " WHERE datname = current_database() AND pid <> pg_backend_pid()"
        )


def count_statements(agent: Agent) -> Counter[bytes]:
    entries = (read_entry(data) for page in agent.replica.pages() for data in page.entries)
    return Counter(canonical_json(entry.body) for entry in entries if entry.type is EntryType.STATEMENT)


def test_kills_freezes_and_restarts_never_lose_or_duplicate_an_acknowledged_statement(
    site: CoordinatorCluster, count: Callable[..., int]
) -> None:
    site.start()
    load = Load(site)
    kinds = [kill, freeze, *[end_sessions] * (len(site.processes) > 1), stop]
    mishaps = random.sample([*itertools.islice(itertools.cycle(kinds), many := count(3, deep=50))], many)
    with load.running():
        for mishap in mishaps:
            load.wait_for_progress()
            time.sleep(random.uniform(0, 0.3))
            sys.stdout.write(f"{mishap.__name__} after {len(load.acknowledged)} statements\n")
            mishap(site, load)
        load.wait_for_progress()

    with site.agent("alice") as follower, site.agent("dan") as newcomer:
        for agent in (follower, newcomer):
            agent.sync()
            logged = count_statements(agent)
            assert not agent.replica.split_view_proofs()
            assert {*logged.values()} == {1}
            assert {*load.acknowledged} <= {*logged}
    for machine, process in site.processes.items():
        assert process.poll() is None
        assert "Traceback" not in site.running_log(machine)
    sys.stdout.write(f"{len(load.acknowledged)} statements were acknowledged, and each is in the log once\n")
