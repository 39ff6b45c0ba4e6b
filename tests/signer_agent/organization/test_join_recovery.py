# SPDX-License-Identifier: Apache-2.0
"""Attacks on an agent during a recovery, in which ``join`` moves it to another history."""

from datetime import UTC, datetime

import pytest

from quorumseal.frozen import replace
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.replay import index_keys
from quorumseal.rpc.transfer_files import read_transfer_file, write_transfer_file
from quorumseal.rules.proposals import Proposal, merge_proposals, sign_proposal
from signer_agent.signing.statements import now
from tests.harness.agents import branch_of, code_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, need
from tests.harness.in_memory_org import ROOT, InMemoryOrg
from tests.harness.keys import key, secret
from tests.harness.publishers import PYPI, with_targets

pytestmark = pytest.mark.slow
WITH_PUBLISHER = with_targets(PYPI)


@pytest.fixture(autouse=True)
def _redraft_policy(people: CliOrg) -> None:
    """Give the organization a policy that ``policy.toml`` can express, because signers accept no other."""
    people.run("alice", "policy edit --renew --yes")
    proposal = people.link.proposals.pop()
    for name in "bob", "carol":
        proposal = sign_proposal(proposal, secret(name), people.org.state)
    people.org.adopt(proposal)
    people.link.proposals.clear()


def show(people: CliOrg, history: InMemoryOrg, names: str) -> None:
    """Make the coordinator serve this history, and have these members read and cosign it."""
    people.link.org = history
    for name in names.split():
        people.agent_factory.synced(name)


def propose_new_log(people: CliOrg, kept: InMemoryOrg, **listed: frozenset[str]) -> Proposal:
    people.link.org = kept
    proposal = draft_log_change(
        kept.state, kept.store, origin="acme/2", log_key=key("log/2"), at=now(), **listed
    )
    people.link.proposals = [proposal]
    return proposal


def start_new_log(people: CliOrg, proposal: Proposal, by: str = "alice bob") -> None:
    org = people.org
    state = people.org.state
    for name in by.split():
        proposal = sign_proposal(proposal, secret(name), state)
    people.link.finished.append((state.policy.log.origin, state.first, state.size, org.checkpoint()))
    org.now = max(org.now, now())
    org.adopt(proposal)
    org.log_key = "log/2"
    people.link.proposals = []


def split_with_veto(people: CliOrg) -> InMemoryOrg:
    """Show Carol a history with her veto of widget 1.0, and return the history without the veto."""
    asked = people.org.submit_request()
    kept = branch_of(people.org)
    people.org.reject(asked, "carol")
    show(people, people.org, "carol")
    return kept


def checkpoint_of(people: CliOrg, name: str) -> object:
    return people.agent_factory.open(name).state.checkpoint


@pytest.mark.parametrize(("line", "typed"), [("join --yes", ()), ("join", ()), ("join", ("",))])
@pytest.mark.parametrize("has_started", [False, True])
def test_an_agent_keeps_a_veto_unless_its_owner_types_yes(
    people: CliOrg, line: str, typed: tuple[str, ...], has_started: bool
) -> None:
    proposal = propose_new_log(people, split_with_veto(people))
    before = checkpoint_of(people, "carol")
    if has_started:
        start_new_log(people, proposal)
    refused = people.run("carol", line, *typed, exit_code=None)
    assert checkpoint_of(people, "carol") == before
    assert refused.code == "log.seal"
    assert "carol's rejection of widget 1.0" in refused.text
    assert "your colleagues get no warning" in refused.text


def test_a_coordinator_cannot_move_an_agent_without_a_new_log_or_a_valid_proposal(people: CliOrg) -> None:
    kept = split_with_veto(people)
    before = checkpoint_of(people, "carol")
    people.link.org = kept
    assert people.run("carol", "join", exit_code=3).code == "log.behind"
    propose_new_log(people, kept)
    kept.force("note")
    assert "discards" not in people.run("carol", "join", exit_code=3).text
    assert checkpoint_of(people, "carol") == before


