# SPDX-License-Identifier: Apache-2.0
"""Tests a malicious coordinator that chooses where a new agent starts, and what the finished logs contain."""

import json
from io import StringIO

import pytest

from quorumseal.frozen import replace
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.policy.retirement import draft_new_log
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.record.severity import Severity
from quorumseal.rpc.transport import LogPage
from quorumseal.statements.policy_settings import Target, require_settings
from quorumseal.terminal.screen import Screen
from signer_agent.monitor.approvals import ReleaseReader
from signer_agent.organization.proposals import name_of, read_policy_context
from signer_agent.service.auto_approval import AutoApprover
from signer_agent.signing.statements import now
from tests.harness.agents import FakeTransport, branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, GOOD, HOUR, need, rule, signer, subject
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES
from tests.harness.keys import key, secret

pytestmark = pytest.mark.slow

OTHER = b"other bytes"


def start_logs(people: CliOrg, *versions: str) -> None:
    """Release each version, and start a new log after each release."""
    for version in versions:
        people.org.release(version)
        people.link.start_planned_log()


def truncate(people: CliOrg, number: int, size: int) -> None:
    """Serve only the first entries of a finished log, with a checkpoint that the log's key has signed."""
    origin, first, _, _ = people.link.finished[number]
    entries = people.org.store.entries[first : first + size]
    tree, _ = Frontier().extend(leaf_hash(stored.data) for stored in entries)
    checkpoint = sign_checkpoint(Checkpoint(origin, size, tree.root()), secret("log"))
    people.link.finished[number] = origin, first, first + size, checkpoint


