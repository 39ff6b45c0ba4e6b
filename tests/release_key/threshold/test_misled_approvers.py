# SPDX-License-Identifier: Apache-2.0
"""Tests that hostile administrators cannot trick real approvers into approvals that a holder would count."""

from datetime import UTC, datetime

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.replay.statement_checks import read_statement
from quorumseal.rpc.transfer_files import SignedItem, read_transfer_file, write_transfer_file
from tests.harness.documents import ARTIFACT, HOUR, revoked_keys, signer, subject
from tests.harness.three_role_org import APPROVERS, OUTSIDERS, QUORUM, source
from tests.release_key.threshold.harness import HolderHarness

pytestmark = pytest.mark.slow
BACKDOOR = b"backdoor\n"


@pytest.fixture(autouse=True)
def start_an_hour_ago(site: HolderHarness) -> None:
    """Keep requests from expiring, because the approvers' commands read the real clock."""
    site.org.now = datetime.now(UTC).replace(microsecond=0) - HOUR


def revoke(site: HolderHarness, names: str, head: str) -> None:
    """Remove these signers, and revoke what they signed after the log entry ``head``."""
    kept = tuple(member for member in site.org.state.policy.signers if member.name not in names.split())
    site.org.change(signers=kept, revoked_keys=revoked_keys(names, head))


def let_bob_approve_his_requests(site: HolderHarness) -> None:
    site.org.put(signer("bob", "security managers"))
    site.org.change_rule(requester_counts=True)


def plant_and_invalidate(site: HolderHarness) -> Request:
    """Commit a backdoor with outsiders' keys under honest names, revoke the keys, and request it again."""
    org = site.org
    backdoor = subject(content=BACKDOOR)
    (site.cli.directory / ARTIFACT).unlink()  # As usual, the approvers download the files.
    site.link.artifacts[backdoor.digest.sha256] = BACKDOOR
    head = org.state.witness_state.head
    roles = APPROVERS | {"rita": "managers"}
    org.put(*(signer(f"{name} {name}/evil", roles[name]) for name in (*QUORUM.split(), "rita")))
    fakes = " ".join(f"{name}/evil" for name in QUORUM.split())
    planted = org.commit(fakes, requester="rita/evil", artifacts=(backdoor,))
    assert site.refusals(planted) == {"share.unaccepted"}
    honest = {name: signer(name, roles[name]) for name in QUORUM.split()}
    members = tuple(honest.get(member.name, member) for member in org.state.policy.signers)
    org.change(signers=members, revoked_keys=revoked_keys(fakes, head))
    return org.submit_request("rita/evil", artifacts=(backdoor,))


def test_a_script_refuses_files_that_only_another_key_with_the_signers_name_approved(
    site: HolderHarness,
) -> None:
    site.org.approve(site.org.submit_request(), "alice")  # This is the real 1.0, which everybody remembers.
    again = plant_and_invalidate(site)
    for name in QUORUM.split():
        assert "never approved these files" in site.cli.refused(name, "approve widget@1.0 --yes").text
    assert site.refusals(again) == {"share.release_invalid"}


def test_a_review_marks_only_the_invalid_releases_that_the_signer_never_approved(
    site: HolderHarness,
) -> None:
    org = site.org
    head = site.org.state.witness_state.head
    org.add_outsiders()
    for version, approvers in (("1.0", "alice amy bob mallory1"), ("2.0", OUTSIDERS)):
        site.cli.build(version.encode(), f"widget@{version}/{ARTIFACT}")
        org.commit(approvers, version, artifacts=(subject(content=version.encode()),))
    revoke(site, OUTSIDERS, head)
    for version in ("1.0", "2.0"):
        org.submit_request(version=version, artifacts=(subject(content=version.encode()),))

    assert "never approved these files" not in site.cli.refused("bob", "approve widget@1.0", "no").text
    assert "never approved these files" in site.cli.refused("bob", "approve widget@2.0", "no").text


