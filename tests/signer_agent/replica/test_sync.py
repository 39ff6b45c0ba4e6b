# SPDX-License-Identifier: Apache-2.0
"""Tests how an agent handles a malicious log. dan's agent is not a witness, so it only reads the log."""

from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint, signature_line
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.rpc.transfer_files import check_split_view_proof
from quorumseal.rpc.transport import LogPage
from signer_agent.agent import Agent
from signer_agent.replica import download_buffer
from tests.harness.agents import AgentFactory, FakeTransport, branch_of, code_of, recent_org
from tests.harness.documents import DAY, need, sign
from tests.harness.in_memory_org import ROOT, witnessed_log
from tests.harness.keys import secret

ORIGIN = "log.acme.example/1"


def test_sync_reaches_the_state_of_the_coordinator_and_saves_it(laptops: AgentFactory) -> None:
    laptops.org.release()
    laptops.org.submit_request(version="2.0")
    assert laptops.open("dan").sync() == laptops.org.state == laptops.open("dan").state


def test_a_sync_without_new_entries_makes_one_rpc_and_needs_no_write_lock(laptops: AgentFactory) -> None:
    alice = laptops.synced("alice")
    laptops.link.calls.clear()
    with laptops.open("alice").replica.database.writing():
        alice.sync()
    assert laptops.link.calls == ["read"]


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
    laptops: AgentFactory, lie: str
) -> None:
    dan = laptops.synced("dan")
    before = dan.state
    laptops.org.release()
    laptops.link.change_page, code = LIES[lie]
    assert code_of(dan.sync) == code
    assert dan.state == before == laptops.open("dan").state
    laptops.link.change_page = lambda page: page
    assert dan.sync() == laptops.org.state


@pytest.mark.parametrize(
    ("limit", "value", "code"),
    [
        ("MAX_BUFFERED_BYTES", 2 << 20, "log.proof"),
        ("MAX_BUFFERED_ENTRIES", 10, "log.proof"),
        ("MAX_SLOW_SECONDS", -100, "coordinator.unreachable"),
        ("_MIN_FREE_BYTES", 1 << 60, "home.cannot_write"),
    ],
)
def test_endless_log_pages_stop_at_a_limit_without_locking_the_database(
    laptops: AgentFactory, monkeypatch: pytest.MonkeyPatch, limit: str, value: int, code: str
) -> None:
    dan, other = laptops.synced("dan"), laptops.open("dan")
    sent = [dan.state.size]

    def endless(page: LogPage) -> LogPage:
        with other.replica.database.writing():
            sent.append(sent[-1] + 1)
        return LogPage(origin=page.origin, start=sent[-2], entries=(bytes(100_000),), is_last=False)

    monkeypatch.setattr(download_buffer, limit, value)
    laptops.link.change_page = endless
    assert code_of(dan.sync) == code
    assert len(sent) < 30


@pytest.mark.parametrize("page_entries", [1, 100], ids=["while it is sent", "while it is checked"])
def test_sync_stops_at_its_time_budget_and_suggests_agent_run(
    laptops: AgentFactory, page_entries: int
) -> None:
    before = laptops.synced("dan").state
    laptops.org.release()
    laptops.link.page_entries, laptops.link.calls = page_entries, []
    with Agent(laptops.home("dan"), laptops.link, seconds=0) as dan:
        assert dan.sync_if_possible() == before
        assert dan.sync_error is not None
        assert "agent run --once" in dan.sync_error.command
    assert laptops.link.calls == ["read"]
    assert laptops.open("dan").sync() == laptops.org.state


def test_sync_refuses_a_future_dated_entry_and_cosigns_nothing(laptops: AgentFactory) -> None:
    laptops.org.wait(2 * DAY)
    assert code_of(laptops.open("alice").sync) == "clock.behind"
    assert laptops.link.cosigned == []


def test_sync_refuses_a_commit_entry_without_a_quorum(laptops: AgentFactory) -> None:
    dan, asked = laptops.synced("dan"), laptops.org.submit_request()
    last = laptops.org.state.open_ceremonies[asked.digest].ceremony.last_entry
    commit = Entry(
        type=EntryType.COMMIT,
        at=laptops.org.now,
        policy=asked.policy,
        ceremony=asked.digest,
        previous=last,
    )
    laptops.link.change_page = lambda page: replace(page, entries=(*page.entries, commit.data))
    assert code_of(dan.sync) == "log.broken"


def test_unknown_signature_lines_are_stripped_from_a_stored_checkpoint(laptops: AgentFactory) -> None:
    more = signature_line("stranger", bytes(1000)).encode()
    laptops.link.change_page = lambda page: replace(page, checkpoint=page.checkpoint + more)
    assert laptops.synced("dan").replica.logs()[-1].checkpoint == laptops.org.checkpoint()


def test_sync_refuses_a_log_under_another_root_of_trust(laptops: AgentFactory) -> None:
    dan = laptops.open("dan", FakeTransport(recent_org(root=replace(ROOT, quorum=(need("root", 3),)))))
    assert code_of(dan.sync) == "root.not_pinned"
    assert laptops.open("dan").sync() == laptops.org.state


def test_an_agent_that_pinned_a_later_root_can_sync_from_the_first_log(laptops: AgentFactory) -> None:
    laptops.org.release()
    laptops.link.start_new_log()
    laptops.org.change(root=replace(ROOT, quorum=(need("root", 3),)), by="alice bob carol")
    laptops.org.trust = replace(laptops.org.trust, root=laptops.org.state.root.digest)
    assert laptops.open("dan").sync() == laptops.org.state


