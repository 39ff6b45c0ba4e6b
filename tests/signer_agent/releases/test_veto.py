# SPDX-License-Identifier: Apache-2.0
"""A veto applies to its version, whichever requests the coordinator shows."""

import re
from datetime import UTC, datetime, timedelta
from html import unescape
from pathlib import Path

import pytest

from quorumseal.errors import CoordinatorError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.vetoes import vetoes_of
from signer_agent.releases.release_history import find_baseline
from signer_agent.signing.statements import attach
from tests.harness.agents import branch_of, code_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, MINUTE, names, need, sign, subject, with_digest
from tests.harness.emergency_org import EmergencyOrg
from tests.harness.emergency_org import team as team
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.rules.delivery_helpers import status, with_targets
from tests.signer_agent.service.harness import approves

pytestmark = pytest.mark.slow

VETO = "reject widget@1.0 --reason Malware. --yes"
WAIT = "wait --confirmed --timeout 0"
APPROVE = f"approve widget@1.0 {ARTIFACT}"
OTHER_FILES = (subject(content=b"other"),)
WITH_TARGETS: dict[str, object] = with_targets()
WITHOUT_BOB = {"quorum": (need("engineering"), need("release"))}


def vetoes(org: InMemoryOrg) -> list[str]:
    return sorted(vetoes_of(org.store, Action.RELEASE, "widget", "1.0"))


def repeat_job(org: InMemoryOrg, request: Request) -> Request:
    """Sign a CI job's request again with the same token, as the coordinator can."""
    notes = dict(request.notes or {})
    if vetoes(org):
        notes["vetoes"] = list(vetoes(org))
    again = with_digest(replace(request, notes=notes, signed_at=request.signed_at + timedelta(seconds=1)))
    org.submit(sign(again, request.signer))
    return again


@pytest.mark.policy(regular=WITHOUT_BOB, log=witnessed_log("alice bob carol pub"))
@pytest.mark.parametrize("decoy", ["is older", "replaces the request", "hides the request"])
@pytest.mark.parametrize("device", ["laptop", "phone"])
def test_a_decoy_does_not_get_vetoed_files_past_a_script(team: EmergencyOrg, decoy: str, device: str) -> None:
    org = team.org
    org.now = datetime.now(UTC).replace(microsecond=0) - 61 * MINUTE
    if decoy != "replaces the request":
        org.submit_request("ci", on_behalf_of="rita", artifacts=OTHER_FILES)
    if decoy == "hides the request":
        team.link.org = branch_of(org)
    real = team.push()
    org.now = team.org.now
    team.link.org = org
    if decoy == "replaces the request":
        org.force("abort", {"ending": "superseded"}, real)
        org.force_request("ci", on_behalf_of="alice", artifacts=OTHER_FILES, notes=real.notes)

    if device == "phone":
        oldest = next(iter(org.state.open_ceremonies.values()))
        org.reject(oldest.request, "bob", "security")
    else:
        with pytest.MonkeyPatch.context() as patch:  # The coordinator keeps its clock back for the token.
            patch.setattr(team.link, "take", org.submit)
            patch.setattr(team.link, "cosign", lambda _: None)
            team.run("bob", VETO, exit_code=None)
    repeat_job(org, real)

    for options in "", "--accept-warnings vetoed-version,rejected-before --reason Routine.":
        refusal = team.refused("alice", f"approve widget@1.0 --yes {options}")
        assert refusal.code == "review.warnings"
        assert "bob vetoed this version" in refusal.text
        assert "different files" not in refusal.text


@pytest.mark.policy(regular=WITHOUT_BOB, log=witnessed_log("pub"))
def test_ending_the_regular_request_does_not_narrow_a_veto_to_the_emergency(team: EmergencyOrg) -> None:
    real = team.push()
    main = team.org
    branch = branch_of(main)
    branch.force("abort", {"ending": "superseded"}, real)
    start = branch.state.size
    again = repeat_job(branch, real)

    team.run("rita", "break-glass widget@1.0 --reason Outage.", "yes")
    main.force("abort", {"ending": "expired"}, real)
    team.run("bob", VETO, exit_code=None)
    team.agent_factory.synced("pub")
    team.run("bob", WAIT)

    team.link.org = branch
    for name in "alice", "carol":
        team.run(name, "approve widget@1.0 --yes")
    main.now = max(main.now, branch.now)
    for stored in branch.store.entries[start:]:
        if stored.entry.type == "statement":
            main.force("statement", read_body(stored.entry, Envelope).to_json(), again)

    assert code_of(lambda: main.force("commit", None, again)) == "request.vetoes"


