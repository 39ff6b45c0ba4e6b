# SPDX-License-Identifier: Apache-2.0
"""Tests what the commands say about the confirmation of a stop, and which exit codes they return."""

import io
import re
from datetime import timedelta
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.formatting import format_log_verification_code
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transfer_files import write_transfer_file
from quorumseal.rpc.transport import LogPage
from quorumseal.terminal.screen import Screen
from signer_agent.releases import confirmations
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT
from tests.harness.in_memory_org import POLICY, SETTINGS, witnessed_log
from tests.harness.key_shares import with_threshold_keys
from tests.harness.keys import key
from tests.harness.process_org import CommandResult
from tests.harness.publishers import PYPI, with_targets
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow

VETO = "reject widget@1.0 --reason Malware. --yes"
CANCEL = "cancel widget@1.0 --yes"
RISK = "a compromised coordinator could ignore it"
APPROVE = f"approve widget@1.0 {ARTIFACT} --yes"
WAIT = "wait --confirmed --timeout 0"
SERVER = witnessed_log("ci")
"""A log whose only witness is a machine."""
CONFIRMED = "✓ Confirmed:"
EVERY_STOP = "every rejection, hold, revocation, and policy in the current log"


def submit_policy(people: CliOrg, monkeypatch: pytest.MonkeyPatch, **changes: Any) -> CommandResult:
    """Have bob submit a fully signed policy from a transfer file."""
    monkeypatch.setattr(people.link, "put_proposal", people.org.adopt)
    write_transfer_file("policy.transfer", [people.org.propose(**changes)])
    return people.run("bob", "submit policy.transfer", exit_code=None)


def test_a_team_of_laptops_is_told_who_is_missing_until_everybody_has_run_a_command(people: CliOrg) -> None:
    repeat = f"{VETO} --request {people.org.submit_request().digest}"
    assert (
        "✓ You vetoed widget 1.0. ○ Not confirmed yet: alice and bob have not received your veto. Until they"
        " have, a compromised coordinator could ignore it. Tell them directly."
        " Ask them to run: quorumseal list To wait for them: quorumseal wait --confirmed"
        " ✗ widget 1.0 was rejected by carol."
    ) in people.run("carol", VETO).text
    again = people.run("carol", f"{repeat} --json").json
    assert again["done"] is True
    assert again["unconfirmed"] == ["alice", "bob"]
    assert "code" not in again
    for command in "list", "show widget@1.0":
        missing = "· Not confirmed yet: bob has not received {} veto of widget 1.0."
        assert missing.format("carol's") in people.run("alice", command).text
        assert missing.format("your") in people.run("carol", command).text
        assert people.run("carol", f"{command} --json").json["unconfirmed"] == ["bob"]
    waited = people.run("carol", f"{WAIT} --json", exit_code=5).json
    assert waited == {"confirmed": False, "unconfirmed": ["bob"], "code": "stop.unconfirmed"}

    assert "onfirm" not in people.run("bob", "list").text
    assert people.run("carol", f"{WAIT} --json").json == {"confirmed": True, "unconfirmed": []}
    assert "Not confirmed yet" in people.run("carol", repeat).text


@pytest.mark.parametrize(
    ("who", "command", "subject"), [("bob", VETO, "rejection"), ("rita", CANCEL, "cancellation")]
)
def test_a_routine_objection_gets_one_neutral_line(
    people: CliOrg, who: str, command: str, subject: str
) -> None:
    people.org.submit_request()
    screen = people.run(who, command).text
    assert re.search(f"· Not confirmed yet: [a-z, ]+ have not received your {subject}\\.", screen)
    assert RISK not in screen
    assert "wait --confirmed" not in screen


@pytest.mark.parametrize("history", ["an approval", "an emergency", "a veto"])
def test_any_other_objection_explains_the_risk(people: CliOrg, history: str) -> None:
    if history == "a veto":
        people.org.veto()
    request = people.org.submit_request()
    if history == "an approval":
        people.org.cancel(people.org.approve(request, "bob"), "rita")
        people.org.submit_request()
    elif history == "an emergency":
        people.org.escalate(request, "alice")

    assert RISK in people.run("bob", VETO).text