def test_join_archives_the_old_copy_and_keeps_warning_about_the_owners_lost_rejection(people: CliOrg) -> None:
    kept = split_with_veto(people)
    old_log = people.org.page()
    home = people.agent_factory.home("carol")
    cosigned = home.cosigned_file.read_bytes()
    start_new_log(people, propose_new_log(people, kept))
    assert people.run("carol", "list", exit_code=None).err.count("quorumseal join") == 1

    people.run("carol", "join", "yes")

    (archive,) = home.directory.glob("discarded-*")
    assert (archive / "cosigned").read_bytes() == cosigned
    assert getattr(next(read_transfer_file(str(archive / "log.transfer"))), "entries", ()) == old_log.entries
    people.org.submit_request()
    refused = people.refused("carol", f"approve widget@1.0 {ARTIFACT} --yes")
    assert "carol rejected this version" in refused.text


def test_until_the_new_log_starts_a_moved_agent_signs_only_the_proposal(people: CliOrg) -> None:
    kept = split_with_veto(people)
    propose_new_log(people, kept)
    people.run("carol", "join", "yes", "yes")
    assert [len(signed.policy_signatures) for signed in people.link.proposals] == [0, 1]

    # The coordinator drops the proposal, and continues the history without the veto.
    cosigned = len(people.link.cosigned)
    people.link.proposals = []
    kept.release("2.0", by="alice dan", witness="")
    for line in f"approve widget@1.0 {ARTIFACT} --yes", "policy edit --renew --yes", "agent run --once":
        assert people.refused("carol", line).code == "log.seal"
    for file in people.agent_factory.home("carol").directory.glob("replica.sqlite*"):
        file.unlink()
    assert code_of(people.agent_factory.open("carol").sync) == "log.seal closed"
    assert people.link.proposals == []
    assert len(people.link.cosigned) == cosigned


def test_a_veto_is_not_confirmed_by_a_witness_that_a_recovery_moved_from_the_release(people: CliOrg) -> None:
    released = people.org
    asked = released.submit_request()
    vetoed = branch_of(released)
    vetoed.reject(asked, "carol")
    show(people, vetoed, "bob carol")
    released.approve(asked, "alice dan")
    show(people, released, "alice")
    assert released.bundle(asked)
    proposal = propose_new_log(people, vetoed, discarded=frozenset({"widget@1.0"}))

    moved = people.run("alice", "join", "yes", "yes")
    people.run("alice", "list", exit_code=None)

    (veto,) = vetoed.store.find(index_keys.STOPS, newest=1)
    assert not vetoed.state.is_confirmed(veto)
    assert "the release of widget 1.0 (it has a bundle)" in moved.text
    start_new_log(people, proposal)
    show(people, vetoed, "alice bob carol")
    assert not people.agent_factory.synced("carol").state.is_confirmed(veto)
    assert "✗ A recovery discarded" in people.run("carol", "show widget@1.0").text


@pytest.mark.policy(root=replace(ROOT, quorum=(need("root", 3),)))
def test_three_administrators_on_three_branches_complete_a_recovery(people: CliOrg) -> None:
    branches = {name: branch_of(people.org) for name in ("alice", "bob", "carol")}
    for number, (name, branch) in enumerate(branches.items()):
        branch.release(f"{number}.0", witness="")
        show(people, branch, name)
    proposal = propose_new_log(people, branches["alice"], discarded=frozenset({"widget@1.0", "widget@2.0"}))

    assert people.run("alice", "policy sign --yes", exit_code=3).code == "proposal.needs_review"
    assert len(people.link.proposals) == 1
    assert "or release of widget@2.0" in people.run("alice", "policy sign", "yes").text
    for name in "bob", "carol":
        people.link.proposals[:] = people.link.proposals[-1:]
        moved = people.run(name, "join", "yes", "yes", exit_code=None)
        assert "get no warning" not in moved.text
    signed = merge_proposals(proposal, people.link.proposals[-1], people.org.state)
    start_new_log(people, signed, by="")

    people.org.release("3.0", witness="")
    show(people, people.org, "alice bob carol")
    assert {people.agent_factory.synced(name).state.seal for name in branches} == {people.org.state.seal}
    assert "A recovery discarded the entries" in people.run("bob", "show widget@1.0", exit_code=3).text