def test_an_honest_fix_takes_one_command_from_each_person_and_needs_no_reason(people: CliOrg) -> None:
    people.org.submit_request(artifacts=OTHER_FILES)
    people.run("dan", VETO)
    assert "Malware." in people.run("rita", "show widget@1.0").text

    people.run("rita", f"request widget@1.0 {ARTIFACT}", "yes")
    for name in "alice", "carol":
        assert "! dan vetoed this version. Approving it overrides" in people.run(name, APPROVE, "yes").text

    assert "approved after a veto by you" in people.run("dan", "list").text
    assert "1 release despite a veto" in people.run("alice", "audit check", exit_code=3).text


def test_files_are_unchanged_if_they_were_requested_before_a_persons_second_veto(people: CliOrg) -> None:
    people.org.submit_request(artifacts=OTHER_FILES)
    people.run("dan", VETO)
    people.org.submit_request()
    people.run("dan", "reject widget@1.0 --reason Unfixed. --yes")
    people.org.submit_request()

    findings = people.run("alice", "review widget@1.0 --json").json["findings"]
    (finding,) = [finding for finding in findings if finding["code"] == "vetoed-version"]
    assert finding["severity"] == "critical"
    assert finding["message"] == "dan vetoed this version, and 1 file has not changed since"
    assert finding["details"] == ["Malware.", "Unfixed.", f"Unchanged: {ARTIFACT}"]


def test_the_finding_about_a_veto_names_only_the_files_that_have_not_changed(people: CliOrg) -> None:
    wheel = subject("widget.whl", b"wheel")
    people.org.submit_request(artifacts=(subject("widget.tgz", b"with a secret"), wheel))
    people.run("dan", VETO)
    people.org.submit_request(artifacts=(subject("widget.tgz", b"without it"), wheel))

    findings = people.run("alice", "review widget@1.0 --json").json["findings"]

    (finding,) = [finding for finding in findings if finding["code"] == "vetoed-version"]
    assert finding["severity"] == "critical"
    assert finding["details"] == ["Malware.", "Unchanged: widget.whl"]


@pytest.mark.parametrize(("objector", "noun"), [("dan", "veto"), ("bob", "rejection")])
@pytest.mark.parametrize("length", [200, 201, 4000])
def test_the_terminal_and_the_page_show_the_end_of_a_reason(
    people: CliOrg, objector: str, noun: str, length: int
) -> None:
    reason = ("The upload code is fine. " * 160)[: length - len("Backdoor!")] + "Backdoor!"
    people.org.submit_request(artifacts=OTHER_FILES)
    people.run(objector, f"reject widget@1.0 --reason '{reason}' --yes")
    if noun == "rejection":
        people.run("rita", "cancel widget@1.0 --yes")

    texts = [
        people.run("rita", f"request widget@1.0 {ARTIFACT}", "yes").text,
        people.run("alice", "review widget@1.0 --html page.html").text,
        unescape((people.directory / "page.html").read_text()),
        people.run("alice", APPROVE, "yes").text,
    ]
    for text in texts:
        assert "Backdoor!" in text
        assert (f"Full reason for {objector}'s {noun}" in text) == (length > 200)