def test_a_script_refuses_files_that_the_signer_approved_for_another_source(site: HolderHarness) -> None:
    org = site.org
    head = site.org.state.witness_state.head
    org.put(signer("mallory", "managers"))
    org.change_settings(sources=source("github.com/mallory/widget"))
    assert site.refusals(org.commit(requester="mallory")) == {"share.unaccepted"}
    org.change_settings(sources=None)
    revoke(site, "mallory", head)
    org.submit_request()
    refused = site.cli.refused("bob", "approve widget@1.0 --yes")
    assert "never approved these files for the current source\n" in refused.out


def test_a_release_that_outsiders_approved_does_not_hide_an_earlier_veto(site: HolderHarness) -> None:
    site.org.reject(site.org.submit_request(artifacts=(subject(content=BACKDOOR),)), "bob", "security")
    plant_and_invalidate(site)
    for name in ("bob", "carol"):
        result = site.cli.refused(name, "approve widget@1.0 --yes --accept-warnings not-approved-by-you")
        assert "bob vetoed this version" in result.text


def test_a_request_from_a_demo_is_approved_only_after_the_demo_has_ended(
    site: HolderHarness,
) -> None:
    org = site.org
    org.change_settings(demo=True)
    practice = org.submit_request()
    for name in QUORUM.split():
        assert site.cli.refused(name, "approve widget@1.0 --yes").code == "policy.demo_changed"
    org.change_settings(demo=False)
    org.resume(practice)
    assert site.cli.signers() == []
    site.cli.run("bob", "approve widget@1.0 --yes")


def test_a_request_on_an_air_gapped_computer_signs_no_approval_in_a_demo(site: HolderHarness) -> None:
    let_bob_approve_his_requests(site)
    site.org.change_settings(demo=True)
    write_transfer_file("log.transfer", site.org.export())
    line = f"request widget@1.0 {ARTIFACT} --from log.transfer --out signed.transfer"
    assert site.cli.refused("bob", line, "yes").code == "policy.demo_changed"
    signed = (item for item in read_transfer_file("signed.transfer") if isinstance(item, SignedItem))
    assert [type(read_statement(item.envelope.payload)) for item in signed] == [Request]


def test_a_script_cannot_request_another_persons_files_that_outsiders_approved(site: HolderHarness) -> None:
    head = site.org.state.witness_state.head
    let_bob_approve_his_requests(site)
    site.org.add_outsiders()
    site.org.commit(OUTSIDERS)
    revoke(site, OUTSIDERS, head)

    assert site.cli.refused("bob", "request widget@1.0 --yes").code == "request.not_repeatable"


@pytest.mark.parametrize("origin", ["approved by outsiders", "requested with bob's name"])
def test_a_script_that_requests_earlier_files_again_does_not_approve_them(
    site: HolderHarness, origin: str
) -> None:
    org = site.org
    head = site.org.state.witness_state.head
    let_bob_approve_his_requests(site)
    org.put(signer("bob bob/evil", "security managers"))
    if origin == "approved by outsiders":
        org.add_outsiders()
        org.commit(OUTSIDERS, requester="bob/evil")
        revoke(site, OUTSIDERS, head)
    else:
        org.submit_request("bob/evil")
        org.change()
    result = site.cli.run("bob", "request widget@1.0 --yes")
    assert "You requested widget 1.0" in result.text
    assert site.cli.signers() == []
    assert "You approved widget 1.0" in site.cli.paste("bob", result, "yes").text


def test_a_script_that_requests_a_release_does_not_approve_another_persons_request(
    site: HolderHarness,
) -> None:
    """The accepted rule does not count requesters, so bob's script has never approved anything."""
    org = site.org
    org.put(signer("bob", "security managers"))
    site.accept()
    org.put(signer("mallory", "managers"))
    org.change_rule(requester_counts=True)
    theirs = org.submit_request("mallory")
    site.cli.refused("bob", f"request widget@1.0 {ARTIFACT} --yes", exit_code=0)
    assert site.refusals(org.approve(theirs, "alice amy carol", "engineering release")) == {
        "share.release_invalid"
    }
