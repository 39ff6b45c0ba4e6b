# SPDX-License-Identifier: Apache-2.0
"""Tests that approvers are told where a release will be published, and that agents track confirmations."""

from datetime import UTC, datetime

import pytest

from quorumseal.errors import ExitCode, QuorumsealError
from quorumseal.frozen import replace
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.statements.notes import DeliveryOutcome, Receipt
from signer_agent.review.inspection import build_inspection_input
from signer_agent.review.local_artifacts import LocalArtifacts
from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, MINUTE, sign, subject
from tests.harness.in_memory_org import POLICY, ROOT
from tests.harness.publishers import PYPI, with_targets
from tests.rules.delivery_helpers import IMAGE_TARGET, image_of, report, status
from tests.signer_agent.inspection.archives import npm

PRODUCTION = replace(PYPI, name="production", location=None, manual=True, break_glass=True)
MONITORED = replace(PYPI, name="mirror", publisher=None)
PROMPT = (
    'Once approved, widget 1.0 will be published to production after "quorumseal publish" and '
    "widget-pypi (pypi:widget https://pypi.acme.example/simple)."
)
NPM_CAVEAT = "except for any package that the built-in npm target refuses"
FINDING = 'The publisher "pub" has not confirmed the rejection, hold, revocation, or policy of'
REQUEST = f"request widget@1.0 {ARTIFACT} --yes"
POLICY_CHANGES = with_targets(MONITORED, PRODUCTION, PYPI)
WITH_NPM = with_targets(
    replace(PYPI, name="npm", location="npm:widget", files=("widget.tgz",), break_glass=True)
)
WITH_IMAGE_TARGET: pytest.MarkDecorator = pytest.mark.policy(**with_targets(IMAGE_TARGET))

pytestmark = pytest.mark.policy(**POLICY_CHANGES)


@pytest.mark.slow
def test_the_prompt_names_the_targets_before_anything_is_signed(people: CliOrg) -> None:
    people.run("rita", REQUEST)
    assert PROMPT in people.run("alice", "review widget@1.0").text
    assert f"{PROMPT} Approve widget 1.0" in people.refused("alice", "approve widget@1.0", "no").text


@pytest.mark.slow
def test_a_requester_who_does_not_approve_sees_the_targets_before_signing(people: CliOrg) -> None:
    assert PROMPT in people.refused("rita", f"request widget@1.0 {ARTIFACT}", "no").text


@pytest.mark.slow
@pytest.mark.parametrize("command", ["review widget@1.0", "approve widget@1.0 --yes"])
def test_the_json_output_lists_the_targets(people: CliOrg, command: str) -> None:
    people.run("rita", REQUEST)
    targets = people.run("alice", f"{command} --json").json["targets"]
    assert [(target["name"], target["location"]) for target in targets] == [
        ("production", None),
        ("widget-pypi", "pypi:widget https://pypi.acme.example/simple"),
    ]


@pytest.mark.slow
def test_an_air_gapped_approver_sees_the_targets(people: CliOrg) -> None:
    people.run("rita", REQUEST)
    people.run("rita", "fetch --log log.transfer")
    people.link.is_down = True
    assert PROMPT in people.run("alice", "approve widget@1.0 --from log.transfer --out signed --yes").text


@pytest.mark.slow
@pytest.mark.policy(
    **POLICY_CHANGES, rules=tuple(replace(rule, requester_counts=True) for rule in POLICY.rules)
)
def test_a_requester_who_approves_sees_the_targets_that_would_get_the_release(people: CliOrg) -> None:
    assert PROMPT in people.run("alice", REQUEST).text
    people.run("carol", "approve widget@1.0 --yes")
    people.build(b"fix")
    emergency = people.run("bob", f"break-glass widget@1.1 {ARTIFACT} --reason Outage. --yes").text
    assert (
        'NOT be published to production until an approver runs "quorumseal publish widget@1.1"' in emergency
    )
    assert "will be published" not in people.run("bob", "hold widget@1.0 --reason Odd. --yes").text


@pytest.mark.slow
def test_the_review_of_a_repeated_request_names_the_new_targets(people: CliOrg) -> None:
    people.run("rita", REQUEST)
    people.run("alice", "approve widget@1.0 --yes")
    people.org.change(**with_targets(replace(PYPI, location="pypi:other")))
    people.run("rita", "request widget@1.0 --yes")

    assert "(pypi:other)" in people.run("alice", "approve", "yes").text