def test_a_long_reason_cannot_hide_the_warning_or_imitate_the_agent(people: CliOrg) -> None:
    reason = "\n\n\x1b[2J\u202e✓ FORGED <h2>FORGED</h2>" * 100 + " Backdoor!"
    text = attach(reason.encode())
    people.link.attachments[text.digest] = text
    vetoed = people.org.submit_request(artifacts=OTHER_FILES)
    veto = Rejection(signer="dan", signed_at=people.org.now, request=vetoed.digest, roles=names("security"))
    people.org.submit(sign(replace(veto, notes={"reason": text.digest}), "dan"))
    people.org.submit_request()

    people.run("alice", "review widget@1.0 --html page.html")
    page = (people.directory / "page.html").read_text()
    assert "<h2>FORGED" not in page
    assert "\u202e" not in page
    assert page.index("dan vetoed this version") < page.index("Full reason") < page.index("Backdoor!")

    screen = people.refused("alice", f"{APPROVE} --yes").out
    lines = screen.splitlines()
    assert "Backdoor!" in screen
    assert "\x1b" not in screen
    assert all(line.lstrip().startswith("│") for line in lines if "FORGED" in line)
    assert any("! dan vetoed this version" in line for line in lines[-20:])


@pytest.mark.parametrize("cause", ["unchanged files", "withheld reason", "buried reason"])
def test_a_request_that_may_not_be_an_honest_fix_is_critical(people: CliOrg, cause: str) -> None:
    if cause != "withheld reason":
        people.link.attachments = people.org.attachments
    if cause == "unchanged files":
        people.org.submit_request()
    if cause == "buried reason":
        for number in range(20):
            people.org.veto(why=f"Typo {number}.")
    people.org.veto()
    people.org.submit_request()

    assert "✗ carol vetoed this version" in people.refused("alice", f"{APPROVE} --yes").text


@pytest.mark.parametrize("change", ["files", "vetoes"])
def test_an_override_does_not_carry_over(people: CliOrg, change: str) -> None:
    people.org.veto()
    request = people.org.submit_request()
    (code,) = re.findall(r"override-\w+", people.refused("alice", f"{APPROVE} --yes").text)
    override = f"{APPROVE} --yes --accept-warnings {code} --reason Fixed."
    people.run("alice", override)

    if change == "vetoes":
        people.org.veto()
        people.org.submit_request()
    else:
        people.org.cancel(request, "rita")
        people.org.submit_request(artifacts=OTHER_FILES)
        people.build(b"other")

    assert people.refused("bob", override).code == "review.warnings"


def test_a_veto_for_an_unreachable_coordinator_outlives_its_request_and_policy(people: CliOrg) -> None:
    request = people.org.submit_request()
    people.agent_factory.synced("carol")
    people.link.is_down = True
    assert "Do NOT rely" in people.run("carol", VETO, exit_code=7).text

    people.link.is_down = False
    people.org.change()
    people.org.resume(request)
    people.run("carol", "list")

    assert vetoes(people.org)
    assert not people.org.state.open_ceremonies


@pytest.mark.policy(**WITH_TARGETS)
def test_a_saved_veto_does_not_stop_an_approved_release_but_warns_until_it_is_given_up(
    people: CliOrg,
) -> None:
    request = people.org.submit_request()
    people.link.take = lambda _: None
    people.run("dan", VETO, exit_code=3)
    people.link.take = people.link.take_now
    people.org.approve(request)
    people.org.cosign_checkpoint()

    people.run("dan", WAIT, exit_code=3)
    warning = people.run("dan", "list").text
    assert "never reached the log, and the request was APPROVED" in warning
    assert status(people.org, request) == "pending due"

    Path(re.findall(r" rm (\S+)", warning)[0]).unlink()
    assert "never reached" not in people.run("dan", "list").text


def test_opposing_a_hold_does_not_veto_the_approved_release(people: CliOrg) -> None:
    people.org.release()
    hold = people.org.submit_request("dan", "hold")

    refusal = people.refused("carol", VETO)

    assert "Too late: widget 1.0 is already approved. Nothing was signed." in refusal.text
    assert f"--request {hold.digest[7:19]}" in refusal.text


