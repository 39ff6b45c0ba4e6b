# SPDX-License-Identifier: Apache-2.0
"""The coordinator has a CI job's key, but cannot use a decoy to keep a cancellation from the approvers."""

from datetime import UTC, datetime
from pathlib import Path

import pytest

from quorumseal.interop.oidc_token import JobRequestParams
from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import TOKEN_FILE, Evidence, RequestNotes
from signer_agent.signing.statements import attach
from tests.harness.documents import ARTIFACT, DAY, GOOD, MINUTE, names, need, sign, subject
from tests.harness.emergency_org import EmergencyOrg
from tests.harness.emergency_org import team as team
from tests.harness.in_memory_org import InMemoryOrg
from tests.signer_agent.service.harness import approves

pytestmark = pytest.mark.slow

WITHOUT_ALICE = {"quorum": (need("security"), need("release")), "veto": names("security")}


def run_job(team: EmergencyOrg, content: bytes) -> Request:
    """Return the request for a build of alice's tag, which has a genuine token but is not in the log yet."""
    org = team.org
    file = subject(content=content)
    team.link.artifacts[file.digest.sha256] = content

    params = JobRequestParams(
        organization="acme", product="widget", version="1.0", artifacts=(file,), evidence={}
    )
    token = attach(team.issuer.mint(params.audience, "1.0", org.now))
    org.attachments[token.digest] = token

    notes = RequestNotes(
        deadline=org.now + DAY, evidence=(Evidence(name=TOKEN_FILE, attachment=token.digest),)
    )
    return org.draft("ci", on_behalf_of="alice", artifacts=(file,), notes=notes.to_json())


@pytest.mark.policy(regular=WITHOUT_ALICE)
@pytest.mark.parametrize("options", ["--reason Leak.", ""])
@pytest.mark.parametrize("decoy", ["a second run", "invented while the job runs"])
def test_canceling_a_decoy_warns_the_approvers_of_the_real_request(
    team: EmergencyOrg, decoy: str, options: str
) -> None:
    (team.directory / ARTIFACT).unlink(missing_ok=True)
    team.org.now = datetime.now(UTC).replace(microsecond=0) - MINUTE
    cancel = f"cancel widget@1.0 {options}"
    if decoy == "a second run":
        real = run_job(team, b"password")
        team.org.submit(sign(run_job(team, b"password, built again"), "ci"))
        canceled = team.run("alice", cancel, "yes", exit_code=None)
    else:
        team.org.force_request("ci", on_behalf_of="alice", artifacts=(subject(content=b"decoy"),))
        canceled = team.run("alice", cancel, "yes", exit_code=None)
        real = run_job(team, b"password")
    assert "You canceled" in canceled.text
    team.org.submit(sign(real, "ci"))

    refusal = team.run("bob", "approve widget@1.0 --yes", exit_code=None)
    assert "You approved" not in refusal.text
    assert not team.org.ceremony_state_of(real).decisions
    assert refusal.code == "review.warnings"
    assert "! alice canceled an earlier request for this version" in refusal.text
    assert ("│ Leak." in refusal.text) == bool(options)

    # An honest fix looks the same, so people can accept the warning without giving a reason.
    for name in "bob", "carol":
        team.run(name, "approve widget@1.0", "yes")
    assert team.org.ceremony_state_of(real).is_committed


@pytest.mark.parametrize(("rejected", "is_approved"), [(b"typo", True), (GOOD, False)])
def test_a_rebuilder_approves_after_a_rejection_only_if_the_files_changed(
    tmp_path: Path, rejected: bytes, is_approved: bool
) -> None:
    def request_again(org: InMemoryOrg) -> Request:
        org.reject(org.submit_request("alice", artifacts=(subject(content=rejected),)), "bob")
        return org.submit_request("bob")

    assert approves(tmp_path, request_again) == is_approved
