# SPDX-License-Identifier: Apache-2.0
"""Runs the guides for approving a release, auditing a period, and exporting an audit pack."""

import io
import json
import re
import shutil
import tarfile

import pytest

from auditor.queries.catalog import QUERIES
from tests.docs.guide import DOCS, Guide
from tests.harness.process_org import OPERATOR, ProcessOrg


def request(team: ProcessOrg, version: str, options: str, seconds: int = 30, **manifest: object) -> None:
    """Build a small npm package on Alice's computer, and have her request its release."""
    files = {
        "package.json": json.dumps({"name": "widget", "version": version, **manifest}, indent=2),
        "index.js": f"exports.timeoutSeconds = {seconds};",
    }
    with tarfile.open(team.computer("alice") / f"widget-{version}.tgz", "w:gz") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(f"package/{name}")
            member.size = len(text) + 1
            archive.addfile(member, io.BytesIO(f"{text}\n".encode()))
    team.run("alice", f"request widget@{version} widget-{version}.tgz {options} --yes")


def run_approval_guide(team: ProcessOrg) -> None:
    guide = Guide("how-to/approve.md", team)
    request(team, "1.0", "--ticket CHG-1017")
    for name in ("bob", "carol"):
        team.run(name, "approve widget@1.0 --yes")
    request(team, "1.1", "--ticket CHG-1042 --reason 'Raise the timeout.'", 60)
    for command in ("list", "review widget@1.1", "review widget@1.1 --diff", "approve widget@1.1"):
        guide.run("bob", f"quorumseal {command}")
    team.run("carol", "approve widget@1.1 --yes")

    accept = "--accept-warnings controlling-file --reason 'Parses durations.'"
    request(team, "1.2", f"--ticket CHG-1057 {accept}", 60, dependencies={"ms": "2.1.3"})
    guide.run("bob", "quorumseal approve widget@1.2")
    guide.run("carol", "quorumseal approve widget@1.2")

    request(team, "1.3", "--no-approve", 60, scripts={"postinstall": "node setup.js"})
    guide.run("bob", "quorumseal reject")
    guide.check_all_ran()


def run_audit_guides(team: ProcessOrg) -> None:
    accept = "--accept-warnings install-script --reason"
    scripts = {"postinstall": "node build.js"}
    request(
        team,
        "1.4",
        f"{accept} 'Builds the native module.'",
        60,
        dependencies={"ms": "2.1.3"},
        scripts=scripts,
    )
    team.run("bob", f"approve widget@1.4 --yes {accept} 'I read the script.'")
    team.run("carol", f"approve widget@1.4 --yes {accept} 'Bob reviewed the script.'")

    guide = Guide("how-to/audit.md", team)
    team.run("alice", f"policy edit {team.write_policy_with_product('alice', 'gadget')} --yes")
    team.sign_proposal("bob")
    invitation = re.findall(r"olga@acme@\S+", guide.run(OPERATOR, "quorumseal coordinator invite"))[0]
    guide.values["olga@acme@coordinator.acme.example:7443/..."] = invitation
    guide.run("olga", "quorumseal join")
    guide.run("olga", "quorumseal audit check", exit_code=3)
    for command in ("query approvals", "query self-approvals", "query people"):
        guide.run("olga", f"quorumseal audit {command}")
    guide.run("olga", "quorumseal audit check --html", exit_code=3)
    guide.run("olga", "quorumseal audit query releases")
    guide.run("olga", "quorumseal show")
    team.run("olga", "fetch widget@1.2")
    guide.run("olga", "quorumseal audit check --against", exit_code=3)

    guide.run("bob", "quorumseal audit export")
    shutil.copytree(team.computer("bob") / "pack", team.computer("consumer") / "pack")
    guide.run("consumer", "quorumseal audit check", exit_code=3)
    guide.run("consumer", "quorumseal audit query")
    guide.run("bob", "quorumseal fetch")
    team.copy_to("consumer", team.computer("bob") / "log.transfer")
    guide.run("consumer", "quorumseal audit check", exit_code=3)
    guide.check_all_ran()


@pytest.mark.deep("guides")
def test_the_guides_for_approvers_and_auditors_work_as_shown(team: ProcessOrg) -> None:
    run_approval_guide(team.create_organization())
    run_audit_guides(team)


def test_the_reference_names_every_query_and_column() -> None:
    named = set(re.findall("`([a-z0-9_-]+)[ A-Z]*`", (DOCS / "reference/audit-queries.md").read_text()))
    queries = [query for query, _ in QUERIES.values()]
    assert {*QUERIES, *(column for query in queries for column in query.columns.split())} <= named