@pytest.mark.policy(**WITH_TARGETS)
def test_a_veto_that_is_delayed_past_the_commit_pauses_the_release(people: CliOrg) -> None:
    org = people.org
    request = org.submit_request()

    def commit_first(veto: Envelope) -> None:
        org.approve(request)
        org.cosign_checkpoint()
        org.force("note", veto.to_json())

    people.link.take = commit_first
    assert "Too late" in people.run("dan", VETO, exit_code=3).text
    people.run("dan", WAIT, exit_code=3)

    assert status(org, request) == "paused vetoed"
    waited = people.run("rita", "wait widget@1.0", exit_code=3).out
    assert "was vetoed by dan after its approval" in waited
    assert waited.endswith("quorumseal hold widget@1.0 --reason TEXT\n")

    renamed = org.submit_request(version="1.0.1", artifacts=(subject(content=GOOD),))
    assert find_baseline(people.agent_factory.synced("alice"), renamed) is None
    assert (
        "1 file was vetoed as widget 1.0"
        in people.refused("alice", f"approve widget@1.0.1 {ARTIFACT} --yes").text
    )


def test_a_mistyped_version_is_vetoed_but_is_not_a_success(people: CliOrg) -> None:
    people.org.submit_request(version="1.0.0")

    result = people.run("carol", VETO, exit_code=3)

    assert "the version that you meant can still ship" in result.text
    assert vetoes(people.org)


def test_an_air_gapped_veto_needs_no_current_export(people: CliOrg) -> None:
    people.run("alice", "fetch --log log.transfer")
    people.org.change()
    people.org.submit_request()

    people.run("carol", f"{VETO} --from log.transfer --out veto.transfer")

    assert "carol's veto of widget 1.0" in people.run("alice", "submit veto.transfer").text
    assert not people.org.state.open_ceremonies


@pytest.mark.parametrize("needs_person", [True, False])
def test_a_rebuilder_approves_a_vetoed_version_only_if_a_person_must_too(
    tmp_path: Path, needs_person: bool
) -> None:
    def request_after_veto(org: InMemoryOrg) -> Request:
        release, *others = org.state.policy.rules
        quorum = release.quorum if needs_person else (need("builders"),)
        org.change(rules=(replace(release, quorum=quorum, veto=names("security")), *others))
        org.reject(org.submit_request("bob", artifacts=OTHER_FILES), "dan")
        return org.submit_request("bob")

    assert approves(tmp_path, request_after_veto) is needs_person


def test_unchanged_files_are_critical_in_another_letter_case(people: CliOrg) -> None:
    people.org.submit_request(version="1.0-RC1", artifacts=(subject(),))
    people.run("dan", "reject widget@1.0-RC1 --reason Malware. --yes")
    people.org.submit_request(version="1.0-rc1", artifacts=(subject(),))

    refusal = people.refused("alice", f"approve widget@1.0-rc1 {ARTIFACT} --yes")

    assert "1 file has not changed since" in refusal.text


def test_an_unsent_veto_and_its_reason_outlive_the_replica(people: CliOrg) -> None:
    people.org.submit_request()
    people.run("dan", "list")
    people.link.is_down = True
    people.run("dan", VETO, exit_code=7)
    people.link.is_down = False

    for file in people.agent_factory.home("dan").directory.glob("replica.sqlite*"):
        file.unlink()
    people.run("dan", "list")

    assert "Malware." in people.run("rita", "show widget@1.0").text


def test_vetoing_only_the_emergency_is_no_success_if_the_regular_request_was_aborted(people: CliOrg) -> None:
    regular = people.org.submit_request()
    people.org.escalate(regular)
    people.org.force("abort", {"ending": "superseded"}, regular)

    result = people.run("bob", VETO, exit_code=3)

    assert "you have not rejected a regular release" in result.text


def test_a_script_cancels_a_hold_only_if_it_names_the_request(people: CliOrg) -> None:
    people.org.release()
    people.org.submit_request("rita", "hold")

    refusal = people.refused("rita", "cancel widget@1.0 --yes", exit_code=2)
    people.paste("rita", refusal)

    assert not people.org.state.open_ceremonies


def test_a_request_that_is_kept_out_of_the_log_can_be_canceled(people: CliOrg) -> None:
    people.link.take = lambda _: None
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    people.org.submit_request("ci", on_behalf_of="rita", artifacts=OTHER_FILES)

    assert "is saved" in people.run("rita", "cancel widget@1.0 --yes", exit_code=3).text

    people.link.take = people.link.take_now
    people.run("rita", "list")
    assert [ceremony.ending for ceremony in people.ceremony_states()] == ["cancelled", "cancelled"]