def test_a_rejection_explains_the_risk_if_the_coordinator_is_keeping_the_signers_approval(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.submit_request()
    withheld = []
    take = people.link.take

    def withhold_first(envelope: Envelope) -> None:
        withheld.append(envelope.payload)
        if envelope.payload != withheld[0]:
            take(envelope)

    monkeypatch.setattr(people.link, "take", withhold_first)
    assert "log.withheld" in people.run("bob", APPROVE, exit_code=3).text
    assert RISK in people.run("bob", VETO).text


def test_a_veto_is_not_called_a_rejection_because_of_a_request_that_has_ended(people: CliOrg) -> None:
    people.org.cancel(people.org.reject(people.org.submit_request(), "bob"), "rita")
    screen = people.run("bob", VETO, exit_code=None).text
    assert "You vetoed any emergency release of widget 1.0." in screen
    assert "You rejected" not in screen


def test_a_repeated_rejection_is_one_rejection_on_every_screen(people: CliOrg) -> None:
    people.org.submit_request()
    for _ in range(2):
        screen = people.run("bob", VETO).text
        assert "✓ You rejected widget 1.0. · Not confirmed yet:" in screen
        referrals = screen.count("cannot veto") + screen.count("ask carol or dan to veto it")
        assert screen.count("eto") == referrals + 1, "only one line states the veto"

    for command in "list", "show widget@1.0", f"review widget@1.0 {ARTIFACT}":
        assert "veto" not in people.run("alice", command).text
    assert "bob rejected this request │ Malware." in people.run("alice", "review widget@1.0").text


@pytest.mark.policy(log=witnessed_log(threshold=3))
def test_the_screen_says_if_some_of_those_who_are_missing_would_do(people: CliOrg) -> None:
    people.org.submit_request()
    assert "Any 2 of these 3 would be enough." in people.run("dan", VETO).text


@pytest.mark.policy(log=witnessed_log("alice bob carol dan", 3), **with_targets(PYPI))
@pytest.mark.parametrize("is_blocked", [False, True])
def test_a_confirmation_names_only_the_agents_that_have_the_stop(people: CliOrg, is_blocked: bool) -> None:
    people.org.submit_request()
    people.run("carol", VETO, exit_code=5)
    for name in "alice", "dan", "pub", "rita":  # Rita has the veto too, but her agent cosigns nothing.
        people.agent_factory.synced(name)
    if is_blocked:
        people.agent_factory.synced("bob")
        people.org.block("bob", "alice dan")
    assert people.run("carol", WAIT).text == f"{CONFIRMED} alice, carol, dan, and pub have {EVERY_STOP}."


@pytest.mark.policy(log=witnessed_log("alice bob carol dan", 3))
def test_a_confirmation_omits_an_agent_that_has_only_an_older_stop(people: CliOrg) -> None:
    people.org.change()
    people.agent_factory.synced("bob")  # Bob has the new policy, but never receives the veto.
    people.org.submit_request()
    people.run("carol", VETO)
    for name in "alice", "dan":
        people.agent_factory.synced(name)
    assert people.run("carol", WAIT).text == f"{CONFIRMED} alice, carol, and dan have {EVERY_STOP}."


def test_a_confirmation_ends_a_long_list_with_a_count(people: CliOrg) -> None:
    report = confirmations.StopReport(subject="your veto", acknowledged_by=frozenset("abcdefghijkl"))
    printed = io.StringIO()
    report.draw(Screen(printed), people.agent_factory.synced("carol"))
    assert printed.getvalue() == f"{CONFIRMED} a, b, c, d, e, f, g, and 5 more have your veto.\n"


@pytest.mark.policy(log=witnessed_log("carol"), release_keys=listing())
def test_a_signing_host_is_named_as_having_only_the_policy(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorumseal.release_key.policy_receipts.fetch_unconfirmed_keys", lambda *_: [])
    people.org.change()
    host = "the signing host for widget has the current policy"
    assert people.run("carol", WAIT).text == f"{CONFIRMED} carol has {EVERY_STOP}, and {host}."


@pytest.mark.policy(log=SERVER)
@pytest.mark.parametrize(
    ("who", "command", "subject"),
    [
        ("carol", VETO, "veto"),
        ("bob", VETO, "rejection"),
        ("rita", "cancel widget@1.0 --yes", "cancellation"),
    ],
)
def test_a_missing_machine_is_exit_code_5(people: CliOrg, who: str, command: str, subject: str) -> None:
    digest = people.org.submit_request().digest
    assert (
        f"! Not confirmed yet: ci has not received your {subject}."
        in people.run(who, f"{command} --request {digest}", exit_code=5).text
    )
    people.org.submit_request(version="2.0")
    result = people.run(who, f"{command.replace('1.0', '2.0')} --json", exit_code=5).json
    assert result["done"] is True
    assert result["unconfirmed"] == ["ci"]
    assert result["code"] == "stop.unconfirmed"
    assert "code" not in people.run(who, "list --json").json


def test_the_wait_ends_as_soon_as_the_stop_is_confirmed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def cosign_during_the_wait(page: LogPage) -> LogPage:
        if people.link.calls[-1] == "wait":
            people.org.cosign_checkpoint("alice bob")
        return page

    monkeypatch.setattr(confirmations, "MAX_WAIT_SECONDS", 600)
    monkeypatch.delenv(confirmations.NO_WAIT_VARIABLE)
    people.org.submit_request()
    people.link.change_page = cosign_during_the_wait
    text = people.run("carol", VETO).text
    assert f"✓ You vetoed widget 1.0. {CONFIRMED} alice, bob, and carol have your veto." in text
    assert people.link.calls.count("wait") == 2


def test_an_ordinary_release_waits_for_nothing_even_while_a_stop_is_unconfirmed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(confirmations, "MAX_WAIT_SECONDS", 1)
    monkeypatch.delenv(confirmations.NO_WAIT_VARIABLE)
    people.org.change()
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    people.run("dan", APPROVE)
    last = people.run("alice", APPROVE).text
    assert "its bundle is ready" in last
    assert "onfirmed" not in last
    assert "wait" not in people.link.calls


@pytest.mark.policy(log=witnessed_log("carol"), release_keys=listing())
def test_list_names_the_stop_that_is_unconfirmed_rather_than_the_newest(people: CliOrg) -> None:
    people.org.change()
    people.org.submit_request()
    assert f"{CONFIRMED} carol has your veto." in people.run("carol", VETO).text
    assert "the signing host for widget has not received the new policy." in people.run("carol", "list").text


def test_a_blocked_witness_is_named_with_the_reason(people: CliOrg) -> None:
    people.org.submit_request()
    people.org.block("bob", "alice dan")
    assert "! bob's key is blocked, so it confirms nothing" in people.run("carol", VETO).text
    assert "widget 1.0. bob's key is blocked, so it confirms nothing." in people.run("carol", "list").text


def test_a_veto_in_a_finished_log_is_never_shown_as_confirmed(people: CliOrg) -> None:
    veto = f"{VETO} --request {people.org.submit_request().digest}"
    people.run("carol", veto)
    people.link.start_new_log()
    people.org.cosign_checkpoint("alice bob carol")
    assert (
        "Not confirmed: your veto of widget 1.0 is in a finished log."
        in people.run("carol", "show widget@1.0").text
    )
    assert people.run("carol", "show widget@1.0 --json").json["confirmed"] is False


@pytest.mark.parametrize("is_during_prompt", [False, True])
def test_a_rejection_after_the_last_approval_is_too_late_and_suggests_a_hold(
    people: CliOrg, is_during_prompt: bool
) -> None:
    request = people.org.submit_request()

    def approve_and_confirm() -> str:
        people.org.approve(request, "alice dan")
        return "yes"

    typed = [approve_and_confirm] if is_during_prompt else []
    if not is_during_prompt:
        approve_and_confirm()
    result = people.run("carol", VETO.removesuffix(" --yes"), *typed, exit_code=3)
    assert "Too late: widget 1.0 is already approved." in result.text
    assert result.err.splitlines()[-1].endswith("quorumseal hold widget@1.0 --reason TEXT")


@pytest.mark.policy(log=SERVER)
@pytest.mark.parametrize("is_too_late", [False, True])
def test_submit_reports_the_result_of_an_air_gapped_veto(people: CliOrg, is_too_late: bool) -> None:
    request = people.org.submit_request()
    people.run("alice", "fetch --log log.transfer")
    assert "onfirmed" not in people.run("carol", f"{VETO} --from log.transfer --out veto.transfer").text
    if is_too_late:
        people.org.approve(request, "alice dan")
        text = people.run("alice", "submit veto.transfer", exit_code=3).text
        assert "Too late: widget 1.0 is already approved." in text
        assert "Do NOT rely on a rejection that failed." in text
        assert text.endswith("quorumseal hold widget@1.0 --reason TEXT")
        return
    text = people.run("alice", "submit veto.transfer", exit_code=5).text
    assert "ci has not received carol's veto of widget 1.0." in text
    people.agent_factory.synced("ci")
    text = people.run("alice", "submit veto.transfer").text
    assert f"{CONFIRMED} ci has carol's veto of widget 1.0." in text


@pytest.mark.policy(log=SERVER)
def test_repeating_the_last_approval_of_a_revocation_reports_who_is_missing(people: CliOrg) -> None:
    people.org.release(witness="ci")
    request = people.org.submit_request(action="revoke")
    people.run("alice", f"revoke widget@1.0 --reason Bad. --yes --request {request.digest}")
    people.org.change()
    revoke = "revoke widget@1.0 --reason Bad. --yes"
    people.run("carol", revoke)
    text = people.run("alice", revoke, exit_code=5).text
    assert "ci has not received the revocation of widget 1.0." in text


def test_a_machine_that_the_policy_adds_is_named_but_is_not_an_error(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    result = submit_policy(people, monkeypatch, **with_targets(PYPI), release_keys=listing())
    assert "○ Not confirmed yet: alice, carol, pub, and the signing host for widget have not" in result.text
    assert result.exit == 0
    assert "! " not in result.text
    assert submit_policy(people, monkeypatch).exit == 5


@pytest.mark.policy(**with_targets(PYPI), release_keys=listing())
def test_a_removed_publisher_or_signing_host_must_be_shut_down(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    result = submit_policy(people, monkeypatch, signers=POLICY.signers, notes=POLICY.notes, release_keys=())
    for name in "pub", "The former signing host for widget":
        assert (
            f"! {name} cannot confirm its own removal. Shut it down, and revoke its credentials."
            in result.text
        )
    assert result.exit == 0


def with_new_agents(*names: str) -> dict[str, Any]:
    """Return the fields of a policy in which ci and rita hold shares, and these signers have new agents."""
    agents = tuple(
        replace(agent, key=key(f"{agent.name}/2/witness")) if agent.name in names else agent
        for agent in SETTINGS.agents
    )
    return with_threshold_keys(replace(SETTINGS, agents=agents), widget="ci rita")


@pytest.mark.policy.with_args(**with_new_agents())
def test_the_former_agent_of_a_holder_cannot_confirm_its_own_removal(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "own removal" not in submit_policy(people, monkeypatch, **with_new_agents("dan")).text
    text = submit_policy(people, monkeypatch, **with_new_agents("dan", "ci")).text
    assert "! The former agent of ci cannot confirm its own removal. Erase its key share." in text
    assert text.count("own removal") == 1


@pytest.mark.policy.with_args(**with_new_agents())
def test_a_removed_threshold_key_cannot_confirm_its_own_removal(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = submit_policy(people, monkeypatch, notes=POLICY.notes, release_keys=()).text
    assert "! The former threshold key for widget cannot confirm its own removal." in text


@pytest.mark.policy(**with_new_agents(), log=witnessed_log("bob"))
def test_all_holders_confirm_a_policy_for_their_key_without_a_receipt(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = submit_policy(people, monkeypatch).text
    assert "would be enough" not in text
    assert "signing host" not in text
    people.run("ci", "list")
    people.run("bob", WAIT, exit_code=5)
    people.run("rita", "list")
    assert people.run("bob", WAIT).text == f"{CONFIRMED} bob, ci, and rita have {EVERY_STOP}."


@pytest.mark.policy(log=witnessed_log(threshold=2))
@pytest.mark.parametrize(
    ("witnesses", "is_weak_for_old_users"), [("bob carol dan", False), ("bob dan rita", True)]
)
def test_replacing_enough_witnesses_warns_of_old_trust_files_and_lost_stops(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, witnesses: str, is_weak_for_old_users: bool
) -> None:
    result = submit_policy(people, monkeypatch, log=witnessed_log(witnesses, 2))
    old_users = (
        "! Users with an older trust file still accept alice and carol as witnesses. Have them update it."
    )
    code = format_log_verification_code(people.org.state)
    lost = f"! Earlier stops may be lost. Have every member compare this verification code: {code}"
    assert (old_users in result.text) == is_weak_for_old_users
    assert (lost in result.text) == is_weak_for_old_users
    assert result.text.count("! ") == (3 if is_weak_for_old_users else 1)
    removed = "alice and carol" if is_weak_for_old_users else "alice"
    assert f'! Have {removed} run "quorumseal policy show", and check that "Witnesses" no' in result.text
    assert result.exit == 0
    # Otherwise, "Ask them to run" would seem to refer to the users.
    assert re.search("Tell them directly[^!]*Ask them to run", result.text)


def test_a_witness_that_leaves_the_team_is_not_asked_to_check_its_policy(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.change(log=witnessed_log("alice bob carol dan"))
    agents = tuple(agent for agent in SETTINGS.agents if agent.name != "dan")
    signers = tuple(listed for listed in POLICY.signers if listed.name != "dan")
    notes = replace(SETTINGS, agents=agents).to_json()
    text = submit_policy(people, monkeypatch, signers=signers, notes=notes, log=witnessed_log()).text
    assert "Users with an older trust file still accept dan as a witness." in text
    assert "policy show" not in text


@pytest.mark.policy(log=SERVER, **with_targets(PYPI, veto_window=timedelta(0)))
def test_one_policy_replaces_a_destroyed_witness_and_a_break_glass_release_completes(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = submit_policy(people, monkeypatch, log=witnessed_log("bob")).text
    assert "Users with an older trust file still accept ci as a witness." in text
    people.org.approve(people.org.submit_request(action="break-glass"))
    people.run("bob", "wait widget@1.0 --timeout 0", exit_code=6)
    people.run("pub", "agent run --once")
    people.run("bob", WAIT)


@pytest.mark.policy(log=SERVER, **with_targets(PYPI))
def test_a_new_organization_has_nothing_to_confirm_although_its_publisher_never_ran(people: CliOrg) -> None:
    assert people.run("alice", WAIT).text.startswith("✓ There is nothing to confirm, because the log has no")
    assert "onfirm" not in people.run("alice", "list").text


@pytest.mark.parametrize("arguments", ["", "widget@1.0 --confirmed"])
def test_wait_needs_either_a_release_or_confirmed(people: CliOrg, arguments: str) -> None:
    assert people.run("alice", f"wait {arguments}", exit_code=2).code == "usage.arguments"


def test_an_honest_second_request_shows_the_veto_and_completes(people: CliOrg) -> None:
    people.org.submit_request()
    people.run("carol", VETO)
    people.build(b"fixed")
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    assert "carol vetoed this version" in people.paste("dan", people.refused("dan", APPROVE)).text
    people.org.change()
    people.run("rita", "request widget@1.0 --yes")
    people.paste("dan", people.refused("dan", APPROVE))
    assert "its bundle is ready" in people.paste("alice", people.refused("alice", APPROVE)).text


@pytest.mark.parametrize(("who", "command"), [("carol", "cancel widget@1.0 --yes"), ("alice", VETO)])
def test_the_prompt_says_if_other_requests_stay_open(people: CliOrg, who: str, command: str) -> None:
    own = people.org.submit_request("carol")
    other = people.org.submit_request()
    text = people.run(who, f"{command} --request {own.digest}").text
    assert "This does not end the request for widget 1.0 by rita." in text
    assert other.digest in people.org.state.open_ceremonies