def test_a_new_log_from_a_retired_root_makes_no_agent_discard_a_policy(people: CliOrg) -> None:
    retired = branch_of(people.org)
    people.org.change()
    show(people, people.org, "carol")
    before = checkpoint_of(people, "carol")
    start_new_log(people, propose_new_log(people, retired))
    refused = people.run("carol", "join", exit_code=None)
    assert checkpoint_of(people, "carol") == before
    assert refused.code == "log.seal"
    assert "lacks a policy that your copy has" in refused.text


@pytest.mark.parametrize("has_lost_replica", [False, True])
def test_an_agent_that_must_give_up_a_policy_joins_anew_with_a_code(
    people: CliOrg, has_lost_replica: bool
) -> None:
    kept = branch_of(people.org)
    people.org.change()
    show(people, people.org, "carol")
    wrong_code = people.run("carol", "join --json").json["code"]
    start_new_log(people, propose_new_log(people, kept))
    if has_lost_replica:
        for file in people.agent_factory.home("carol").directory.glob("replica.sqlite*"):
            file.unlink()
    code = people.run("dan", "join --json").json["code"]
    assert "quorumseal join --code CODE" in people.run("carol", "join", exit_code=3).text
    assert people.run("carol", f"join --code '{wrong_code}'", exit_code=3).code == "join.code"
    assert "you have not agreed" in people.run("carol", f"join --yes --code '{code}'", exit_code=3).text
    people.run("carol", f"join --code '{code}'", "yes")
    assert people.agent_factory.synced("carol").state.seal == kept.state.seal


@pytest.mark.parametrize("has_lost_replica", [False, True])
def test_a_witness_that_joins_anew_does_not_confirm_a_veto_after_cosigning_the_release(
    people: CliOrg, has_lost_replica: bool
) -> None:
    released = people.org
    asked = released.submit_request()
    vetoed = branch_of(released)
    vetoed.reject(asked, "carol")
    show(people, vetoed, "bob carol")
    code = people.run("carol", "join --json").json["code"]
    released.approve(asked, "alice dan")
    released.change()
    show(people, released, "alice")
    if has_lost_replica:
        for file in people.agent_factory.home("alice").directory.glob("replica.sqlite*"):
            file.unlink()
    propose_new_log(people, vetoed)

    people.run("alice", f"join --code '{code}'", "yes", "yes")
    people.run("alice", "list", exit_code=None)

    assert people.agent_factory.open("alice").state.seal == vetoed.state.seal
    assert people.run("carol", "wait --confirmed --timeout 0 --json", exit_code=5).json["unconfirmed"] == [
        "alice"
    ]


def test_an_agent_that_was_moved_back_to_an_earlier_log_never_cosigns_the_later_log_again(
    people: CliOrg,
) -> None:
    released = people.org
    code = people.run("carol", "join --json").json["code"]
    first_log = branch_of(released)
    start_new_log(people, propose_new_log(people, released))
    finished = people.link.finished
    asked = released.submit_request()
    vetoed = branch_of(released)
    released.approve(asked, "alice dan")
    show(people, released, "alice")
    people.link.org = first_log
    people.link.finished = []
    people.link.proposals = [
        draft_log_change(first_log.state, first_log.store, origin="acme/3", log_key=key("log/3"), at=now())
    ]
    people.run("alice", f"join --code '{code}'", "yes", "", exit_code=None)
    assert people.agent_factory.open("alice").state.first == 0

    people.link.org = vetoed
    people.link.finished = finished
    people.link.proposals = []
    vetoed.reject(asked, "carol")
    cosigned = len(people.link.cosigned)
    assert code_of(people.agent_factory.open("alice").sync) == "log.seal closed"
    assert len(people.link.cosigned) == cosigned


def test_an_agent_that_cannot_tell_which_logs_it_cosigned_is_not_moved(people: CliOrg) -> None:
    code = people.run("carol", "join --json").json["code"]
    first_log = branch_of(people.org)
    start_new_log(people, propose_new_log(people, people.org))
    show(people, people.org, "alice")
    home = people.agent_factory.home("alice")
    cosigned = home.cosigned_file.read_bytes()
    for file in home.directory.glob("replica.sqlite*"):
        file.unlink()
    people.link.org = first_log
    people.link.finished = []
    people.link.proposals = [
        draft_log_change(first_log.state, first_log.store, origin="acme/3", log_key=key("log/3"), at=now())
    ]
    assert "you need new keys" in people.run("alice", f"join --code '{code}'", exit_code=3).text
    assert home.cosigned_file.read_bytes() == cosigned


