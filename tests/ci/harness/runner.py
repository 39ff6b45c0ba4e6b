# SPDX-License-Identifier: Apache-2.0
"""Simulates how a CI runner executes shell steps, and the servers that those steps contact."""

import json
import os
import re
import shutil
import subprocess
from base64 import b64encode
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler
from pathlib import Path
from typing import Any

import yaml

from tests.harness.web import QuietHandler, http_server

ROOT = Path(__file__).parents[3]
ACTION = ROOT / "deploy" / "github-action"
TOKEN = "job-token"
_EXPRESSION = re.compile(r"\$\{\{ *([a-z_A-Z.-]+) *\}\}")


def read_yaml(path: Path) -> dict[str, Any]:
    """Parse a workflow; YAML 1.1 reads the key ``on`` as true."""
    document: dict[Any, Any] = yaml.safe_load(path.read_text())
    return {"on" if key is True else str(key): value for key, value in document.items()}


def run_shell(
    script: str, directory: Path, environment: Mapping[str, str]
) -> subprocess.CompletedProcess[str]:
    """Run a script as GitHub's runner does, with nothing of this process's environment but the programs."""
    programs = {"PATH": f"{directory}/programs:{os.environ['PATH']}", "HOME": str(directory)}
    return subprocess.run(
        ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script],
        cwd=directory,
        env=programs | dict(environment),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=600,
    )


def put_program(directory: Path, name: str, script: str) -> None:
    """Replace a program with a script for the steps that run in the given directory."""
    program = directory / "programs" / name
    program.parent.mkdir(parents=True, exist_ok=True)
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)


class FakeRunner:
    """A fresh machine in GitHub Actions: its workspace is empty, as in a job without checkout."""

    def __init__(self, directory: Path, action: Path) -> None:
        self.directory = directory
        self.action = directory.with_name("action")
        shutil.copytree(action, self.action)
        (directory / "temp").mkdir(parents=True)
        put_program(directory, "sleep", "")
        self._environment = {
            "RUNNER_TEMP": str(directory / "temp"),
            "GITHUB_REF_NAME": "v1.0",
            "GITHUB_OUTPUT": str(directory / "outputs"),
            "GITHUB_STEP_SUMMARY": str(directory / "summary"),
        }

    def run_action(self, **inputs: str) -> subprocess.CompletedProcess[str]:
        """Run the action's one step."""
        action = read_yaml(self.action / "action.yml")
        known = {"github.action_path": str(self.action), "github.ref_name": "v1.0"}
        for name, described in action["inputs"].items():
            given = inputs.get(name.replace("-", "_"), described.get("default"))
            known[f"inputs.{name}"] = _evaluate(str(given), known)
        (step,) = action["runs"]["steps"]
        own = {name: _evaluate(text, known) for name, text in step["env"].items()}
        return run_shell(step["run"], self.directory, self._environment | own)

    def run_job(self, job: Mapping[str, Any]) -> subprocess.CompletedProcess[str]:
        """Run the shell steps of a job, and our action; of other actions only the names are kept."""
        known = {"github.repository": "acme/widget", "github.token": TOKEN}
        ran = None
        for step in job["steps"]:
            if "run" in step:
                own = {name: _evaluate(text, known) for name, text in step.get("env", {}).items()}
                ran = run_shell(step["run"], self.directory, self._environment | own)
            elif "quorumseal" in step["uses"]:
                ran = self.run_action(**step["with"])
                made = (line.split("=", 1) for line in self.read("outputs").splitlines())
                known |= {f"steps.{step['id']}.outputs.{name}": value for name, value in made}
            else:
                if "pypi-publish" in step["uses"]:  # it leaves its attestations beside the packages
                    packages = self.directory / step["with"]["packages-dir"]
                    packages.mkdir(exist_ok=True)
                    (packages / "widget.whl.publish.attestation").touch()
                with (self.directory / "did").open("a") as file:
                    file.write(step["uses"].partition("@")[0] + "\n")
            if ran and ran.returncode:
                break
        assert ran is not None
        return ran

    def read(self, name: str) -> str:
        """Return the job's outputs or its summary."""
        file = self.directory / name
        return file.read_text() if file.exists() else ""


def run_on_act(machine: FakeRunner, tag: str, inputs: Mapping[str, str]) -> subprocess.CompletedProcess[str]:
    """Let ``act`` run the action for a pushed tag, and then steps that write ``deployed`` and ``bundle``."""
    directory = machine.directory
    steps = [
        {"run": f"cp -R {machine.action} {directory}/dist ."},
        {"id": "verify", "uses": "./action", "with": {"product": "widget", **inputs}},
        {"run": 'echo "${{ steps.verify.outputs.approved-by }}" >' + str(directory / "deployed")},
        {"run": 'cp "${{ steps.verify.outputs.bundle }}" ' + str(directory / "bundle")},
    ]
    workflow = {"on": "push", "jobs": {"deploy": {"runs-on": "host", "steps": steps}}}
    (directory / "workflow.yml").write_text(yaml.safe_dump(workflow))
    (directory / "event.json").write_text(json.dumps({"ref": f"refs/tags/{tag}"}))

    command = "act push -W workflow.yml -e event.json -P host=-self-hosted --no-cache-server"
    return run_shell(command, directory, {"ACT_DISABLE_VERSION_CHECK": "1"})


def _evaluate(text: str, known: Mapping[str, str]) -> str:
    return _EXPRESSION.sub(lambda found: known[found[1]], text)


class _Site(QuietHandler, SimpleHTTPRequestHandler):
    def do_GET(self) -> None:
        """Serve a build's artifacts only to a job that sends its token, as GitLab does."""
        if "/jobs/artifacts/" in self.path and self.headers["JOB-TOKEN"] != TOKEN:
            self.send_error(401)
        else:
            super().do_GET()

    def do_PUT(self) -> None:
        """Keep what a job uploads with a deploy token, as GitLab's older registries do."""
        login = b64encode(f"release:{TOKEN}".encode()).decode()
        plain_name = re.fullmatch(r"[A-Za-z0-9._+-]+", self.path.rpartition("/")[2])
        if self.headers["Authorization"] != f"Basic {login}":
            status = 401
        elif plain_name:
            status = 201
        else:
            status = 400

        data = self.rfile.read(int(self.headers["Content-Length"]))
        if status == 201:
            file = Path(self.directory, self.path.lstrip("/"))
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(data)
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


@contextmanager
def serve(directory: Path) -> Iterator[str]:
    """Serve a directory on loopback until the block ends; yield its address."""
    with http_server(partial(_Site, directory=directory)) as address:
        yield address
