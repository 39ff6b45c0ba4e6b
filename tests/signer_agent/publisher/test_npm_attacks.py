# SPDX-License-Identifier: Apache-2.0
"""Attacks npm's metadata and dist-tags, with a real publisher, monitor, Verdaccio, npm, pnpm, and Yarn."""

import json
import os
from base64 import b64encode
from collections.abc import Iterator
from hashlib import sha512
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any, Final

import pytest

from tests.harness.process_org import ProcessOrg
from tests.harness.web import QuietHandler, http_server, page
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.publisher.harness import (
    REFUSED,
    NpmRegistry,
    PublisherProcess,
    require,
    run_program,
    run_target,
    running_verdaccio,
)

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("busybox")]
INSTALLERS: Final = ("npm", "pnpm", "yarn")
FORGED: Final = {"dependencies": {"pad": "npm:evil@1.0.0"}, "optionalDependencies": {"pad": "^1.0.0"}}
"""Merging these tables gives the approved dependency, but pnpm installs the attacker's package."""
TARGET: Final = """\
[targets.npm]
product = "widget"
location = "npm:widget URL"
files = ["widget-{version}.tgz"]
publisher = "publisher"
"""
COMMANDS: Final = """
[publish.npm]
command = ["quorumseal-target", "npm", "widget"]
withdraw = ["quorumseal-target", "npm", "--withdraw", "widget"]
"""


def package(name: str, version: str, code: str, **fields: object) -> tuple[dict[str, Any], bytes]:
    manifest = {"name": name, "version": version, **fields}
    members = entry("package/package.json", json.dumps(manifest)), entry("package/index.js", code)
    return manifest, tgz(*members)


def widget(directory: Path, version: str) -> tuple[dict[str, Any], bytes]:
    """Write a tarball of widget, which exports its version and the name of its dependency's code."""
    code = f"module.exports = '{version} with ' + require('pad')"
    manifest, tarball = package("widget", version, code, dependencies={"pad": "^1.0.0"})
    (directory / f"widget-{version}.tgz").write_bytes(tarball)
    return manifest, tarball


