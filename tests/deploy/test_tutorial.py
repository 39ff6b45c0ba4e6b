# SPDX-License-Identifier: Apache-2.0
"""Follows the tutorial "Publish a package from CI", with the commands and settings that it contains.

Processes replace the containers and the systemd service, a local issuer replaces GitHub's, and pypiserver
replaces PyPI.
"""

import re
import shlex
from functools import partial
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.ci.harness.oidc_job import run_job
from tests.deploy.harness import Deployment, needs_caddy
from tests.harness.oidc_issuer import issuing
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.publisher.harness import build_sdist, build_wheel, run_program, running_pypiserver

TUTORIAL: Final = (Path(__file__).resolve().parents[2] / "docs/tutorials/publish-from-ci.md").read_text()
COMMANDS: Final[list[str]] = re.findall(r"(?m)^\$ (.*)", TUTORIAL.replace("\\\n", ""))


def arguments_after(prefix: str) -> str:
    (command,) = (command for command in COMMANDS if command.startswith(prefix))
    return command.removeprefix(prefix)


def request_command(workflow: str, version: str) -> str:
    """Return the ``quorumseal`` arguments that the workflow's last step runs for a version's tag."""
    step = yaml.safe_load(workflow)["jobs"]["request"]["steps"][-1]
    line = (
        step["run"]
        .replace("${GITHUB_REF_NAME#v}", version)
        .replace("$COORDINATOR", step["env"]["COORDINATOR"])
        .replace("$TICKET", step["env"]["TICKET"])
    )
    words = shlex.split(line)
    return shlex.join(words[words.index("quorumseal") + 1 :])


def test_the_tutorial_has_as_many_commands_as_it_promises() -> None:
    assert f"takes {len(set(COMMANDS))} distinct commands" in " ".join(TUTORIAL.split())
    assert len(set(COMMANDS)) <= 15


@pytest.mark.slow
@needs_caddy
def test_a_tag_and_three_approvals_put_a_package_on_the_index(team: ProcessOrg) -> None:
    deployment, server = Deployment(team), team.computer("publisher")
    with issuing() as issuer, running_pypiserver(team.computer("index")) as index:
        shown = team.run(
            OPERATOR, deployment.init_command(arguments_after("docker compose run --rm init"))
        ).out
        workflow = shown.partition("release.yml:\n")[2].partition("\n○ Before you commit")[0]
        policy = team.computer(OPERATOR) / "quorumseal-coordinator/policy.toml"
        policy.write_text(
            policy.read_text().replace("https://token.actions.githubusercontent.com", issuer.address)
        )
        team.serve()

        invitations = {name: line for line, name in re.findall(r"((\w+)@acme@\S+)", shown)}
        *people, publisher = (result.text for result in team.join_initial_signers(invitations).values())
        assert ["git push origin HEAD v1.0" in text for text in people] == [True] * 3
        assert "add [publish.widget-pypi]" in publisher
        team.spawn("publisher", "agent run")
        index.log_in(server)
        with (server / ".quorumseal/agent.toml").open("a") as settings:
            settings.write(re.findall(r"(?s)```toml(.*?)```", TUTORIAL)[0])

        for version in ("1.0", "1.1"):
            dist = team.computer("runner") / "dist"
            dist.mkdir()
            built = {
                file.name: file.read_bytes()
                for file in (build_wheel(dist, version), build_sdist(dist, version))
            }
            mint = partial(issuer.mint, version=version)
            requested = run_job(team, "github", request_command(workflow, version), mint)
            assert requested.exit == 0, requested.text
            dist.rename(dist.with_name(version))
            for name in THREE:
                assert not built.keys() & index.files().keys()
                team.run(name, f"approve widget@{version} --yes")
            eventually(lambda files=built: files.items() <= index.files().items())  # type: ignore[misc]

        consumer = team.computer("consumer")
        installed = run_program(consumer, "pip", "download", "--index-url", f"{index.url}/simple", "widget")
        assert installed.exit == 0, installed.text
    team.run("alice", f"policy show --trust {consumer}/trust.json")
    with deployment.running_caddy():
        bundle = "widget@1.1.quorumseal.json"
        (consumer / bundle).write_bytes(deployment.fetch(f"/bundles/{bundle}").body)
        team.run("consumer", "verify widget-1.1-py3-none-any.whl --trust trust.json --version 1.1")
