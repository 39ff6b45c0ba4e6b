# SPDX-License-Identifier: Apache-2.0
"""Runs the commands in docs/how-to/ci.md against any token issuer."""

import json
import shutil
from collections.abc import Callable
from urllib.parse import parse_qs, urlsplit

from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, CommandResult, ProcessOrg
from tests.harness.web import page, serving


def found_with_job(team: ProcessOrg, issuer: FakeOidcIssuer) -> str:
    """Create acme, where a push by alice requests a release. Return the address for --as-job."""
    return add_job(team.create_organization(), issuer)


def add_job(team: ProcessOrg, issuer: FakeOidcIssuer) -> str:
    """Let a push by alice request a release in an existing organization. Return the address for --as-job."""
    line = team.invite("add pipelines jobs --machine")
    how = "--new-key --no-passphrase --home quorumseal-coordinator/pipelines --json"
    joined = team.join(OPERATOR, line, how)
    policy = team.run("alice", "policy show --toml").out
    policy = policy.replace('requesters = ["everyone"]', 'requesters = ["everyone", "jobs"]', 1)
    policy = policy.replace("[machines]\n", '[machines]\npipelines = ["jobs"]\n')
    (team.computer("alice") / "policy.toml").write_text(policy + issuer.policy_lines("alice"))
    team.run("alice", f"policy edit policy.toml --key {joined.json['reply']} --yes")
    team.sign_proposal("bob")
    directory = team.computer(OPERATOR) / "quorumseal-coordinator"
    shutil.copy(directory / "pipelines" / "signing.key", directory / "job.key")
    with (directory / "coordinator.toml").open("a") as settings:
        settings.write('\n[ci]\njob_key = "job.key"\n')
    team.stop()
    team.serve()
    team.run("bob", "list")  # A restarted coordinator writes only after a member confirms its clock.
    return team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).text.partition("--as-job ")[2].split()[0]


def run_job(team: ProcessOrg, provider: str, line: str, mint: Callable[[str], bytes]) -> CommandResult:
    """Run ``quorumseal LINE`` without an agent home, passing the token as the CI provider would."""

    def give_token(head: str) -> list[bytes]:
        if "Authorization: Bearer runner\r\n" not in head:
            return page(b"", 401)
        (audience,) = parse_qs(urlsplit(head.split(" ")[1]).query)["audience"]
        return page(json.dumps({"count": 1, "value": mint(audience).decode()}).encode())

    environment = team.environment
    with serving(give_token) as place:
        if provider == "gitlab":
            audience = team.run("runner", f"{line} --print-audience").out.strip()
            team.environment = environment | {"QUORUMSEAL_TOKEN": mint(audience).decode()}
        else:
            team.environment = environment | {
                "ACTIONS_ID_TOKEN_REQUEST_URL": f"http://{place}/token?api-version=2.0",
                "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "runner",
            }
        try:
            return team.run("runner", line, exit_code=None)
        finally:
            team.environment = environment