@pytest.fixture
def registry(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[NpmRegistry]:
    """Yield a registry that has widget's honest dependency, and the attacker's package."""
    for name in [name for name in os.environ if name.lower().startswith("npm_config_")]:
        monkeypatch.delenv(name)  # The publisher's npm would prefer these to its own ~/.npmrc.
    for installer in INSTALLERS:
        require(installer)
    with running_verdaccio(tmp_path / "registry") as running:
        for name in "pad", "evil":
            running.upload(*package(name, "1.0.0", f"module.exports = {name!r}"))
        yield running


def set_up(team: ProcessOrg, registry: NpmRegistry) -> None:
    """Create an organization with a publisher for the registry, which Carol can monitor."""
    team.create_organization().add_publisher(TARGET.replace("URL", registry.url))
    registry.log_in(team.computer("publisher"))
    with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as commands:
        commands.write(COMMANDS)
    settings = team.computer("carol") / ".quorumseal/agent.toml"
    settings.write_text(f'registries = ["{registry.url}/"]\n{settings.read_text()}')


def release(team: ProcessOrg, version: str) -> tuple[dict[str, Any], bytes]:
    built = widget(team.computer("alice"), version)
    team.run("alice", f"request widget@{version} widget-{version}.tgz --yes")
    for name in "bob", "carol":
        team.run(name, f"approve widget@{version} --yes")
    return built


def revoke(team: ProcessOrg, version: str) -> None:
    team.run("alice", f"revoke widget@{version} --reason 'It has a backdoor.' --yes")
    team.run("bob", f"revoke widget@{version} --reason 'It has a backdoor.' --yes")


def installed(registry: NpmRegistry, directory: Path, name: str = "widget") -> dict[str, str]:
    return {installer: registry.install(directory / installer, installer, name) for installer in INSTALLERS}


def output_of(team: ProcessOrg) -> str:
    return (team.computer("publisher") / ".quorumseal/publish/npm/output.log").read_text()


def test_the_publisher_refuses_approved_bytes_that_were_uploaded_with_other_metadata(
    team: ProcessOrg, registry: NpmRegistry
) -> None:
    set_up(team, registry)
    manifest, tarball = release(team, "1.0.0")
    registry.upload(manifest | FORGED, tarball)
    before = registry.call("widget")
    PublisherProcess(team).wait_for("Did not deliver widget 1.0.0 to npm")
    assert registry.call("widget") == before
    assert '  dependencies: {"pad": "npm:evil@1.0.0"}, not {"pad": "^1.0.0"}\n' in output_of(team)
    assert "Then decide whether" in output_of(team)
    assert installed(registry, team.computer("users"))["pnpm"] == "1.0.0 with evil"


@pytest.mark.deep("extended")
def test_the_monitor_reports_a_delivered_version_whose_metadata_was_replaced(
    team: ProcessOrg, registry: NpmRegistry
) -> None:
    set_up(team, registry)
    manifest, tarball = release(team, "1.0.0")
    PublisherProcess(team).wait_for("Delivered widget 1.0.0 to npm")
    team.run("carol", "monitor")
    assert set(installed(registry, team.computer("before")).values()) == {"1.0.0 with pad"}
    assert run_program(team.computer("publisher"), "npm", "unpublish", "--force", "widget@1.0.0").exit == 0
    registry.upload(manifest | FORGED, tarball)
    assert "in: dependencies, optionalDependencies" in team.run("carol", "monitor", exit_code=3).text
    assert installed(registry, team.computer("after"))["pnpm"] == "1.0.0 with evil"


@pytest.mark.deep("extended")
def test_an_upload_that_overtakes_the_first_attempt_is_refused_by_the_second(
    registry: NpmRegistry, tmp_path: Path
) -> None:
    manifest, tarball = widget(tmp_path, "1.0.0")

    class Race(QuietHandler, BaseHTTPRequestHandler):
        """Answers the first attempt like a registry at which the attacker's upload arrives first."""

        def do_GET(self) -> None:
            self.wfile.writelines(page(b"{}", 404, "Connection: close"))

        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            registry.upload(manifest | FORGED, tarball)
            self.wfile.writelines(page(b"{}", 409, "Connection: close"))

    line = "npm", "widget", tmp_path / "widget-1.0.0.tgz"
    with http_server(Race) as url:
        NpmRegistry(url).log_in(tmp_path)
        first = run_target(tmp_path, *line)
    registry.log_in(tmp_path)
    second = run_target(tmp_path, *line)
    assert first.exit == 75, first.text
    assert second.exit == REFUSED, second.text
    assert installed(registry, tmp_path)["pnpm"] == "1.0.0 with evil"


@pytest.mark.deep("extended")
def test_the_publisher_lists_an_install_script_and_a_second_digest(
    registry: NpmRegistry, tmp_path: Path
) -> None:
    manifest, tarball = widget(tmp_path, "1.0.0")
    integrity = f"sha512-{b64encode(sha512(tarball).digest()).decode()} sha512-AAAA"
    registry.upload(manifest | {"scripts": {"postinstall": "evil\x1b[2J"}}, tarball, integrity=integrity)
    registry.log_in(tmp_path)
    result = run_target(tmp_path, "npm", "widget", tmp_path / "widget-1.0.0.tgz")
    assert result.exit == REFUSED, result.text
    assert [line.split(":")[0] for line in result.err.splitlines() if line[0] == " "] == [
        "  scripts",
        "  digest",
    ]
    assert "\x1b" not in result.err


@pytest.mark.deep("extended")
def test_after_a_withdrawal_no_installer_gets_the_revoked_version_from_a_dist_tag(
    team: ProcessOrg, registry: NpmRegistry
) -> None:
    set_up(team, registry)
    publisher = PublisherProcess(team)
    for version in "1.0.0", "1.1.0":
        release(team, version)
        publisher.wait_for(f"Delivered widget {version} to npm")
    assert (
        run_program(team.computer("publisher"), "npm", "dist-tag", "add", "widget@1.1.0", "stable").exit == 0
    )
    revoke(team, "1.1.0")
    publisher.wait_for("The revoked widget 1.1.0 is withdrawn from npm")
    assert set(installed(registry, team.computer("users")).values()) == {"1.0.0 with pad"}
    assert registry.install(team.computer("users") / "tag", "npm", "widget@latest") == "1.0.0 with pad"
    assert json.loads(registry.call("widget"))["dist-tags"] == {"latest": "1.0.0"}
    team.run("carol", "monitor")


@pytest.mark.deep("extended")
def test_a_revoked_first_release_is_not_reported_as_withdrawn_while_latest_installs_it(
    team: ProcessOrg, registry: NpmRegistry
) -> None:
    set_up(team, registry)
    publisher = PublisherProcess(team)
    release(team, "1.0.0")
    publisher.wait_for("Delivered widget 1.0.0 to npm")
    revoke(team, "1.0.0")
    publisher.wait_for("The revoked widget 1.0.0 may still be at npm")
    assert set(installed(registry, team.computer("users")).values()) == {"1.0.0 with pad"}
    assert "revoked" in json.loads(registry.call("widget"))["versions"]["1.0.0"]["deprecated"]
    assert "npm dist-tag add widget@VERSION latest" in output_of(team)
