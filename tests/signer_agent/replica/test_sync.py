# SPDX-License-Identifier: Apache-2.0
"""Tests how an agent handles a malicious log. dan's agent is not a witness, so it only reads the log."""

from collections.abc import Callable

import pytest

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint, signature_line
from quorumseal.replay import appending
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.rpc.transport import LogPage
from signer_agent.agent import Agent
from signer_agent.replica import download
from tests.harness.agents import AgentFactory, FakeTransport, branch_of, code_of, recent_org
from tests.harness.damaged_roots import remove_signatures, with_roots
from tests.harness.documents import DAY, need, sign
from tests.harness.in_memory_org import ROOT
from tests.harness.keys import secret

pytestmark = pytest.mark.slow

ORIGIN = "log.acme.example/1"


def test_sync_reaches_the_state_of_the_coordinator_and_saves_it(agent_factory: AgentFactory) -> None:
    agent_factory.org.release()
    agent_factory.org.submit_request(version="2.0")
    assert agent_factory.open("dan").sync() == agent_factory.org.state == agent_factory.open("dan").state


def test_a_sync_without_new_entries_makes_one_rpc_and_needs_no_write_lock(
    agent_factory: AgentFactory,
) -> None:
    alice = agent_factory.synced("alice")
    agent_factory.link.calls.clear()
    with agent_factory.open("alice").replica.database.writing():
        alice.sync()
    assert agent_factory.link.calls == ["read"]


def last_page(change: Callable[[LogPage], LogPage]) -> Callable[[LogPage], LogPage]:
    return lambda page: change(page) if page.is_last else page


def with_checkpoint(by: str, size: int) -> Callable[[LogPage], LogPage]:
    note = sign_checkpoint(Checkpoint(ORIGIN, size, bytes(32)), secret(by))
    return last_page(lambda page: replace(page, checkpoint=note))


LIES: dict[str, tuple[Callable[[LogPage], LogPage], str]] = {
    "no checkpoint": (lambda page: replace(page, checkpoint=b""), "log.proof"),
    "garbage for a checkpoint": (last_page(lambda page: replace(page, checkpoint=b"\xff")), "log.proof"),
    "a checkpoint of another tree": (with_checkpoint("log", 8), "log.proof"),
    "a checkpoint by another key": (with_checkpoint("thief", 8), "log.proof"),
    "the last entry left out": (last_page(lambda p: replace(p, entries=p.entries[:-1])), "log.proof"),
    "entries out of order": (lambda page: replace(page, entries=page.entries[::-1]), "log.broken"),
    "garbage for entries": (lambda page: replace(page, entries=(b"{",) * len(page.entries)), "log.broken"),
    "a gap": (lambda page: replace(page, start=page.start + 1), "log.proof"),
    "another frontier": (lambda page: replace(page, frontier=(bytes(32),)), "log.proof"),
    "half a frontier": (lambda page: replace(page, frontier=(b"x",) * 3), "log.proof"),
    "empty pages": (lambda p: replace(p, entries=(), checkpoint=b"", is_last=False), "log.proof"),
    "the same log again and again": (lambda page: replace(page, is_last=False), "log.proof"),
    "another name for the log": (lambda p: replace(p, origin="other", start=0, frontier=()), "log.proof"),
    "no log at all": (lambda _: LogPage(origin="", start=0, entries=(), is_last=True), "log.behind"),
}


@pytest.mark.parametrize("lie", LIES)
def test_log_pages_that_fail_verification_leave_the_replica_unchanged(
    agent_factory: AgentFactory, lie: str
) -> None:
    dan = agent_factory.synced("dan")
    before = dan.state
    agent_factory.org.release()
    agent_factory.link.change_page, code = LIES[lie]
    assert code_of(dan.sync) == code
    assert dan.state == before == agent_factory.open("dan").state
    agent_factory.link.change_page = lambda page: page
    assert dan.sync() == agent_factory.org.state


@pytest.mark.parametrize(
    ("limit", "value", "code"),
    [
        ("MAX_DOWNLOAD_BYTES", 2 << 20, "log.proof"),
        ("MAX_DOWNLOAD_ENTRIES", 10, "log.proof"),
        ("MAX_SLOW_SECONDS", -100, "coordinator.unreachable"),
        ("_MIN_FREE_BYTES", 1 << 60, "home.cannot_write"),
    ],
)
def test_endless_log_pages_stop_at_a_limit_without_locking_the_database(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch, limit: str, value: int, code: str
) -> None:
    dan = agent_factory.synced("dan")
    other = agent_factory.open("dan")
    sent = [dan.state.size]

    def endless(page: LogPage) -> LogPage:
        with other.replica.database.writing():
            sent.append(sent[-1] + 1)
        # The agent looks for the end of this other branch.
        entries = (bytes(100_000),)
        frontier = (bytes(32),)
        return LogPage(origin=page.origin, start=sent[-2], entries=entries, frontier=frontier, is_last=False)

    monkeypatch.setattr(download, limit, value)
    agent_factory.link.change_page = endless
    assert code_of(dan.sync) == code
    assert len(sent) < 30


