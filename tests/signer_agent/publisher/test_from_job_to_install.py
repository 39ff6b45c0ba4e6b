# SPDX-License-Identifier: Apache-2.0
"""Follows a release from a CI job's OIDC token to real installers, and then revokes it."""

import json
import os
import sys
from functools import partial
from pathlib import Path

import pytest

from tests.ci.harness.oidc_job import found_with_job, run_job
from tests.ci.harness.runner import serve
from tests.harness.oidc_issuer import issuing
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg
from tests.signer_agent.publisher.harness import (
    PASSWORD,
    PublisherProcess,
    PythonIndex,
    build_sdist,
    build_tarball,
    build_wheel,
    run_program,
    run_target,
    running_pypiserver,
    running_verdaccio,
)

pytestmark = pytest.mark.slow
TARGETS = """\
[targets.widget-pypi]
product = "widget"
files = ["widget-{version}-*.whl", "widget-{version}.tar.gz"]
publisher = "publisher"

[targets.widget-npm]
product = "widget"
files = ["acme-widget-{version}.tgz"]
publisher = "publisher"

[targets.widget-downloads]
product = "widget"
files = ["widget-{version}.tar.gz"]
publisher = "publisher"
"""
COMMANDS = """
[publish.widget-pypi]
command = ["quorumseal-target", "pypi", "widget"]

[publish.widget-npm]
command = ["quorumseal-target", "npm", "@acme/widget"]
withdraw = ["quorumseal-target", "npm", "--withdraw", "@acme/widget"]

[publish.widget-downloads]
command = ["quorumseal-target", "directory", "SITE"]
withdraw = ["quorumseal-target", "directory", "--withdraw", "SITE"]
"""


def test_approved_ci_artifacts_reach_pypi_npm_and_a_web_server_and_are_withdrawn_on_revocation(
    team: ProcessOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in [name for name in os.environ if name.lower().startswith("npm_config_")]:
        monkeypatch.delenv(name)  # The publisher's npm would prefer these to its own ~/.npmrc.
    site = team.computer("www")
    consumer = team.computer("consumer")
    with (
        running_verdaccio(tmp_path / "npm") as registry,
        running_pypiserver(tmp_path / "pypi") as index,
        serve(site) as downloads,
        issuing() as issuer,
    ):
        address = found_with_job(team, issuer)
        runner = team.computer("runner")
        home = team.computer("publisher")
        team.add_publisher(TARGETS)
        with (home / ".quorumseal/agent.toml").open("a") as settings:
            settings.write(COMMANDS.replace("SITE", str(site)))
        registry.log_in(home)
        assert (
            run_target(home, "npm", "@acme/widget", build_tarball(home, "0.9.0"), version="0.9.0").exit == 0
        )
        PythonIndex(f"http://{free_address()}", index.packages).log_in(home)  # The index is down at first.
        publisher = PublisherProcess(team)

        # Only the job has the files, and it has no secret.
        wheel = build_wheel(runner)
        sdist = build_sdist(runner)
        tarball = build_tarball(runner)
        line = f"request widget@1.0.0 {wheel.name} {sdist.name} {tarball.name} --as-job {address}"
        requested = run_job(team, "github", line, partial(issuer.mint, version="1.0.0"))
        assert requested.exit == 0, requested.text
        for name in THREE:
            assert list(site.iterdir()) == []
            assert b"1.0.0" not in registry.call("@acme/widget")
            assert "widget-pypi" in team.run(name, "approve widget@1.0.0 --yes").text
        publisher.wait_for(
            "Could not deliver widget 1.0.0 to widget-pypi",
            "Delivered widget 1.0.0 to widget-npm",
            "Delivered widget 1.0.0 to widget-downloads",
        )
        assert "cannot be reached" in (home / ".quorumseal/publish/widget-pypi/output.log").read_text()
        index.log_in(home)
        team.run("carol", "publish widget@1.0.0 --yes")
        publisher.wait_for("Delivered widget 1.0.0 to widget-pypi")

        assert index.files() == {path.name: path.read_bytes() for path in (wheel, sdist)}
        pip = ["-m", "pip", "install", "--target", ".", "--index-url", f"{index.url}/simple/", "widget"]
        assert run_program(consumer, sys.executable, *pip).exit == 0
        assert (
            run_program(consumer, sys.executable, "-c", "import widget; print(widget.VERSION)").text
            == "1.0.0"
        )
        assert registry.install(tmp_path / "before", "npm", "@acme/widget") == "1.0.0"
        for name in (sdist.name, "widget@1.0.0.quorumseal.json"):
            assert run_program(consumer, "curl", "-fsSO", f"{downloads}/widget/1.0.0/{name}").exit == 0
        assert team.verify("1.0.0").exit == 0

        # The log does not have the earlier version, so the publisher could not move this tag by itself.
        assert run_program(home, "npm", "dist-tag", "add", "@acme/widget@0.9.0", "latest").exit == 0
        team.run("bob", "revoke widget@1.0.0 --reason 'It deletes the cache.' --yes")
        team.run("alice", "revoke widget@1.0.0 --reason 'It deletes the cache.' --yes")
        publisher.wait_for(
            "The revoked widget 1.0.0 may still be at widget-pypi",
            "The revoked widget 1.0.0 is withdrawn from widget-npm",
            "The revoked widget 1.0.0 is withdrawn from widget-downloads",
        )
        assert [path.name for path in (site / "widget").iterdir()] == [".1.0.0.delivered"]
        assert "revoked" in json.loads(registry.call("@acme/widget"))["versions"]["1.0.0"]["deprecated"]
        assert registry.install(tmp_path / "after", "npm", "@acme/widget") == "0.9.0"

    logs = [*home.glob(".quorumseal/publish/*/output.log"), team.computer(OPERATOR) / "coordinator.log"]
    written = publisher.output + "".join(log.read_text() for log in logs)
    assert PASSWORD not in written
    assert registry.token not in written
