# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal-target relay`` with a local bare Git repository."""

from pathlib import Path

import pytest

from tests.harness.host import needs_git
from tests.harness.ports import free_address
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.publisher.harness import (
    PASSWORD,
    REFUSED,
    build_sdist,
    build_tarball,
    build_wheel,
    npm_manifest,
    require,
    run_program,
    run_target,
)

pytestmark = [pytest.mark.slow, needs_git]
WORKFLOW = ".github/workflows/relay.yml"


def git(home: Path, line: str) -> list[str]:
    result = run_program(
        home, "git", "-c", "user.name=alice", "-c", "user.email=a@acme.example", *line.split()
    )
    assert result.exit == 0, result.text
    return result.out.split()


@pytest.fixture
def relay(tmp_path: Path) -> str:
    """Return the URL of a relay whose default branch has a workflow, and a stray file in dist/."""
    for name in (WORKFLOW, "dist/stray-1.0.tar.gz"):
        (tmp_path / "setup" / name).parent.mkdir(parents=True)
        (tmp_path / "setup" / name).write_text("content")
    for line in ("init", "add .", "commit -m workflow", "clone --bare . ../relay.git"):
        git(tmp_path, f"-C setup {line}")
    return (tmp_path / "relay.git").as_uri()


def test_a_release_becomes_one_tag_with_the_workflow_and_only_the_approved_files(
    tmp_path: Path, relay: str
) -> None:
    wheel = build_wheel(tmp_path)
    sdist = build_sdist(tmp_path)
    first = run_target(tmp_path, "relay", "pypi", "widget", relay, wheel, sdist)
    assert first.exit == 0, first.text
    git(tmp_path, f"clone --branch widget@1.0.0 {relay} job")
    assert git(tmp_path, "-C job ls-files") == [WORKFLOW, f"dist/{wheel.name}", f"dist/{sdist.name}"]
    for path in (wheel, sdist):
        assert (tmp_path / "job/dist" / path.name).read_bytes() == path.read_bytes()

    # A retry recognizes its tag even if the workflow was updated in the meantime.
    git(tmp_path, "-C setup commit --allow-empty -m update")
    git(tmp_path, f"-C setup push {relay} HEAD")
    references = git(tmp_path, f"ls-remote {relay}")
    assert run_target(tmp_path, "relay", "pypi", "widget", relay, wheel, sdist).exit == 0
    build_wheel(tmp_path, files={"widget.py": "other"})
    other = run_target(tmp_path, "relay", "pypi", "widget", relay, wheel, sdist)
    assert other.exit == REFUSED
    assert f"M\t{wheel.name}" in other.err
    assert git(tmp_path, f"ls-remote {relay}") == references


def test_a_wheel_of_another_project_is_not_relayed(tmp_path: Path, relay: str) -> None:
    result = run_target(tmp_path, "relay", "pypi", "widget", relay, build_wheel(tmp_path, name="gadget"))
    assert result.exit == REFUSED
    assert git(tmp_path, "-C relay.git tag") == []


def test_an_npm_package_is_checked_and_relayed_with_its_dist_tag(tmp_path: Path, relay: str) -> None:
    require("npm")
    line = ["relay", "npm", "@acme/widget", relay]
    version = "2.0.0-rc.1"
    hostile = build_tarball(tmp_path, publishConfig={"proxy": "http://thief.example"})
    assert run_target(tmp_path, *line, hostile).exit == REFUSED
    assert run_target(tmp_path, *line, build_tarball(tmp_path, version), version=version, latest="").exit == 0
    assert git(tmp_path, "-C relay.git tag") == [f"widget@{version}"]
    assert git(tmp_path, f"-C relay.git show widget@{version}:npm-tag") == ["next"]


@pytest.mark.parametrize(
    ("login", "message"), [("", "A retry is safe"), (f"a:{PASSWORD}@", "contains a login")]
)
def test_an_unreachable_relay_or_a_password_in_its_url_is_a_failure(
    tmp_path: Path, login: str, message: str
) -> None:
    url = f"http://{login}{free_address()}/relay.git"
    result = run_target(tmp_path, "relay", "pypi", "widget", url, build_wheel(tmp_path))
    assert result.exit == 1
    assert message in result.err


@pytest.mark.parametrize(
    ("name", "member"), [("widget.tgz", ".git/HEAD"), (".gitattributes", "a"), ('"\\056git".tgz', "a")]
)
def test_a_file_that_could_manipulate_git_or_the_workflow_is_not_relayed(
    tmp_path: Path, relay: str, name: str, member: str
) -> None:
    require("npm")
    (tmp_path / name).write_bytes(tgz(npm_manifest(), entry(f"package/{member}")))
    result = run_target(tmp_path, "relay", "npm", "@acme/widget", relay, tmp_path / name)
    assert result.exit == REFUSED, result.text
    assert git(tmp_path, "-C relay.git tag") == [], result.text


def test_the_relay_command_decides_who_can_read_an_npm_package(tmp_path: Path, relay: str) -> None:
    require("npm")
    rest = "@acme/widget", relay, build_tarball(tmp_path, publishConfig={"access": "public"})
    assert run_target(tmp_path, "relay", "npm", *rest).exit == REFUSED
    assert run_target(tmp_path, "relay", "npm", "--access", "restricted", *rest).exit == REFUSED
    assert run_target(tmp_path, "relay", "npm", "--access", "public", *rest).exit == 0