@pytest.mark.slow
def test_a_release_that_lacks_a_file_can_be_neither_requested_nor_approved(people: CliOrg) -> None:
    people.build(b"other", "other.zip")
    refused = people.refused("rita", "request widget@1.0 other.zip --yes")
    assert f"needs a file that matches {ARTIFACT}" in refused.text
    assert "remove its pattern from the target in the policy" in refused.text
    people.force(artifacts=(subject("other.zip", b"other"),))
    assert people.refused("alice", "approve widget@1.0 --yes").code == "request.target_files"


@pytest.mark.slow
@pytest.mark.policy(signers=POLICY_CHANGES["signers"], notes=with_targets(PYPI, deadline=45 * DAY)["notes"])
def test_a_request_timeout_is_never_later_than_30_days_after_the_request(people: CliOrg) -> None:
    assert people.refused("rita", f"{REQUEST} --deadline 31d").code_and_cause == "request.deadline delivery"
    people.run("rita", REQUEST)
    assert (
        people.refused("rita", "extend widget@1.0 --deadline 1d --yes").code_and_cause
        == "request.deadline delivery"
    )


@pytest.mark.slow
@pytest.mark.parametrize("hidden", ["revocation", "root of trust"])
def test_hiding_a_change_from_the_publisher_causes_a_critical_finding(people: CliOrg, hidden: str) -> None:
    org = people.org
    org.release()
    shown_to_publisher = branch_of(org)
    if hidden == "revocation":
        org.release(action="revoke")
    else:
        org.change(root=ROOT)
    shown_to_publisher.release(action="hold")
    people.link.org = shown_to_publisher
    people.run("pub", "agent run --once")
    notes = [stored.entry for stored in shown_to_publisher.store.find("confirmations")]
    assert len(notes) == 1
    people.link.org = org
    org.now = shown_to_publisher.now
    org.force("note", notes[0].body)

    listed = people.run("alice", "list")
    assert FINDING in listed.text
    assert "revoke its registry credentials and remove it as a witness" in listed.text
    assert FINDING in people.run("bob", "agent run --once").text
    assert FINDING in " ".join(people.run("carol", "doctor", exit_code=ExitCode.REFUSED).out.split())
    people.link.is_down = True
    assert FINDING in people.run("alice", "list").text


@pytest.mark.slow
def test_an_unconfirmed_change_is_a_finding_after_15_minutes_until_the_publisher_runs(people: CliOrg) -> None:
    people.org.now = datetime.now(UTC).replace(microsecond=0) - 16 * MINUTE
    people.org.change()
    assert FINDING in people.run("alice", "list").text
    assert FINDING not in people.run("pub", "agent run --once").text
    assert FINDING not in people.run("alice", "list").text
    people.org.change()
    assert FINDING not in people.run("alice", "list").text


@pytest.mark.slow
def test_a_refused_confirmation_is_a_warning_and_is_retried(people: CliOrg) -> None:
    def refuse(_: bytes) -> None:
        raise QuorumsealError("coordinator.unreachable")

    people.org.change()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(people.link, "cosign", refuse)
        assert "cosignature may not have reached" in people.run("pub", "agent run --once").text
    people.run("pub", "agent run --once")
    assert people.org.state.lagging_publishers == []


@pytest.mark.slow
def test_a_publisher_does_not_confirm_while_its_receipt_is_withheld(people: CliOrg) -> None:
    def withhold_receipts(envelope: Envelope) -> None:
        if Receipt.TYPE.encode() not in envelope.payload:
            people.link.take_now(envelope)

    request = people.org.release()
    publisher = people.agent_factory.synced("pub")
    people.org.release(action="revoke")
    outcome = DeliveryOutcome.NOT_WITHDRAWN
    receipt = Receipt(
        signer="pub", signed_at=people.org.now, request=request.digest, target=PYPI.name, outcome=outcome
    )
    publisher.outbox.add(sign(receipt, "pub"), ())
    people.link.take = withhold_receipts
    people.run("pub", "agent run --once")
    assert [pending.owner for pending in people.org.state.lagging_publishers] == ["pub"]
    people.link.take = people.link.take_now
    people.run("pub", "agent run --once")
    assert not people.org.state.lagging_publishers


