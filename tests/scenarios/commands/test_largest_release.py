# SPDX-License-Identifier: Apache-2.0
"""Whatever can be approved can also be held, lifted, and revoked."""

import subprocess
from pathlib import Path

import pytest

from quorumseal.kernel.statements import MAX_ARTIFACTS
from quorumseal.replay.statement_checks import MAX_FILE_LIST_BYTES, file_list_bytes
from tests.harness.documents import subject
from tests.harness.process_org import THREE, ProcessOrg
from tests.verifier_go.programs import programs

pytestmark = pytest.mark.deep("extended")

DETAILS = f"--reason 'It contains malware.' --ticket {'T' * 200} --yes"


def longest_names(count: int, directory: str) -> list[str]:
    """Return file names whose list has exactly the largest size."""
    names = [f"{directory}{number:03}" for number in range(count)]
    length, longer = divmod(MAX_FILE_LIST_BYTES - file_list_bytes(map(subject, names)), count)
    return [name + "a" * (length + (number < longer)) for number, name in enumerate(names)]


def write_files(directory: Path, names: list[str]) -> None:
    for name in names:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(name[-200:] + str(names.index(name)))


@pytest.mark.parametrize(
    ("count", "directory"), [(MAX_ARTIFACTS, ""), (460, "d" * 240 + "/")], ids=["most files", "longest names"]
)
def test_the_largest_release_can_be_held_lifted_and_revoked(
    team: ProcessOrg, count: int, directory: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    go_verifier = programs(tmp_path_factory).verifier
    team.create_organization()
    names = longest_names(count, directory)
    for name in (*THREE, "consumer"):
        write_files(team.computer(name) / "dist", names)

    def verify_with_both() -> list[str | None]:
        team.publish("--status")
        arguments = "dist --bundle widget@1.0.quorumseal.json --trust trust.json --status status.json --json"
        by_python = team.run("consumer", f"verify {arguments}", exit_code=None)
        by_go = team.spawn_shell("consumer", f"{go_verifier} {arguments}", stdout=subprocess.PIPE)
        return [result.json.get("code") for result in (by_python, team.finish(by_go, exit_code=None))]

    write_files(team.computer("alice") / "larger", [f"{names[0]}a", *names[1:]])
    refusal = team.run("alice", "request widget@1.0 larger --no-upload --yes", exit_code=3)
    assert "The list of files is larger than 262,144 bytes" in refusal.text

    team.run("alice", "request widget@1.0 dist --no-upload --yes")
    for name in "bob", "carol":
        team.run(name, "approve widget@1.0 dist --yes")
    team.publish("widget@1.0")
    assert verify_with_both() == [None, None]

    for name in "bob", "carol":
        team.run(name, f"hold widget@1.0 {DETAILS}", exit_code=None)
    assert verify_with_both() == ["release.held", "release.held"]

    team.run("alice", f"request widget@1.0 dist --lift --no-upload {DETAILS} --accept-warnings lift")
    for name in "bob", "carol":
        team.run(name, "approve widget@1.0 dist --yes --accept-warnings lift")
    team.publish("widget@1.0")
    assert verify_with_both() == [None, None]

    for name in "bob", "carol":
        team.run(name, f"revoke widget@1.0 {DETAILS}", exit_code=None)
    assert verify_with_both() == ["release.revoked", "release.revoked"]
