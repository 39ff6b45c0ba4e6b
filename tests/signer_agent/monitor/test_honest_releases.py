# SPDX-License-Identifier: Apache-2.0
"""Checks that releases through the real publisher cause no false alarm while the monitor is running."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.harness.process_org import ProcessOrg
from tests.signer_agent.monitor.live_harness import (
    AUDITOR,
    HEARTBEAT,
    NEWS,
    Auditor,
    receiving,
    release,
    shell,
)
from tests.signer_agent.publisher.harness import (
    PublisherProcess,
    build_sdist,
    build_tarball,
    build_wheel,
    running_pypiserver,
    running_verdaccio,
)

pytestmark = pytest.mark.slow
TARGETS = """\
[targets.widget-pypi]
product = "widget"
location = "pypi:widget PYPI/simple"
files = ["widget-{version}-*.whl", "widget-{version}.tar.gz"]
publisher = "publisher"

[targets.widget-npm]
product = "widget"
location = "npm:@acme/widget NPM"
files = ["acme-widget-{version}.tgz"]
publisher = "publisher"
"""
COMMANDS = """
[publish.widget-pypi]
command = ["quorumseal-target", "pypi", "widget"]

[publish.widget-npm]
command = ["quorumseal-target", "npm", "@acme/widget"]
"""


def repair(auditor: Auditor, text: str, command: str) -> None:
    """Assert that this is the only finding, and run a command with the publisher's credentials."""
    (finding,) = auditor.findings(exit_code=3)
    assert finding["text"] == text
    shell(auditor.team.computer("publisher"), command)


def release_and_deliver(team: ProcessOrg, publisher: PublisherProcess, version: str) -> None:
    files = (build(team.computer("alice"), version) for build in (build_wheel, build_sdist, build_tarball))
    release(team, version, " ".join(file.name for file in files), "--accept-warnings lower-version")
    publisher.wait_for(*(f"Delivered widget {version} to widget-{kind}" for kind in ("npm", "pypi")))


def test_honest_releases_cause_no_finding_and_a_revocation_can_be_repaired(
    team: ProcessOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, count: Callable[..., int]
) -> None:
    for name in [name for name in os.environ if name.lower().startswith("npm_config_")]:
        monkeypatch.delenv(name)  # The publisher's npm would prefer these to its own ~/.npmrc.

    # Every fifth release is a backport to the first version line.
    versions = [
        f"1.0.{number}" if number % 5 == 4 else f"1.{number}.0" for number in range(count(2, deep=20))
    ]
    with (
        running_verdaccio(tmp_path / "npm") as registry,
        running_pypiserver(tmp_path / "pypi") as index,
        receiving() as receiver,
    ):
        team.create_organization().add_publisher(
            TARGETS.replace("PYPI", index.url).replace("NPM", registry.url)
        )
        with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
            settings.write(COMMANDS)
        registry.log_in(team.computer("publisher"))
        index.log_in(team.computer("publisher"))
        publisher = PublisherProcess(team)
        auditor = Auditor(team, receiver, [registry.url, index.url])
        auditor.start()

        for version in versions:
            release_and_deliver(team, publisher, version)
        auditor.wait_for_checks(2)
        auditor.stop()

        assert [event for event in receiver.events if event[0] not in (HEARTBEAT, NEWS)] == []
        report = team.run(AUDITOR, "monitor --json").json
        assert report["findings"] == []
        served = [item for item in report["items"] if not item["name"].startswith("tag ")]
        assert len(served) == 3 * len(versions)
        assert {item["status"] for item in report["items"]} == {"approved"}

        team.run("bob", "revoke widget@1.0.0 --reason 'It deletes the cache.' --yes")
        team.run("alice", "revoke widget@1.0.0 --reason 'It deletes the cache.' --yes")
        for file in index.packages.glob("widget-1.0.0*"):
            file.unlink()
        repair(
            auditor,
            "The version 1.0.0 of npm:@acme/widget was revoked, but is still served.",
            "npm deprecate @acme/widget@1.0.0 'Do not install this version'",
        )
        assert auditor.findings(exit_code=0) == []