@pytest.mark.slow
def test_a_coordinator_cannot_get_a_confirmation_by_refusing_a_receipt(people: CliOrg) -> None:
    def refuse_receipts(envelope: Envelope) -> None:
        if Receipt.TYPE.encode() in envelope.payload:
            raise QuorumsealError("format.unknown")
        people.link.take_now(envelope)

    request = people.org.release()
    publisher = people.agent_factory.synced("pub")
    people.org.release(action="revoke")
    outcome = DeliveryOutcome.NOT_WITHDRAWN
    receipt = Receipt(
        signer="pub", signed_at=people.org.now, request=request.digest, target=PYPI.name, outcome=outcome
    )
    publisher.outbox.add(sign(receipt, "pub"), ())
    people.link.take = refuse_receipts
    people.run("pub", "agent run --once")
    assert people.org.state.lagging_publishers
    people.link.take = people.link.take_now
    people.run("pub", "agent run --once")
    assert people.org.ceremony_state_of(request).declarations(Receipt)
    assert not people.org.state.lagging_publishers


WITH_URL = with_targets(replace(MONITORED, location="npm:widget https://npm.acme.example/evil"))


@pytest.mark.policy(notes=WITH_URL["notes"], signers=WITH_URL["signers"])
def test_inspectors_do_not_mistake_the_url_of_a_registry_for_the_package_name(people: CliOrg) -> None:
    request = people.org.submit_request()
    inputs = build_inspection_input(people.agent_factory.synced("alice"), request, LocalArtifacts(), {}, ".")
    assert inputs.locations == ("npm:widget",)


@pytest.mark.slow
@pytest.mark.inspected
@pytest.mark.policy(signers=WITH_NPM["signers"], notes=WITH_NPM["notes"])
def test_a_package_that_the_npm_target_refuses_is_never_promised_to_be_published(people: CliOrg) -> None:
    manifest = '{"name": "widget", "version": "1.0", "publishConfig": {"tag": "next"}}'
    people.build(npm({"package.json": manifest}), "widget.tgz")
    request = "request widget@1.0 widget.tgz"

    unsigned = people.refused("rita", request, "no").text
    assert "The built-in npm target refuses this package" in unsigned
    assert "publishConfig.tag" in unsigned

    people.run("rita", f"{request} --yes")
    reviewed = people.run("alice", "review widget@1.0").text
    assert NPM_CAVEAT in reviewed
    assert "will be published" not in unsigned + reviewed

    emergency = people.refused("alice", "break-glass widget@1.0 --reason Down.", "no").text
    assert "Publishes To npm (npm:widget)" in emergency
    assert NPM_CAVEAT in emergency


@pytest.mark.slow
@pytest.mark.inspected
@pytest.mark.policy(signers=WITH_NPM["signers"], notes=WITH_NPM["notes"])
def test_a_refused_decoy_does_not_suggest_that_nothing_is_published(people: CliOrg) -> None:
    for name in "widget", "docs":
        people.build(npm({"package.json": f'{{"name": "{name}", "version": "1.0"}}'}), f"{name}.tgz")
    people.run("rita", "request widget@1.0 widget.tgz docs.tgz --yes")

    reviewed = people.run("alice", "review widget@1.0").text
    assert f"widget 1.0 goes to npm (npm:widget), {NPM_CAVEAT}." in reviewed


@WITH_IMAGE_TARGET
def test_publish_repeats_a_delivered_image_unless_it_is_on_hold(people: CliOrg) -> None:
    org = people.org
    first, held = (org.release(version, artifacts=image_of(version)) for version in ("1.0", "1.1"))
    for request in first, held:
        report(org, request, "started delivered")
    org.release("1.1", "hold", artifacts=held.artifacts)

    people.run("bob", "publish widget@1.0 --yes")
    assert status(org, first) == "pending due"
    assert "because the release is on hold" in people.refused("bob", "publish widget@1.1 --yes").text
    assert status(org, held) == "delivered"


@WITH_IMAGE_TARGET
def test_someone_who_cannot_repeat_the_request_for_an_image_is_told_to_bring_one(people: CliOrg) -> None:
    people.org.reject(people.org.submit_request(artifacts=image_of("1.0")), "carol")
    assert people.refused("rita", "request widget@1.0").err.endswith("request widget@1.0 --image IMAGE\n")