def test_join_signs_neither_of_two_rival_new_logs(people: CliOrg) -> None:
    kept = split_with_veto(people)
    genuine = propose_new_log(people, kept)
    rival = draft_log_change(kept.state, kept.store, origin="acme/3", log_key=key("mallory"), at=now())
    people.link.proposals = [rival, genuine]
    assert "several new logs are proposed" in people.run("carol", "join", "yes", exit_code=3).text
    assert people.link.proposals == [rival, genuine]


def test_an_agent_that_alone_saw_a_block_is_shown_the_block_and_continues_in_its_home(people: CliOrg) -> None:
    kept = branch_of(people.org)
    people.org.block("rita", "rita")
    show(people, people.org, "carol")
    start_new_log(people, propose_new_log(people, kept))
    moved = people.run("carol", "join", "yes", exit_code=None)
    assert code_of(people.agent_factory.open("carol").sync) is None
    assert "the block of rita's keys" in moved.text


def test_an_agent_that_loses_nothing_follows_a_recovery_without_a_prompt(people: CliOrg) -> None:
    people.org.release(witness="")
    kept = branch_of(people.org)
    show(people, people.org, "carol")
    kept.release("2.0")
    start_new_log(people, propose_new_log(people, kept))
    people.run("carol", "join --yes")
    assert people.agent_factory.synced("carol").state.seal == kept.state.seal


def test_the_arrival_times_of_discarded_entries_do_not_date_the_restored_ones(people: CliOrg) -> None:
    kept = branch_of(people.org)
    shared = kept.state.size
    for version in "1.0", "2.0":
        people.org.release(version)
    show(people, people.org, "dan")
    theft = datetime.now(UTC)
    kept.release("6.6")
    start_new_log(people, propose_new_log(people, kept))
    people.run("dan", "join", "yes")
    assert people.agent_factory.open("dan").replica.count_stored_before(theft) <= shared


def test_an_agent_is_not_moved_while_it_runs_or_after_its_copy_has_changed(people: CliOrg) -> None:
    kept = split_with_veto(people)
    old = people.org
    propose_new_log(people, kept)
    with people.agent_factory.home("carol").running():
        assert people.run("carol", "join", exit_code=3).code == "agent.running"

    def receive_more_and_agree() -> str:
        old.release("2.0")
        show(people, old, "carol")
        return "yes"

    assert people.run("carol", "join", receive_more_and_agree, exit_code=3).code == "home.busy"
    assert code_of(people.agent_factory.open("carol").sync) is None


def test_an_air_gapped_administrator_follows_a_recovery_from_a_transfer_file(people: CliOrg) -> None:
    kept = split_with_veto(people)
    write_transfer_file("in.transfer", [*kept.export(), propose_new_log(people, kept)])
    people.run("carol", "join --from in.transfer --out out.transfer", "yes", "yes")
    assert [type(item) for item in read_transfer_file("out.transfer")] == [Proposal]


@pytest.mark.policy(signers=WITH_PUBLISHER["signers"], notes=WITH_PUBLISHER["notes"])
@pytest.mark.parametrize("has_new_log", [False, True])
def test_a_publisher_that_lost_its_replica_accepts_no_history_without_a_confirmed_revocation(
    people: CliOrg, has_new_log: bool
) -> None:
    people.org.release()
    unrevoked = branch_of(people.org)
    people.org.release(action="revoke", witness="")
    show(people, people.org, "alice bob carol pub")
    for file in people.agent_factory.home("pub").directory.glob("replica.sqlite*"):
        file.unlink()
    for _ in range(20):
        unrevoked.force("note")
    people.link.org = unrevoked
    if has_new_log:
        start_new_log(people, propose_new_log(people, unrevoked))

    publisher = people.agent_factory.open("pub")
    code = code_of(publisher.sync)

    assert publisher.refresh() is None  # A publisher delivers only what its replica has.
    assert code == "log.behind cosigned"
    assert people.run("pub", "join", exit_code=3).code == ("log.seal" if has_new_log else "log.behind")
