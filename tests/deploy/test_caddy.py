# SPDX-License-Identifier: Apache-2.0
"""Runs the shipped Caddyfile in a real Caddy, in front of a coordinator that ``init --url`` configured."""

import json
from base64 import b64encode
from pathlib import Path

import pytest

from tests.deploy.harness import PASSWORD, Deployment, needs_caddy
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = [pytest.mark.slow, needs_caddy]
APPROVAL_PAGE = "https://approve.acme.example"
BUNDLE = "widget@1.0.quorumseal.json"


@pytest.fixture
def deployment(team: ProcessOrg) -> Deployment:
    """An organization of two people that has released widget 1.0. Caddy is not running yet."""
    deployment = Deployment(team)
    plan = "acme --product widget --signer alice=engineering --signer bob=security --json"
    invitations = team.run(OPERATOR, deployment.init_command(plan)).json["invitations"]
    with (team.computer(OPERATOR) / "quorumseal-coordinator/coordinator.toml").open("a") as settings:
        settings.write(f'approval_page = "{APPROVAL_PAGE}"\n')
    team.serve()
    team.join_initial_signers(invitations)
    team.computer("consumer")
    team.release("1.0", approvers="bob")
    eventually((deployment.published / BUNDLE).exists)
    return deployment


def test_bundles_are_public_and_the_dashboard_needs_the_password(deployment: Deployment) -> None:
    fetch = deployment.fetch
    (deployment.published / ".unfinished.draft").write_text("half a bundle")
    with deployment.running_caddy():
        assert fetch(f"/bundles/{BUNDLE}").body == (deployment.published / BUNDLE).read_bytes()
        status = fetch("/bundles/status.json")
        assert status.status == 200
        assert status.headers["Cache-Control"] == "no-cache"
        for path in ("/bundles/", "/bundles/.unfinished.draft", "/bundles/%2eunfinished.draft"):
            assert fetch(path).status == 404, path
            assert fetch(path).body == b"", path
        for path in ("../quorumseal-coordinator/log.key", "..%2fquorumseal-coordinator%2flog.key"):
            assert fetch(f"/bundles/{path}").status in (401, 404), path

        for path in ("/releases", "/releases/widget/1.0", "/audit", "/static/dashboard.css"):
            assert fetch(path).status == 401, path
            assert fetch(path, password=PASSWORD).status == 200, path
        assert fetch("/releases", password="wrong").status == 401
        # Caddy and the dashboard must not disagree about whether a path belongs to the phone routes.
        for path in ("/phone/../releases", "/phone/..%2freleases", "/releases/widget/..%2f..%2fphone%2fx"):
            assert fetch(path).status in (401, 404), path

        origin = {"Origin": APPROVAL_PAGE}
        unknown = fetch(f"/phone/requests/{'0' * 64}/alice", headers=origin, body=b'{"token":""}')
        assert json.loads(unknown.body) == {"code": "phone.no_request"}
        assert unknown.headers["Access-Control-Allow-Origin"] == APPROVAL_PAGE
        posted = fetch("/phone/decisions", headers=origin, body=b"[" * 100)
        assert json.loads(posted.body) == {"code": "statement.too_large"}


def test_wrong_logins_never_reach_a_slow_hash(team: ProcessOrg) -> None:
    deployment = Deployment(team)

    def cpu_ticks() -> int:
        return int(Path(f"/proc/{deployment.caddy_pid}/stat").read_text().split()[13])

    def basic(login: str) -> dict[str, str]:
        return {"Authorization": f"Basic {b64encode(login.encode()).decode()}"}

    logins = "team:wrong", f"team:{'0' * 32}", f"nobody:{'1' * 32}", f"teams:{'2' * 32}"
    # Caddy takes the login from the first of two headers, but its header matcher accepts either of them.
    two_headers = basic("nobody:x") | {"authorization": basic(f"team:{'3' * 32}")["Authorization"]}
    with deployment.running_caddy():
        before = cpu_ticks()
        responses = [deployment.fetch("/", headers=sent) for sent in (*map(basic, logins), two_headers, {})]
        assert cpu_ticks() - before < 40, "Caddy's default hash takes about 100 ticks for each login"
    for response in responses:
        assert response.status == 401
        assert response.headers["WWW-Authenticate"] == 'Basic realm="restricted"'


def test_a_short_password_is_refused_even_if_it_is_correct(team: ProcessOrg) -> None:
    deployment = Deployment(team)
    with deployment.running_caddy(PASSWORD[:31]):
        assert deployment.fetch("/releases", password=PASSWORD[:31]).status == 401


def test_a_new_trust_file_learns_of_a_revocation_by_default(deployment: Deployment) -> None:
    team = deployment.team
    consumer = deployment.team.computer("consumer")
    team.run("bob", f"policy show --trust {consumer}/trust.json")
    team.copy_to("consumer", deployment.published / BUNDLE)
    with deployment.running_caddy():
        assert team.verify("1.0").exit == 0
        team.run("alice", "revoke widget@1.0 --reason backdoor --yes")
        team.run("bob", "revoke widget@1.0 --reason backdoor --yes")
        eventually(lambda: team.verify("1.0").code == "release.revoked")

    Path(consumer, "trust.status.json").unlink()
    outage = team.verify("1.0")
    assert outage.exit == 7
    assert outage.code == "status.missing"
    assert "add --offline. You might then accept a release that acme has revoked." in outage.text
    assert team.verify("1.0", "--offline").exit == 0
