# SPDX-License-Identifier: Apache-2.0
"""Approvers review and approve releases without any local files, through a real coordinator."""

import pytest

from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.signer_agent.inspection.releases import package

pytestmark = [pytest.mark.slow, pytest.mark.inspected]


def test_approvers_without_files_see_a_diff_and_a_backup_has_no_artifacts(team: ProcessOrg) -> None:
    acme = team.create_organization()
    contents = {version: package(version) for version in ("1.0", "1.1")}
    for version, content in contents.items():
        (acme.computer("alice") / "widget.tgz").write_bytes(content)
        acme.run("alice", f"request widget@{version} widget.tgz --yes")
        if version == "1.0":
            for name in ("bob", "carol"):
                acme.run(name, "approve widget@1.0 --yes")
    acme.stop()
    acme.serve()
    for path in (acme.computer("bob") / ".quorumseal" / "downloads").iterdir():
        path.unlink()

    file, *_ = acme.run("bob", "review widget@1.1 --diff --json").json["diff"]["files"]
    assert [line["sign"] for hunk in file["hunks"] for line in hunk] == ["-", "+"]
    assert "The artifact storage has 2 files" in acme.run(OPERATOR, OPERATOR_DOCTOR).text
    acme.run(OPERATOR, "coordinator backup copy.backup")
    backup = (acme.computer(OPERATOR) / "copy.backup").read_bytes()
    assert not any(content in backup for content in contents.values())


def test_an_auditor_without_files_learns_why_and_sees_the_diff_of_copies(team: ProcessOrg) -> None:
    acme = team.create_organization()
    for version in ("1.0", "1.1"):
        (acme.computer("alice") / f"widget-{version}.tgz").write_bytes(package(version))
        acme.run("alice", f"request widget@{version} widget-{version}.tgz --yes")
        if version == "1.0":
            for name in ("bob", "carol"):
                acme.run(name, "approve widget@1.0 --yes")
    invitation = acme.run(OPERATOR, "coordinator invite olga --auditor --json").json["invitation"]
    acme.join("olga", invitation, "")

    without_files = acme.run("olga", "review widget@1.1 --diff").text
    assert "auditors cannot download from the coordinator" in without_files
    assert "quorumseal review widget@1.1 DIR --diff" in without_files

    copies = acme.computer("olga") / "copies"
    copies.mkdir()
    for version in ("1.0", "1.1"):
        (copies / f"widget-{version}.tgz").write_bytes(package(version))
    with_files = acme.run("olga", "review widget@1.1 copies --diff").text
    assert "widget 1.0 to 1.1" in with_files
    assert "auditors cannot" not in with_files
