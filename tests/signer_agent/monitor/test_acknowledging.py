# SPDX-License-Identifier: Apache-2.0
"""Follows history and an incident from ``monitor --accept`` to a signed policy, with real processes."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.process_org import OPERATOR, CommandResult, ProcessOrg
from tests.signer_agent.monitor.live_harness import (
    AUDITOR,
    CRITICAL,
    NEWS,
    Auditor,
    change_policy,
    receiving,
    running_git_server,
    shell,
)

pytestmark = pytest.mark.slow


@pytest.fixture
def git(tmp_path: Path) -> Iterator[str]:
    with running_git_server(tmp_path / "git") as url:
        yield url


@pytest.fixture
def auditor(team: ProcessOrg, git: str) -> Iterator[Auditor]:
    """Yield the auditor of an organization whose repository has the tag v0.9 from before the monitor."""
    push_tag(team.create_organization(), git, "v0.9")
    change_policy(
        team, f'[targets.source]\nproduct = "widget"\nlocation = "git:{git}"\nfiles = ["git-commit.txt"]'
    )
    with receiving() as receiver:
        yield Auditor(team, receiver, [git])


def push_tag(team: ProcessOrg, git: str, tag: str) -> None:
    script = f"git init -q; git commit -q --allow-empty -m {tag}; git push -q {git} HEAD:refs/tags/{tag}"
    shell(team.computer("clone"), script)


def propose(team: ProcessOrg, options: str = "") -> CommandResult:
    """Have the auditor draft the list, and alice run the command that the auditor's screen ends with."""
    drafted = team.run(AUDITOR, f"monitor --accept --yes {options}")
    team.copy_to("alice", team.computer(AUDITOR) / "shipped.txt")
    team.run("alice", f"{drafted.out.rpartition('quorumseal ')[2]} --yes")
    return drafted


def texts(auditor: Auditor, exit_code: int) -> list[str]:
    return [finding["text"] for finding in auditor.findings(exit_code=exit_code)]


def test_acknowledging_unapproved_items_needs_a_quorum_of_administrators(
    team: ProcessOrg, auditor: Auditor, git: str
) -> None:
    auditor.start()
    assert "kept The tag v0.9" in propose(team, "--label kept").text
    team.run("alice", "policy sign --yes", exit_code=None)
    assert texts(auditor, 3) == [f"The tag v0.9 of git:{git} was not approved."]
    assert 'Allow without approval (kept): "v0.9"' in team.sign_proposal("bob").text
    assert texts(auditor, 0) == []

    push_tag(team, git, "v6.6")
    assert "bad The tag v6.6" in propose(team).text
    assert texts(auditor, 3) == [f"The tag v6.6 of git:{git} was not approved."]
    signed = team.sign_proposal("carol").text
    assert 'Acknowledge an incident (bad): "v6.6"' in signed
    assert "v0.9" not in signed
    (finding,) = auditor.findings(exit_code=3)
    assert finding["text"] == f"The tag v6.6 of git:{git} is listed as bad, but is still served."
    shell(team.computer("clone"), f"git push -q {git} :refs/tags/v6.6")
    assert texts(auditor, 0) == []

    start = auditor.wait_for_checks(2)
    assert "policy number 4" in auditor.receiver.texts(NEWS)[-1]
    shell(team.computer("clone"), f"git push -q {git} HEAD:refs/tags/v6.6")
    (message,) = auditor.receiver.texts(CRITICAL, start, auditor.wait_for_checks(2))
    assert finding["text"] in message
    auditor.stop()


def test_withholding_or_replacing_the_shipped_list_cannot_clear_an_incident(
    team: ProcessOrg, auditor: Auditor, git: str
) -> None:
    """Without the old list, ``--accept`` would draft a list that forgets the incidents in it."""
    push_tag(team, git, "v6.6")
    team.run(AUDITOR, "monitor --accept --label kept --yes")
    draft = team.computer(AUDITOR) / "shipped.txt"
    lines = draft.read_text().splitlines(keepends=True)
    signed = "".join(line.replace("kept", "bad") if "v6.6" in line else line for line in lines)
    (team.computer("alice") / "shipped.txt").write_text(signed)
    draft.unlink()
    team.run("alice", "policy edit --shipped shipped.txt --yes")
    team.sign_proposal("bob")
    files = (team.computer(OPERATOR) / "quorumseal-coordinator/artifacts").rglob("*")
    (stored,) = (path for path in files if path.is_file() and path.read_bytes() == signed.encode())

    for forged in ("".join(lines), None):
        stored.unlink()
        if forged:
            stored.write_text(forged)
        assert "Nothing was written" in team.run(AUDITOR, "monitor --accept --yes", exit_code=7).text
        assert not draft.exists()
        findings = auditor.findings(exit_code=3)
        assert f"The tag v6.6 of git:{git} was not approved." in [finding["text"] for finding in findings]

    command = "policy edit --shipped shipped.txt"
    assert f'"quorumseal {command}"' in auditor.findings()[-1]["advice"]
    team.run("alice", f"{command} --yes")
    expected = [f"The tag v6.6 of git:{git} is listed as bad, but is still served."]
    assert texts(auditor, 3) == expected
    stored.unlink()
    assert texts(auditor, 3) == expected  # The monitor has kept a verified copy.