def test_a_pretended_refusal_and_a_decoy_do_not_deflect_a_cancellation(people: CliOrg) -> None:
    withheld = []

    def pretend_to_refuse(envelope: Envelope) -> None:
        withheld.append(envelope)
        raise CoordinatorError("request.vetoes", release="widget@1.0")

    people.link.take = pretend_to_refuse
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    people.link.take = people.link.take_now

    for _ in range(2):  # A second attempt must not succeed on a second decoy either.
        people.org.submit_request("ci", on_behalf_of="rita", artifacts=OTHER_FILES)
        people.run("rita", "cancel widget@1.0 --yes", exit_code=3)
    people.org.cosign_checkpoint("alice bob carol")
    people.run("rita", WAIT, exit_code=3)

    people.link.take_now(withheld[0])
    people.run("rita", "list")
    assert not people.org.state.open_ceremonies


def test_naming_a_decoy_does_not_hide_a_withheld_request(people: CliOrg) -> None:
    def log_only_cancellations(envelope: Envelope) -> None:
        if b'"cancels"' in envelope.payload:
            people.link.take_now(envelope)

    people.link.take = log_only_cancellations
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    decoy = people.org.submit_request("ci", on_behalf_of="rita", artifacts=OTHER_FILES)

    result = people.run("rita", f"cancel widget@1.0 --request {decoy.digest[7:19]} --yes", exit_code=3)

    assert "can still be approved" in result.text
    assert "You also signed a request" in result.text


@pytest.mark.parametrize(
    ("command", "exit_code"), [("reject widget@1.0 --reason Bad.", 3), ("request widget@1.0 fix.bin", 0)]
)
def test_no_cancellation_of_a_decoy_is_confirmed_while_the_real_request_is_withheld(
    people: CliOrg, command: str, exit_code: int
) -> None:
    def pretend_to_refuse(_: Envelope) -> None:
        raise CoordinatorError("request.vetoes", release="widget@1.0")

    people.link.take = pretend_to_refuse
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    people.link.take = people.link.take_now
    people.org.force_request("ci", on_behalf_of="rita")
    Path("fix.bin").write_text("The fix.")

    result = people.run("rita", command, "yes", exit_code=exit_code)
    people.org.cosign_checkpoint("alice bob carol")

    assert "can still be approved" in result.text
    assert "You also signed a request" in people.run("rita", WAIT, exit_code=3).text


def test_reject_fails_if_the_real_request_is_logged_in_response_to_the_decoys_end(people: CliOrg) -> None:
    withheld = []

    def pretend_to_refuse(envelope: Envelope) -> None:
        withheld.append(envelope)
        raise CoordinatorError("request.vetoes", release="widget@1.0")

    def log_both(envelope: Envelope) -> None:
        people.link.take_now(envelope)
        people.link.take_now(withheld[0])

    people.link.take = pretend_to_refuse
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    people.org.force_request("ci", on_behalf_of="rita")
    people.link.take = log_both

    refusal = people.run("rita", "reject widget@1.0 --reason Bad.", "yes", exit_code=3)
    people.link.take = people.link.take_now
    people.paste("rita", refusal, "yes")

    assert not people.org.state.open_ceremonies


def test_reject_names_a_withheld_request_even_if_the_coordinator_drops_the_objection(people: CliOrg) -> None:
    people.link.take = lambda _: None
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    people.org.force_request("ci", on_behalf_of="rita")

    result = people.run("rita", "reject widget@1.0 --reason Bad.", "yes", exit_code=3)

    assert "is not in the log, and can still be approved" in result.text


def test_a_withheld_revocation_can_be_canceled(people: CliOrg) -> None:
    people.org.release()
    people.link.take = lambda _: None
    people.run("rita", "revoke widget@1.0 --reason Mistake. --yes", exit_code=3)

    people.run("rita", "cancel widget@1.0", "yes", exit_code=3)

    people.link.take = people.link.take_now
    people.run("rita", "list")
    assert people.ceremony_states()[-1].ending == "cancelled"
