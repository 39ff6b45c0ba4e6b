# SPDX-License-Identifier: Apache-2.0
"""Tests that a request names the files of another version at once, and lets honest releases through."""

import pytest
from signer_agent.requests.leftover_files import find_leftovers

from tests.harness.cli_org import CliOrg

ACCEPT = "--accept-warnings other-version"


@pytest.mark.parametrize(
    ("version", "own", "leftover"),
    [
        ("1.1", "widget-1.1.tar.gz", "widget-1.0.tar.gz"),
        ("1.1", "widget-1.1-py3-none-any.whl", "widget-1.10-py3-none-any.whl"),
        ("1.1", "widget-1.1.tar.gz", "widget-1.0.1.tar.gz"),
        ("1.1", "widget-1.1.tar.gz", "widget-1.1rc1.tar.gz"),
        ("1.1", "widget-1.1.tar.gz", "widget-1.1.dev0.tar.gz"),
        ("1.0-rc.2", "widget-1.0rc2.tar.gz", "widget-1.0rc1.tar.gz"),
        ("1.0.0-beta.1", "widget-1.0b1.tar.gz", "widget-1.0a1.tar.gz"),
        ("v1.1", "widget-1.1.tar.gz", "widget-1.0.tar.gz"),
        ("1.1", "linux/widget-v1.1-amd64.zip", "linux/widget-v1.0-amd64.zip"),
        ("1.1-2", "widget_1.1-2_all.deb", "widget_1.0-2_all.deb"),
        ("2027.01", "widget-2027.1.tar.gz", "widget-2026.12.tar.gz"),
    ],
)
def test_a_file_that_differs_only_in_its_version_is_left_over(version: str, own: str, leftover: str) -> None:
    assert find_leftovers(version, [own, leftover, "README.md"]) == {leftover}


@pytest.mark.parametrize(
    ("version", "names"),
    [
        ("1.0-rc.1", "widget-1.0-rc.1.tar.gz widget-1.0rc1.tar.gz"),
        ("1.0.0-alpha.0", "widget-1.0.0-alpha.0.zip widget-1.0a0.zip"),
        ("v1.0", "widget-1.0.zip widget-v1.0.zip widget-1.0.0.zip"),
        ("1.1-2", "widget_1.1-2_all.deb widget_1.1.orig.tar.gz widget_1.1-2.debian.tar.xz"),
        ("1.1rc1", "widget-1.1rc1.tar.gz widget_1.1~rc1-1_all.deb widget-1.1-0.1.rc1.noarch.rpm"),
        ("1.1", "widget-1.1.zip widget-1.1-dev.zip widget-1.1-bin.zip widget-1.1-arm64.zip"),
        ("1.1", "widget-1.1.zip widget.zip widget-latest.zip SHA256SUMS"),
        ("1.1", "widget-1.1.zip zlib-1.2.zip zlib-1.3.zip"),
        ("1.1", "widget-1.1-python3.11.zip widget-1.1-python3.12.zip"),
        ("1.1", "widget-1.1.zip widget-1.0-to-1.1.zip compatibility/widget-1.0.zip"),
        ("1.1", "docs/1.0/index.html docs/1.1/index.html"),
        ("1.1", "widget-1.1rc2.zip"),
        ("nightly", "widget.zip widget-1.0.zip widget-1.1.zip"),
    ],
)
def test_an_honest_release_has_no_leftovers(version: str, names: str) -> None:
    assert find_leftovers(version, names.split()) == set()


def build_two_versions(people: CliOrg) -> None:
    people.build(b"old", "dist/widget-1.0.txt")
    people.build(b"new", "dist/widget-1.1.txt")


@pytest.mark.slow
@pytest.mark.parametrize("command", ["request", "break-glass"])
def test_leftovers_are_named_before_the_review(people: CliOrg, command: str) -> None:
    build_two_versions(people)
    line = f"{command} widget@1.1 dist --reason Fix. --yes"

    refused = people.refused("rita", line, exit_code=2)

    assert "a version other than 1.1: dist/widget-1.0.txt." in refused.text
    assert ACCEPT in refused.text
    assert not refused.out

    (people.directory / "dist/widget-1.0.txt").unlink()
    assert "You requested" in people.run("rita", line).text


@pytest.mark.slow
def test_files_that_were_included_on_purpose_are_not_questioned_again(people: CliOrg) -> None:
    build_two_versions(people)
    people.run("rita", f"request widget@1.1 dist --yes {ACCEPT}")

    assert "already requested" in people.run("bob", "request widget@1.1 dist --yes").text


@pytest.mark.slow
def test_the_files_of_a_canceled_request_are_questioned_again(people: CliOrg) -> None:
    build_two_versions(people)
    people.run("rita", f"request widget@1.1 dist --yes {ACCEPT}")
    people.run("rita", "cancel widget@1.1 --yes")

    assert people.refused("rita", "request widget@1.1 dist --yes", exit_code=2).code == "usage.file"