@pytest.mark.parametrize("page_entries", [1, 100], ids=["while it is sent", "while it is checked"])
def test_sync_stops_at_its_time_budget_and_suggests_agent_run(
    agent_factory: AgentFactory, page_entries: int
) -> None:
    before = agent_factory.synced("dan").state
    agent_factory.org.release()
    agent_factory.link.page_entries = page_entries
    agent_factory.link.calls = []
    with Agent(agent_factory.home("dan"), agent_factory.link, seconds=0) as dan:
        assert dan.sync_if_possible() == before
        assert dan.sync_error is not None
        assert "agent run --once" in dan.sync_error.command
    assert agent_factory.link.calls == ["read"]
    assert agent_factory.open("dan").sync() == agent_factory.org.state


def test_sync_refuses_a_future_dated_entry_and_cosigns_nothing(agent_factory: AgentFactory) -> None:
    agent_factory.org.wait(2 * DAY)
    assert code_of(agent_factory.open("alice").sync) == "clock.behind"
    assert agent_factory.link.cosigned == []


def test_sync_refuses_a_commit_entry_without_a_quorum(agent_factory: AgentFactory) -> None:
    dan = agent_factory.synced("dan")
    asked = agent_factory.org.submit_request()
    last = agent_factory.org.state.open_ceremonies[asked.digest].ceremony.last_entry
    commit = Entry(
        type=EntryType.COMMIT,
        at=agent_factory.org.now,
        policy=asked.policy,
        ceremony=asked.digest,
        previous=last,
    )
    agent_factory.link.change_page = lambda page: replace(page, entries=(*page.entries, commit.data))
    assert code_of(dan.sync) == "log.broken"


