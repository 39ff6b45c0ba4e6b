# SPDX-License-Identifier: Apache-2.0
"""Tests a malicious coordinator that cuts short, extends, or withholds a finished log."""

from io import StringIO

import pytest

from quorumseal.frozen import replace
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.replay.key_blocks import keys_of
from quorumseal.rpc.transport import LogPage
from quorumseal.terminal.screen import Screen
from signer_agent.service.auto_approval import AutoApprover
from tests.harness.agents import FakeTransport, branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, HOUR, need, rule, signer, subject
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES
from tests.harness.keys import secret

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


def tamper(people: CliOrg, fault: str, size: int) -> str:
    """Cut the first log short or withhold it, and return the error with which a new agent must stop."""
    if fault == "cut short":
        truncate(people, 0, size)
        return "log.seal"
    people.link.oldest_log = 1
    return "log.missing"


each_fault = pytest.mark.parametrize("fault", ["cut short", "withheld"])


def test_a_new_agent_reads_every_log(people: CliOrg) -> None:
    start_logs(people, "1.0", "2.0", "3.0")
    carol = people.agent_factory.synced("carol")
    assert [log.origin[-1] for log in carol.replica.logs()] == ["1", "2", "3", "4"]
    assert carol.state == people.org.state
    people.run("rita", "revoke widget@1.0 --reason Broken --yes")
    (ceremony,) = people.org.state.open_ceremonies.values()
    assert ceremony.request.artifacts == (subject(content=GOOD),)


@each_fault
def test_a_veto_at_the_end_of_a_finished_log_cannot_be_hidden(people: CliOrg, fault: str) -> None:
    size = people.org.state.size
    people.org.reject(people.org.submit_request(), "carol")
    people.link.start_planned_log()
    people.org.submit_request()
    code = tamper(people, fault, size)
    people.build(GOOD)
    refused = people.run("alice", f"approve widget@1.0 {ARTIFACT} --yes", exit_code=None)
    assert people.signers() == []
    assert refused.code == code


@each_fault
def test_a_release_in_a_finished_log_cannot_be_hidden(people: CliOrg, fault: str) -> None:
    size = people.org.state.size
    people.org.release()
    people.link.start_new_log()
    people.force(artifacts=(subject(content=OTHER),))
    code = tamper(people, fault, size)
    people.build(OTHER)
    refused = people.run("carol", f"approve widget@1.0 {ARTIFACT} --yes", exit_code=None)
    assert people.signers() == []
    assert refused.code == code


@each_fault
def test_an_agent_that_refuses_a_history_stores_and_cosigns_none_of_it(people: CliOrg, fault: str) -> None:
    size = people.org.state.size
    people.org.block("dan", "alice bob")
    people.link.start_planned_log()
    code = tamper(people, fault, size)
    assert people.run("alice", "list", exit_code=None).code == code
    assert people.agent_factory.open("alice").refresh() is None
    assert people.link.cosigned == []


def test_a_reused_version_from_an_earlier_log_cannot_be_requested_or_approved(people: CliOrg) -> None:
    start_logs(people, "1.0", "2.0", "3.0")
    people.build(OTHER)
    used = "request.version_used other_files"
    assert people.refused("rita", f"request widget@1.0 {ARTIFACT} --yes").code_and_cause == used
    people.force(artifacts=(subject(content=OTHER),))
    assert people.refused("carol", f"approve widget@1.0 {ARTIFACT} --yes").code_and_cause == used


def test_a_new_log_does_not_reset_the_break_glass_quota(people: CliOrg) -> None:
    for version in ("0.1", "0.2", "0.3"):
        people.org.release(version, "break-glass")
    people.link.start_planned_log()
    line = f"approve widget@1.0 {ARTIFACT} --request {people.force(action='break-glass').digest} --yes"
    assert people.refused("carol", line).code == "break_glass.quota"


@pytest.mark.policy(
    signers=(*POLICY.signers[:-1], signer("ci", "builders", machine=True)),
    rules=(
        rule("release", (*POLICY.rules[0].quorum, need("builders")), REQUESTER_ROLES),
        *POLICY.rules[1:],
    ),
)
def test_a_rebuilder_ratifies_a_break_glass_release_from_an_earlier_log(people: CliOrg) -> None:
    people.org.release("1.0", "break-glass")
    for _ in range(2):
        people.link.start_planned_log()
    people.org.submit_request()
    home = people.agent_factory.home("ci")
    home.write_settings(replace(home.read_settings(), artifacts=people.directory, approve_matching=True))
    people.build(GOOD, f"widget@1.0/{ARTIFACT}")
    output = StringIO()
    AutoApprover(Screen(output)).approve_matching(people.agent_factory.synced("ci"))
    assert people.signers() == ["ci"]
    assert output.getvalue() == "✓ Approved widget 1.0, which matches the local build.\n"


def test_votes_that_are_forged_at_the_end_of_a_finished_log_block_nobody(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    forged = FakeTransport(branch_of(people.org))
    forged.org.block("bob", "carol rita")
    people.org.release("0.9")
    people.link.start_planned_log()
    honest = people.link.read_log
    first = forged.org.state.policy.log.origin

    def read_log(origin: str | None, start: int, **_: object) -> LogPage:
        if origin in (None, first) and start < forged.org.state.size:
            return replace(forged.read_log(first, start), is_last=False)
        return honest(people.org.state.policy.log.origin, 0) if origin == first else honest(origin, start)

    with monkeypatch.context() as patch:
        patch.setattr(people.link, "read_log", read_log)
        assert people.run("alice", "policy sign", exit_code=3).code == "log.seal"
    assert people.agent_factory.synced("alice").state == people.org.state
    people.run("bob", "hold widget@0.9 --reason Broken --yes")


def start_log_that_keeps_a_discarded_block(people: CliOrg) -> frozenset[str]:
    """Release version 1.0, and recover from a history in which Dan's keys were blocked afterward."""
    org = people.org
    org.release()
    org.now += 2 * HOUR
    blocked = keys_of("dan", org.state.policy, org.state.root)
    state = org.state
    people.link.finished.append((state.policy.log.origin, state.first, state.size, org.checkpoint()))
    notes = {**(state.policy.notes or {}), "blocks": sorted(blocked)}
    org.change(log=replace(state.policy.log, origin="acme/2"), notes=notes)
    return blocked


def test_a_block_without_votes_is_revoked_only_with_the_time_of_the_theft(people: CliOrg) -> None:
    blocked = start_log_that_keeps_a_discarded_block(people)
    refused = people.run("alice", "policy sign --yes", exit_code=None)
    assert not people.link.proposals
    assert "quorumseal policy sign --since TIME" in refused.text

    people.run("alice", f"policy sign --since {people.org.now - HOUR:%FT%TZ} --yes")
    (proposal,) = people.link.proposals
    cutoffs = {key.id: key.good_until for key in proposal.policy.revoked_keys}
    assert cutoffs == dict.fromkeys(blocked, people.org.state.witness_state.head)


def test_an_audit_reports_a_block_without_votes(people: CliOrg) -> None:
    start_log_that_keeps_a_discarded_block(people)
    text = people.run("alice", "audit query keys", exit_code=None).text
    assert text.count("dan's key was reported lost or stolen") == 1
    assert "it has not been revoked" in text
