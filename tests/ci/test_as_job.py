# SPDX-License-Identifier: Apache-2.0
"""Tests ``request --as-job`` with real processes."""

import re
from pathlib import Path

import pytest

from tests.ci.harness.oidc_job import found_with_job, run_job
from tests.harness.oidc_issuer import issuing
from tests.harness.process_org import OPERATOR, open_process_org
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.archives import widget_archive
from tests.signer_agent.inspection.sample_sboms import cyclonedx

pytestmark = pytest.mark.slow

LABS = "--product widget --signer alice=engineering --signer bob=security "
LABS += "--job github.com/acme/widget=456789 --account alice=1"


def test_a_ci_job_requests_a_release_with_only_an_oidc_token_and_people_approve_it(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team, issuing() as issuer:
        address = found_with_job(team, issuer)
        team.may_share_keys = False
        team.run(OPERATOR, "list --home quorumseal-coordinator/pipelines")
        runner = team.computer("runner")
        line = f"request widget@1.0 {team.build('1.0')} --as-job {address}"
        impostor = run_job(team, "github", f"{line[:-32]}{'0' * 32}", issuer.mint)
        assert impostor.code == "coordinator.other_certificate"
        stranger = run_job(team, "github", line, lambda audience: issuer.mint(audience, actor_id="7"))
        assert "does not list the CI account of the person who pushed" in stranger.text
        assert "In this job's token, actor_id is '7'." in stranger.text

        # Send the same request again, obtaining the token in the other way.
        asked = [run_job(team, provider, line, issuer.mint) for provider in ("github", "gitlab")]
        assert [result.exit for result in asked] == [0, 0], asked
        assert [
            (request["requester"], request["machine_signer"]) for request in team.record("1.0")["requests"]
        ] == [("alice", "pipelines")]
        (runner / "widget-1.0.tar.gz").write_bytes(widget_archive("built again"))
        assert "quorumseal cancel widget@1.0" in run_job(team, "github", line, issuer.mint).text

        # A new policy interrupts the request, and the coordinator resumes it without the job.
        team.run("bob", "approve widget@1.0 --yes")
        proposal = team.run("alice", "policy edit --renew --yes --json").json["proposal"]
        team.run("bob", f"policy sign {proposal} --yes")
        eventually(lambda: team.record("1.0")["verdict"]["state"] == "waiting")
        team.run("bob", "approve widget@1.0 --yes")

        for name in ("alice", "carol"):
            team.run(name, "approve widget@1.0 --yes")
        team.publish("widget@1.0")
        assert team.verify("1.0", "--json").json["post_quantum"] is True
        assert [path.name for path in runner.iterdir()] == ["widget-1.0.tar.gz"]
        said = (team.computer(OPERATOR) / "coordinator.log").read_text()
        assert "Refused a CI job for widget@1.0: The token is for account 7 at github.com" in said
        assert "eyJ" not in said + "".join(result.text for result in (impostor, stranger, *asked))

        # The coordinator has signed with this directory's key, which must cause no warning there.
        team.run(OPERATOR, "list --home quorumseal-coordinator/pipelines")


def test_a_ci_job_uploads_an_sbom_that_people_review_and_approve(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team, issuing() as issuer:
        address = found_with_job(team, issuer)
        (team.computer("runner") / "widget-1.0.json").write_bytes(cyclonedx("leftpad@2"))
        line = f"request widget@1.0 {team.build('1.0')} --sbom widget-1.0.json --as-job {address}"
        assert "as public as the release" in run_job(team, "github", line, issuer.mint).text

        for name in ("alice", "bob", "carol"):
            assert "npm/leftpad 2" in team.run(name, "approve widget@1.0 --yes").text
        assert team.record("1.0")["verdict"]["state"] == "approved"


def test_a_job_is_not_told_to_cancel_a_version_that_is_already_approved(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team, issuing() as issuer:
        address = found_with_job(team, issuer)
        runner = team.computer("runner")
        artifact = team.build("1.0")
        line = f"request widget@1.0 {artifact} --as-job {address}"
        run_job(team, "github", line, issuer.mint)
        for name in ("alice", "bob", "carol"):
            team.run(name, "approve widget@1.0 --yes")

        (runner / artifact).write_bytes(b"another build")
        refused = run_job(team, "github", line, issuer.mint)
        assert refused.code == "request.version_used"
        assert "quorumseal cancel" not in refused.text


def test_a_token_that_a_job_got_for_another_organization_is_refused(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team, issuing() as issuer:
        address = found_with_job(team, issuer)
        labs = team.run("labs", f"coordinator init labs {LABS} --json").json
        (labs_address,) = re.findall(r'COORDINATOR: "(.*)"', *labs["workflows"].values())
        team.computer("runner")
        request = f"request widget@1.0 {team.build('1.0')} --as-job"
        # Every member of labs can read this token in the log of labs.
        stolen = issuer.mint(team.run("runner", f"{request} {labs_address} --print-audience").out.strip())
        replay = run_job(team, "gitlab", f"{request} {address}", lambda _: stolen)
        assert replay.code == "job.token"
        assert "not issued for this organization" in replay.text
        assert team.run("alice", "show widget@1.0", exit_code=None).code == "release.unknown"


@pytest.mark.parametrize(
    ("options", "token", "message"),
    [
        ("file --as-job acme@host:1", "", "the CI provider did not supply one"),
        ("file --as-job acme@host:1", "a secret\n", "is not a valid token"),
        ("file --as-job acme@host:1/abc", "a.b.c", "needs --as-job ORGANIZATION@HOST:PORT"),
        ("file --as-job host:1", "a.b.c", "needs --as-job ORGANIZATION@HOST:PORT"),
        ("file --print-audience", "", "needs --as-job ORGANIZATION@HOST:PORT"),
        ("file --as-job acme@host:1 --role release", "a.b.c", "can add only --evidence"),
        ("file --as-job acme@host:1 --waive tests", "a.b.c", "can add only --evidence"),
        ("--print-audience", "", "A CI job needs a release and files"),
    ],
)
def test_a_failed_job_request_explains_the_cause_without_printing_the_token(
    tmp_path: Path, options: str, token: str, message: str
) -> None:
    with open_process_org(tmp_path) as team:
        (team.computer("runner") / "file").write_text("widget")
        team.environment = {"QUORUMSEAL_TOKEN": token}
        refused = team.run("runner", f"request widget@1.0 {options}", exit_code=2)
    assert message in refused.text
    assert "secret" not in refused.text