def test_a_witness_keeps_its_log_and_cosigns_nothing_if_a_policy_entry_damages_a_root(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = agent_factory.org
    org.change(root=ROOT)
    alice = agent_factory.synced("alice")
    alice.sync()
    before = alice.state
    cosigned = list(agent_factory.link.cosigned)

    with monkeypatch.context() as in_coordinator:
        in_coordinator.setattr(appending, "_check_roots_kept", lambda *_: None)
        entry = with_roots(org, org.propose(), remove_signatures)
        org.state = appending.append_entry(org.state, entry, org.store, at=org.now)
        org.force("status", {"head": org.state.witness_state.head})

    with pytest.raises(UserFacingError) as refusal:
        alice.sync()

    assert refusal.value.code == "log.broken"
    assert "(root.chain)" in refusal.value.reason
    assert "Notify the operator and your auditor" in refusal.value.next_step
    assert agent_factory.open("alice").state == before
    assert agent_factory.link.cosigned == cosigned


def test_unknown_signature_lines_are_stripped_from_a_stored_checkpoint(agent_factory: AgentFactory) -> None:
    more = signature_line("stranger", bytes(1000)).encode()
    agent_factory.link.change_page = lambda page: replace(page, checkpoint=page.checkpoint + more)
    assert agent_factory.synced("dan").replica.logs()[-1].checkpoint == agent_factory.org.checkpoint()


def test_sync_refuses_a_log_under_another_root_of_trust(agent_factory: AgentFactory) -> None:
    dan = agent_factory.open("dan", FakeTransport(recent_org(root=replace(ROOT, quorum=(need("root", 3),)))))
    assert code_of(dan.sync) == "root.not_pinned"
    assert agent_factory.open("dan").sync() == agent_factory.org.state


def test_an_agent_that_pinned_a_later_root_can_sync_from_the_first_log(agent_factory: AgentFactory) -> None:
    agent_factory.org.release()
    agent_factory.link.start_new_log()
    agent_factory.org.change(root=replace(ROOT, quorum=(need("root", 3),)), by="alice bob carol")
    agent_factory.org.trust = replace(agent_factory.org.trust, root=agent_factory.org.state.root.digest)
    assert agent_factory.open("dan").sync() == agent_factory.org.state


def test_an_agent_without_a_confirmed_root_only_reads(agent_factory: AgentFactory) -> None:
    agent_factory.home("alice").trust_file.unlink()
    alice = agent_factory.open("alice")
    assert alice.read_unconfirmed() == agent_factory.org.state
    assert code_of(alice.sync) == code_of(alice.sync_if_possible) == "home.unconfirmed"
    assert agent_factory.link.cosigned == []


def test_a_rolled_back_log_is_reported_and_sync_resumes_once_it_is_restored(
    agent_factory: AgentFactory,
) -> None:
    backup = branch_of(agent_factory.org)
    whole = agent_factory.org
    whole.release()
    dan = agent_factory.synced("dan")
    agent_factory.link.org = backup
    assert code_of(dan.sync) == "log.behind"
    assert agent_factory.link.calls[-1] == "cosign"
    assert dan.sync_if_possible() == whole.state
    agent_factory.link.org = whole
    assert dan.sync() == whole.state
    assert dan.sync_error is None


@pytest.mark.parametrize("statuses_on_the_other_branch", [0, 1, 9])
@pytest.mark.parametrize("has_noticed", [False, True])
@pytest.mark.parametrize("loses_a_request", [False, True])
def test_an_agent_that_is_ahead_or_diverged_follows_a_new_log_only_if_it_loses_nothing(
    agent_factory: AgentFactory, statuses_on_the_other_branch: int, has_noticed: bool, loses_a_request: bool
) -> None:
    org = agent_factory.org
    other = branch_of(agent_factory.org)
    if loses_a_request:
        org.submit_request()
    for branch, count in (org, 2), (other, statuses_on_the_other_branch):
        for _ in range(count):
            branch.now += DAY / (1000 if branch is org else 2000)
            branch.force("status", {"head": branch.state.witness_state.head})
    dan = agent_factory.synced("dan")
    agent_factory.link.org = other
    assert not has_noticed or code_of(dan.sync) in ("log.behind", "log.fork")
    before = dan.state
    other.now = max(other.now, before.witness_state.at)
    agent_factory.link.start_new_log()
    if loses_a_request:
        has_seen_conflict = statuses_on_the_other_branch > (0 if has_noticed else 1)
        assert code_of(dan.sync) == ("log.fork" if has_seen_conflict else "log.seal")
        assert dan.state == before
    else:
        assert dan.sync().checkpoint == other.state.checkpoint
        assert dan.send(sign(other.draft("dan"), "dan"), ()).checkpoint == other.state.checkpoint


def test_a_new_log_that_forgets_a_revocation_is_not_followed(agent_factory: AgentFactory) -> None:
    agent_factory.org.release()
    backup = branch_of(agent_factory.org)
    agent_factory.org.release(action="revoke")
    dan = agent_factory.synced("dan")
    agent_factory.link.org = backup
    backup.now += DAY / 24
    agent_factory.link.start_new_log()
    assert code_of(dan.sync) == "log.seal"


def test_a_coordinator_that_serves_a_finished_log_again_is_reported_as_rolled_back(
    agent_factory: AgentFactory,
) -> None:
    old = FakeTransport(branch_of(agent_factory.org))
    old.org.release()
    agent_factory.link.start_new_log()
    agent_factory.synced("dan")
    assert code_of(agent_factory.open("dan", old).sync) == "log.behind"


@pytest.mark.parametrize("grows_meanwhile", [False, True])
def test_two_processes_may_read_the_same_entries_at_once(
    agent_factory: AgentFactory, grows_meanwhile: bool
) -> None:
    slow = agent_factory.synced("dan")
    quick = agent_factory.open("dan", FakeTransport(agent_factory.org))
    agent_factory.org.release()

    def overtake(page: LogPage) -> LogPage:
        if page.is_last == grows_meanwhile:
            agent_factory.link.change_page = lambda page: page
            if page.is_last:
                agent_factory.org.submit_request(version="2.0")
            quick.sync()
            if not page.is_last:
                agent_factory.org.submit_request(version="2.0")
        return page

    agent_factory.link.change_page = overtake
    assert slow.sync() == agent_factory.org.state


def test_a_command_sees_a_consistent_state_while_another_process_syncs(agent_factory: AgentFactory) -> None:
    waiting = agent_factory.synced("dan")
    agent_factory.org.submit_request()
    agent_factory.synced("dan")
    assert ceremonies_of(waiting.history, "widget", "1.0") == []
    agent_factory.link.calls.clear()
    assert waiting.sync(wait_seconds=9) == waiting.sync(wait_seconds=9) == agent_factory.org.state
    assert agent_factory.link.calls == ["read", "wait"]


def test_a_conflicting_page_that_is_repeated_forever_is_refused_at_once(agent_factory: AgentFactory) -> None:
    dan = agent_factory.synced("dan")
    link = agent_factory.link
    page = LogPage(origin=ORIGIN, start=0, entries=(b"{}",), is_last=False)

    def repeat(_: LogPage) -> LogPage:
        assert len(link.calls) <= 2
        return page

    link.calls.clear()
    link.change_page = repeat
    assert code_of(dan.sync) == "log.proof"
