# SPDX-License-Identifier: Apache-2.0
"""``fetch`` and ``policy show --trust`` replace only an earlier file of the kind that they write."""

from pathlib import Path

import pytest

from quorumseal.rpc.transfer_files import SignedItem, write_transfer_file
from tests.harness.cli_org import CliOrg
from tests.harness.other_files import OTHER_FILES, status_of_another_organization

pytestmark = pytest.mark.slow

OUTPUTS = [
    ("fetch --status --to {}", "status.json"),
    ("fetch widget@1.0 --to {}", "status.json"),
    ("fetch widget@1.0 --to {}", "widget@1.0.quorumseal.json"),
    ("fetch --log {}/log.transfer", "log.transfer"),
    ("policy show --trust {}/trust.json", "trust.json"),
    ("policy show --trust {}/trust.json", "trust.status.json"),
]


@pytest.fixture
def directory(people: CliOrg, tmp_path: Path) -> Path:
    people.org.release()
    (tmp_path / "out").mkdir()
    return tmp_path / "out"


def check_refused(people: CliOrg, line: str, file: Path, contents: bytes) -> None:
    file.write_bytes(contents)

    refused = people.refused("alice", line, exit_code=2)

    assert f"{file} was not replaced" in refused.text
    assert "Choose another name" in refused.text
    assert file.read_bytes() == contents
    assert list(file.parent.iterdir()) == [file]


@pytest.mark.parametrize(("line", "name"), OUTPUTS)
def test_a_file_of_another_kind_is_kept_and_nothing_is_written(
    people: CliOrg, directory: Path, line: str, name: str
) -> None:
    for contents in OTHER_FILES.values():
        check_refused(people, line.format(directory), directory / name, contents)


@pytest.mark.parametrize(("line", "name"), OUTPUTS)
def test_an_earlier_file_is_replaced_even_if_it_is_truncated(
    people: CliOrg, directory: Path, line: str, name: str
) -> None:
    file = directory / name
    for _ in range(2):
        people.run("alice", line.format(directory))

    for size in 60, 10, 0:
        file.write_bytes(file.read_bytes()[:size])
        people.run("alice", line.format(directory))
        assert file.stat().st_size > 60


def test_fetch_keeps_the_status_file_of_another_organization(people: CliOrg, directory: Path) -> None:
    line = f"fetch --status --to {directory}"
    check_refused(people, line, directory / "status.json", status_of_another_organization())


def test_a_log_export_does_not_replace_a_veto_that_was_signed_offline(
    people: CliOrg, directory: Path
) -> None:
    file = directory / "signed.transfer"
    write_transfer_file(str(file), [SignedItem(envelope=people.org.signed_veto())])
    check_refused(people, f"fetch --log {file}", file, file.read_bytes())


@pytest.mark.parametrize("name", ["widget@1.0.quorumseal.json", "widget@1.0.signatures"])
def test_fetch_keeps_a_file_that_has_the_name_of_an_output_however_the_directory_is_spelled(
    people: CliOrg, directory: Path, name: str
) -> None:
    (directory / name).write_bytes(b"a key")

    people.refused("alice", f"fetch widget@1.0 --to {directory}/new/..", exit_code=2)

    assert (directory / name).read_bytes() == b"a key"
