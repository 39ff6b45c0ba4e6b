# SPDX-License-Identifier: Apache-2.0
"""Creates the organization of the tutorial "Publish a package from CI", with the tutorial's own commands.

Processes replace the containers and the systemd service, a local issuer replaces GitHub's, and pypiserver
replaces PyPI.
"""

import re
import shlex
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from tests.ci.harness.oidc_job import run_job
from tests.deploy.harness import Deployment
from tests.harness.fake_clock import read_clock
from tests.harness.oidc_issuer import ACCOUNT, FakeOidcIssuer, issuing
from tests.harness.process_org import OPERATOR, CommandResult, ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.publisher.harness import PythonIndex, build_sdist, build_wheel, running_pypiserver

TUTORIAL: Final = (Path(__file__).resolve().parents[2] / "docs/tutorials/publish-from-ci.md").read_text()
COMMANDS: Final[list[str]] = re.findall(r"(?m)^\$ (.*)", TUTORIAL.replace("\\\n", ""))


@dataclass(frozen=True)
class TutorialOrg:
    """The organization after step 8 of the tutorial, when it is ready for its first release."""

    team: ProcessOrg
    deployment: Deployment
    issuer: FakeOidcIssuer
    index: PythonIndex
    workflow: str
    joined: Mapping[str, CommandResult]
    """The result of each signer's ``join``."""

    def build(self, version: str) -> dict[str, bytes]:
        """Return the files of a version by name. Like a rerun of a job, a later call gets the same files."""
        built = self.team.computer("runner") / version
        if not built.exists():
            built.mkdir()
            build_wheel(built, version)
            build_sdist(built, version)
        return {file.name: file.read_bytes() for file in built.iterdir()}

    def run_workflow(self, version: str, account: str = ACCOUNT, **claims: str) -> CommandResult:
        """Run the job that starts when the owner of a GitHub account pushes a version's tag."""
        self.build(version)
        dist = self.team.computer("runner") / "dist"
        dist.with_name(version).rename(dist)
        at = read_clock(self.team)
        mint = partial(self.issuer.mint, version=version, at=at, actor_id=account, **claims)
        result = run_job(self.team, "github", _request_command(self.workflow, version), mint)
        dist.rename(dist.with_name(version))
        return result

    def is_on_index(self, version: str) -> bool:
        """Return whether the index has any file of a version."""
        return bool(self.build(version).keys() & self.index.files().keys())

    def wait_for_upload(self, version: str) -> None:
        """Wait until the index has exactly the bytes that the job built."""
        files = self.build(version).items()
        eventually(lambda: files <= self.index.files().items(), f"the upload of {version}", pause=0.1)


@contextmanager
def following_tutorial(team: ProcessOrg) -> Iterator[TutorialOrg]:
    """Follow steps 3 to 8, and keep the token issuer and the package index running."""
    deployment = Deployment(team)
    server = team.computer("publisher")
    with issuing() as issuer, running_pypiserver(team.computer("index"), "-a", "update", "-v") as index:
        init = deployment.init_command(_arguments_after("docker compose run --rm init"))
        shown = team.run(OPERATOR, init.replace("https://pypi.acme.example", index.url)).out
        workflow = shown.partition("release.yml:\n")[2].partition("\n○ Before you commit")[0]
        policy = team.computer(OPERATOR) / "quorumseal-coordinator/policy.toml"
        policy.write_text(
            policy.read_text().replace("https://token.actions.githubusercontent.com", issuer.address)
        )
        team.serve()

        invitations = {name: line for line, name in re.findall(r"((\w+)@acme@\S+)", shown)}
        joined = team.join_initial_signers(invitations)
        with (server / "agent.log").open("w") as log:
            team.spawn("publisher", "agent run", stdout=log, stderr=log)
        index.log_in(server)
        with (server / ".quorumseal/agent.toml").open("a") as settings:
            settings.write(re.findall(r"(?s)```toml(.*?)```", TUTORIAL)[0])
        yield TutorialOrg(team, deployment, issuer, index, workflow, joined)


def _arguments_after(prefix: str) -> str:
    (command,) = (command for command in COMMANDS if command.startswith(prefix))
    return command.removeprefix(prefix)


def _request_command(workflow: str, version: str) -> str:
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