def test_an_agent_without_a_confirmed_root_only_reads(laptops: AgentFactory) -> None:
    laptops.home("alice").trust_file.unlink()
    alice = laptops.open("alice")
    assert alice.read_unconfirmed() == laptops.org.state
    assert code_of(alice.sync) == code_of(alice.sync_if_possible) == "home.unconfirmed"
    assert laptops.link.cosigned == []


def test_a_rolled_back_log_is_reported_and_sync_resumes_once_it_is_restored(laptops: AgentFactory) -> None:
    backup, whole = branch_of(laptops.org), laptops.org
    whole.release()
    dan, laptops.link.org = laptops.synced("dan"), backup
    assert code_of(dan.sync) == "log.behind"
    assert laptops.link.calls[-1] == "cosign"
    assert dan.sync_if_possible() == whole.state
    laptops.link.org = whole
    assert dan.sync() == whole.state
    assert dan.sync_error is None


@pytest.mark.parametrize("requests_on_the_other_branch", [1, 2, 3, 9])
def test_a_split_view_is_saved_as_a_proof_and_stops_all_signing(
    laptops: AgentFactory, requests_on_the_other_branch: int
) -> None:
    one, other = laptops.org, branch_of(laptops.org)
    one.approve(one.submit_request(), "bob")
    for number in range(requests_on_the_other_branch):
        other.submit_request(version=f"2.{number}")
    dan, laptops.link.org = laptops.synced("dan"), other
    assert code_of(dan.sync) == "log.fork"

    (proof,) = dan.replica.split_view_proofs()
    proved = check_split_view_proof(proof, ORIGIN, [secret("log").public])
    assert set(proved) == {one.state.checkpoint, other.state.checkpoint}
    laptops.link.org, later = one, laptops.open("dan")
    assert code_of(later.sync) == code_of(lambda: later.send(sign(one.draft("dan"), "dan"), ())) == "log.fork"
    assert proof in later.copy()


def test_a_checkpoint_signed_by_a_retired_log_key_is_not_treated_as_a_split_view(
    laptops: AgentFactory,
) -> None:
    thief = branch_of(laptops.org)
    laptops.org.change(log=witnessed_log(by="log/next"))
    laptops.org.log_key, honest = "log/next", laptops.org
    thief.submit_request()
    dan, laptops.link.org = laptops.synced("dan"), thief
    assert code_of(dan.sync) == "log.proof"
    laptops.link.org = honest
    assert dan.sync() == honest.state


@pytest.mark.parametrize("requests_on_the_other_branch", [0, 1, 9])
@pytest.mark.parametrize("has_noticed", [False, True])
def test_an_agent_follows_a_new_log_even_if_its_replica_is_ahead_or_diverged(
    laptops: AgentFactory, requests_on_the_other_branch: int, has_noticed: bool
) -> None:
    other = branch_of(laptops.org)
    laptops.org.approve(laptops.org.submit_request(), "bob")
    for number in range(requests_on_the_other_branch):
        other.submit_request(version=f"2.{number}")
    dan, laptops.link.org = laptops.synced("dan"), other
    assert not has_noticed or code_of(dan.sync) in ("log.behind", "log.fork")
    other.now = max(other.now, dan.state.witness_state.at)
    laptops.link.start_new_log()
    assert dan.sync().checkpoint == other.state.checkpoint
    assert dan.send(sign(other.draft("dan"), "dan"), ()).checkpoint == other.state.checkpoint


def test_a_new_log_that_forgets_a_revocation_is_not_followed(laptops: AgentFactory) -> None:
    laptops.org.release()
    backup = branch_of(laptops.org)
    laptops.org.release(action="revoke")
    dan, laptops.link.org = laptops.synced("dan"), backup
    backup.now += DAY / 24
    laptops.link.start_new_log()
    assert code_of(dan.sync) == "log.broken"


def test_a_coordinator_that_serves_a_finished_log_again_is_reported_as_rolled_back(
    laptops: AgentFactory,
) -> None:
    old = FakeTransport(branch_of(laptops.org))
    old.org.release()
    laptops.link.start_new_log()
    laptops.synced("dan")
    assert code_of(laptops.open("dan", old).sync) == "log.behind"


@pytest.mark.parametrize("grows_meanwhile", [False, True])
def test_two_processes_may_read_the_same_entries_at_once(
    laptops: AgentFactory, grows_meanwhile: bool
) -> None:
    slow, quick = laptops.synced("dan"), laptops.open("dan", FakeTransport(laptops.org))
    laptops.org.release()

    def overtake(page: LogPage) -> LogPage:
        if page.is_last == grows_meanwhile:
            laptops.link.change_page = lambda page: page
            if page.is_last:
                laptops.org.submit_request(version="2.0")
            quick.sync()
            if not page.is_last:
                laptops.org.submit_request(version="2.0")
        return page

    laptops.link.change_page = overtake
    assert slow.sync() == laptops.org.state


def test_a_command_sees_a_consistent_state_while_another_process_syncs(laptops: AgentFactory) -> None:
    waiting = laptops.synced("dan")
    laptops.org.submit_request()
    laptops.synced("dan")
    assert ceremonies_of(waiting.history, "widget", "1.0") == []
    laptops.link.calls.clear()
    assert waiting.sync(wait_seconds=9) == waiting.sync(wait_seconds=9) == laptops.org.state
    assert laptops.link.calls == ["read", "wait"]