def start_log_without_list(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    """Start a planned log, but do not log the list that the administrators signed."""
    with monkeypatch.context() as patch:
        patch.setattr("quorumseal.rules.state_machine.CoordinatorStateMachine._append_note", lambda *_: None)
        people.link.start_planned_log()


def mark_of(people: CliOrg, version: str) -> str | None:
    """Return the severity of the finding about earlier logs in Carol's review."""
    output = json.loads(people.run("carol", f"review widget@{version} {ARTIFACT} --json", exit_code=None).out)
    return next((found["severity"] for found in output["findings"] if found["code"] == "earlier-logs"), None)


@pytest.mark.parametrize("ending", ["last page", "empty page"])
def test_earlier_logs_that_stop_early_cannot_roll_the_agent_back(people: CliOrg, ending: str) -> None:
    start_logs(people, "1.0", "2.0", "3.0")
    people.org.release("1.0", "revoke")
    carol = people.agent_factory.synced("carol")

    def stop_after_first_log(page: LogPage) -> LogPage:
        if ending == "last page":
            return replace(page, is_last=bool(page.checkpoint))
        return page if page.origin.endswith("/1") else replace(page, origin="", entries=())

    people.link.page_entries, people.link.change_page = 100, stop_after_first_log
    assert carol.read_all_logs() is not None
    assert carol.state.checkpoint == people.org.state.checkpoint

    people.link.change_page = lambda page: page
    assert people.agent_factory.synced("carol").read_all_logs() is None


@pytest.mark.parametrize("first_log", [0, 1])
def test_a_truncated_recent_log_cannot_hide_a_release(people: CliOrg, first_log: int) -> None:
    start_logs(people, *("0.9", "1.0")[1 - first_log :])
    truncate(people, first_log, 2)
    people.build(OTHER)
    people.force(artifacts=(subject(content=OTHER),))
    assert (
        people.refused("carol", f"approve widget@1.0 {ARTIFACT} --yes").code_and_cause
        == "request.version_used earlier_log"
    )
    people.run("carol", "reject widget@1.0 --reason Reused --yes")


def test_truncating_a_log_and_omitting_the_next_list_is_critical(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    start_logs(people, "0.9")
    people.org.release()
    start_log_without_list(people, monkeypatch)
    truncate(people, 1, 2)
    people.build(OTHER)
    people.force(artifacts=(subject(content=OTHER),))
    assert mark_of(people, "1.0") == Severity.CRITICAL


def test_an_omitted_list_is_not_reported_if_no_entries_are_missing(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    start_logs(people, "0.8", "0.9")
    start_log_without_list(people, monkeypatch)
    people.link.recent_log = 1
    people.org.submit_request()
    assert mark_of(people, "1.0") is None


def test_an_administrator_who_lacks_releases_does_not_sign_a_list_without_them(people: CliOrg) -> None:
    people.org.release()
    people.link.start_new_log()
    people.link.recent_log = people.link.oldest_log = 1
    context = read_policy_context(people.agent_factory.open("alice"))
    proposal = draft_new_log(context, set(), origin="log.acme.example/3", at=now())
    assert require_settings(proposal.policy).earlier_releases is None


@pytest.mark.parametrize("is_truncated", [True, False])
def test_an_administrator_is_told_if_an_earlier_log_lacks_policies(
    people: CliOrg, capsys: pytest.CaptureFixture[str], *, is_truncated: bool
) -> None:
    people.org.change(expires=people.org.state.policy.expires + DAY)
    start_logs(people, "1.0", "2.0")
    if is_truncated:
        truncate(people, 0, 2)
    read_policy_context(people.agent_factory.open("alice"))
    assert ("lacks 1 earlier policy" in " ".join(capsys.readouterr().err.split())) == is_truncated


@pytest.mark.parametrize("has_first_log", [True, False])
def test_starting_at_the_current_log_does_not_reset_the_break_glass_quota(
    people: CliOrg, *, has_first_log: bool
) -> None:
    for version in ("0.1", "0.2", "0.3"):
        people.org.release(version, "break-glass")
    people.link.start_planned_log()
    people.link.recent_log, people.link.oldest_log = 1, 0 if has_first_log else 1
    people.force(action="break-glass")
    refused = people.refused("carol", f"approve widget@1.0 {ARTIFACT} --yes")
    assert refused.code == ("break_glass.quota" if has_first_log else "review.warnings")


@pytest.mark.policy(
    signers=(*POLICY.signers[:-1], signer("ci", "builders", machine=True)),
    rules=(
        rule("release", (*POLICY.rules[0].quorum, need("builders")), REQUESTER_ROLES),
        *POLICY.rules[1:],
    ),
)
def test_a_machine_signer_does_not_ratify_a_break_glass_release_from_a_skipped_log(people: CliOrg) -> None:
    people.org.release("1.0", "break-glass")
    for _ in range(2):
        people.link.start_planned_log()
    people.org.submit_request()
    home = people.agent_factory.home("ci")
    home.write_settings(replace(home.read_settings(), artifacts=people.directory, approve_matching=True))
    people.build(GOOD, f"widget@1.0/{ARTIFACT}")
    output = StringIO()
    AutoApprover(Screen(output)).approve_matching(people.agent_factory.synced("ci"))
    assert (people.signers(), output.getvalue()) == ([], "")


def test_the_monitor_reloads_old_releases_after_it_has_read_the_earlier_logs(people: CliOrg) -> None:
    start_logs(people, "1.0", "2.0")
    people.org.release("3.0")
    carol, reader = people.agent_factory.synced("carol"), ReleaseReader()
    target = Target(name="registry", product="widget", files=("*",))

    def list_versions() -> list[str]:
        releases = reader.releases_for(target, carol.state, carol.history, at=now() + 40 * DAY)
        return [release.version for release in releases if release.is_valid]

    assert list_versions() == ["2.0", "3.0"]
    carol.read_all_logs()
    assert list_versions() == ["1.0", "2.0", "3.0"]


def test_votes_that_are_forged_at_the_end_of_a_finished_log_block_nobody(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    forged = FakeTransport(branch_of(people.org))
    forged.org.block("bob", "carol rita")
    people.org.release("0.9")
    people.link.start_planned_log()
    honest, first = people.link.read_log, forged.org.state.policy.log.origin

    def read_log(origin: str | None, start: int, **_: float) -> LogPage:
        if origin in (None, first) and start < forged.org.state.size:
            return replace(forged.read_log(first, start), is_last=False)
        return honest(people.org.state.policy.log.origin, 0) if origin == first else honest(origin, start)

    with monkeypatch.context() as patch:
        patch.setattr(people.link, "read_log", read_log)
        assert "log.blocks" in people.run("alice", "policy sign", exit_code=3).text
    assert people.agent_factory.synced("alice").state == people.org.state
    people.run("bob", "hold widget@0.9 --reason Broken --yes")


@pytest.mark.parametrize("fault", ["none", "truncated", "withheld"])
def test_an_agent_that_joins_late_knows_the_blocks_of_a_finished_log(people: CliOrg, fault: str) -> None:
    people.org.release()
    size = people.org.state.size
    people.org.block("dan", "alice bob")
    blocked, blocked_at = people.org.state.blocked, people.org.now
    people.org.now += HOUR
    people.link.start_planned_log()
    if fault == "truncated":
        truncate(people, 0, size)
    elif fault == "withheld":
        people.link.recent_log = people.link.oldest_log = 1
    context = read_policy_context(people.agent_factory.synced("alice"))
    assert context.state.blocked == context.blocked_at.keys() == blocked
    if fault == "withheld":  # Without the log, nothing proves that the release predates the theft.
        assert context.head_before(max(context.blocked_at.values()), blocked) == context.heads[0]
    else:
        assert max(context.blocked_at.values()) <= blocked_at
    people.run("alice", "policy sign --yes")
    (proposal,) = people.link.proposals
    assert {key.id for key in proposal.policy.revoked_keys} == blocked


@pytest.mark.parametrize("fault", ["none", "truncated", "withheld"])
def test_an_audit_reports_a_blocked_key_whose_votes_are_hidden(people: CliOrg, fault: str) -> None:
    size = people.org.state.size
    people.org.block("dan", "alice bob")
    people.org.now += HOUR
    people.link.start_planned_log()
    if fault == "truncated":
        truncate(people, 0, size)
    elif fault == "withheld":
        people.link.recent_log = people.link.oldest_log = 1
    text = people.run("alice", "audit query keys", exit_code=None).text
    assert text.count("dan's key was reported lost or stolen") == 1
    assert "it has not been revoked" in text


def test_administrators_on_both_sides_of_a_split_view_sign_one_recovery(people: CliOrg) -> None:
    people.run("alice", "policy edit --renew --yes")  # Signers accept only a policy that they can redraft.
    people.run("bob", "policy sign", "yes", exit_code=None)
    people.org.now = now()
    people.org.adopt(people.link.proposals.pop())
    people.link.proposals.clear()
    org, other = people.org, branch_of(people.org)
    org.block("dan", "alice bob")
    other.block("rita", "alice bob")
    both = org.state.blocked | other.state.blocked
    people.link.org = other
    people.agent_factory.synced("bob")
    people.link.org = org
    people.link.put_proposal(
        draft_log_change(
            org.state, org.store, origin="acme/2", log_key=key("log/2"), at=now(), also_blocked=both
        )
    )
    for name, unseen in ("alice", "rita"), ("bob", "dan"):
        proposal = people.link.proposals[-1]
        refused = people.run(name, f"policy sign {name_of(proposal)} --yes", exit_code=3)
        assert f"--yes cannot confirm the blocks of {unseen}," in refused.text
        assert people.link.proposals[-1] == proposal
        assert (
            f"The new log blocks keys of {unseen} that"
            in people.run(name, "policy sign", "yes", exit_code=None).text
        )
    state = org.state
    people.link.finished.append((state.policy.log.origin, state.first, state.size, org.checkpoint()))
    org.adopt(people.link.proposals[-1])
    org.log_key = "log/2"
    for name in "alice", "bob":
        assert people.agent_factory.synced(name).state.blocked == both
