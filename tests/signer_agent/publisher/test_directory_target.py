# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal-target directory``, and what all target scripts have in common."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.ci.harness.runner import ROOT, put_program
from tests.harness.host import SHELLCHECK, needs_shellcheck
from tests.harness.process_org import CommandResult
from tests.signer_agent.publisher.harness import REFUSED, run_program, run_target

pytestmark = pytest.mark.usefixtures("system_and_busybox")

BUNDLE = "widget@1.0.0.quorumseal.json"
DELIVERED = {
    f"widget/1.0.0/{name}": text for name, text in {"a": "a", "b": "b", BUNDLE: "the bundle"}.items()
}


def contents(site: Path) -> dict[str, str]:
    return {str(path.relative_to(site)): path.read_text() for path in site.rglob("*") if path.is_file()}


def write(directory: Path, files: dict[str, str]) -> list[Path]:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
        (directory / name).chmod(0o600)
    return [directory / name for name in files]


@pytest.fixture
def site(tmp_path: Path) -> Path:
    (tmp_path / "the site").mkdir()
    return tmp_path / "the site"


@pytest.fixture
def files(tmp_path: Path) -> list[Path]:
    return write(tmp_path, {"a": "a", "linux/b": "b"})


@pytest.mark.slow
def test_delivery_and_withdrawal_can_be_repeated(tmp_path: Path, site: Path, files: list[Path]) -> None:
    older = {"widget/0.9/a": "older"}
    write(site, older)
    for _ in range(2):
        assert run_target(tmp_path, "directory", site, *files).exit == 0
        assert contents(site) == DELIVERED | older
    assert {(site / name).stat().st_mode & 0o777 for name in DELIVERED} == {0o644}
    for _ in range(2):
        assert run_target(tmp_path, "directory", "--withdraw", site).exit == 0
        assert contents(site) == older


@pytest.mark.parametrize("existing", [{"a": "a", "b": "x"}, {"a": "a", "b": "b", "c": "c"}, {"a": "a"}])
@pytest.mark.slow
def test_a_directory_with_other_files_is_neither_changed_nor_withdrawn(
    tmp_path: Path, site: Path, files: list[Path], existing: dict[str, str]
) -> None:
    write(site / "widget/1.0.0", existing)
    assert run_target(tmp_path, "directory", site, *files).exit == REFUSED
    assert run_target(tmp_path, "directory", "--withdraw", site).exit == REFUSED
    assert contents(site / "widget/1.0.0") == existing


@pytest.mark.parametrize("name", ["a", ".hidden"])
@pytest.mark.parametrize(
    "create",
    [Path.mkdir, os.mkfifo, lambda path: path.symlink_to("nowhere")],
    ids=["directory", "pipe", "link"],
)
@pytest.mark.slow
def test_an_entry_that_is_not_a_regular_file_is_refused(
    tmp_path: Path, site: Path, files: list[Path], name: str, create: Callable[[Path], None]
) -> None:
    write(site, DELIVERED)
    entry = site / "widget/1.0.0" / name
    entry.unlink(missing_ok=True)
    create(entry)
    result = run_target(tmp_path, "directory", site, *files)
    assert result.exit == REFUSED
    assert f"{name}\nFind out who" in result.err


@pytest.mark.parametrize("name", ["widget/1.0.0/a", "widget/1.0.0", "widget"])
@pytest.mark.slow
def test_a_link_to_the_approved_bytes_is_refused(
    tmp_path: Path, site: Path, files: list[Path], name: str
) -> None:
    write(site, DELIVERED)
    elsewhere = (site / name).rename(tmp_path / "elsewhere")
    (site / name).symlink_to(elsewhere)
    assert run_target(tmp_path, "directory", site, *files).exit == REFUSED


@pytest.mark.parametrize("name", ["widget/1.0.0", "widget"])
@pytest.mark.slow
def test_a_dangling_link_is_not_reported_as_removed(tmp_path: Path, site: Path, name: str) -> None:
    (site / name).parent.mkdir(exist_ok=True)
    (site / name).symlink_to("nowhere")
    assert run_target(tmp_path, "directory", "--withdraw", site).exit == REFUSED


@pytest.mark.parametrize("program", ["ls", "cmp"])
@pytest.mark.slow
def test_a_directory_that_cannot_be_compared_is_refused(
    tmp_path: Path, site: Path, files: list[Path], program: str
) -> None:
    write(site, DELIVERED)
    put_program(tmp_path, program, "exit 2")
    path = f"{tmp_path}/programs:{os.environ['PATH']}"
    assert run_target(tmp_path, "directory", site, *files, PATH=path).exit == REFUSED


@pytest.mark.slow
def test_a_directory_in_place_of_the_bundle_fails_the_delivery(
    tmp_path: Path, site: Path, files: list[Path]
) -> None:
    existing = {"a": "a", "b": "b", f"{BUNDLE}/index.html": "other"}
    write(site / "widget/1.0.0", existing)
    assert run_target(tmp_path, "directory", site, *files).exit == 1
    assert contents(site / "widget/1.0.0") == existing


@pytest.mark.slow
def test_a_directory_that_another_writer_creates_first_fails_the_delivery(
    tmp_path: Path, site: Path, files: list[Path]
) -> None:
    release = site / "widget/1.0.0"
    put_program(tmp_path, "sync", f'mkdir -p "{release}"; printf other >"{release}/a"')
    path = f"{tmp_path}/programs:{os.environ['PATH']}"
    assert run_target(tmp_path, "directory", site, *files, PATH=path).exit == 1
    assert contents(site) == {"widget/1.0.0/a": "other"}


@pytest.mark.parametrize("name", ["mac/b", BUNDLE])
def test_two_files_with_one_name_are_refused(
    tmp_path: Path, site: Path, files: list[Path], name: str
) -> None:
    assert run_target(tmp_path, "directory", site, *files, *write(tmp_path, {name: "x"})).exit == REFUSED
    assert list(site.iterdir()) == []


@pytest.mark.parametrize(("ending", "code"), [("kill -9 $PPID", -9), ("exit 65", 1)])
@pytest.mark.slow
def test_a_crash_between_two_files_shows_neither_and_a_retry_recovers(
    tmp_path: Path, site: Path, files: list[Path], ending: str, code: int
) -> None:
    """A tool's own exit code 65 must not be passed on, because it would promise that nothing changed."""
    put_program(tmp_path, "install", f'cp "$6" "$4"; {ending}')
    path = f"{tmp_path}/programs:{os.environ['PATH']}"
    assert run_target(tmp_path, "directory", site, *files, PATH=path, TMPDIR=str(tmp_path)).exit == code
    assert contents(site) == ({"widget/.1.0.0.draft/a": "a"} if code < 0 else {})
    assert run_target(tmp_path, "directory", site, *files).exit == 0
    assert contents(site) == DELIVERED


def test_a_missing_directory_is_not_created(tmp_path: Path, files: list[Path]) -> None:
    result = run_target(tmp_path, "directory", tmp_path / "unmounted", *files)
    assert result.exit == 1
    assert not (tmp_path / "unmounted").exists()


@pytest.mark.parametrize(("arguments", "code"), [([], 2), (["--help"], 0), (["directory", "/", "file"], 2)])
def test_running_quorumseal_target_by_hand_prints_its_help(
    tmp_path: Path, arguments: list[str], code: int
) -> None:
    result = run_program(tmp_path, "quorumseal-target", *arguments)
    assert result.exit == code
    assert "only a publisher should run it" in result.text


@pytest.mark.parametrize("system_and_busybox", ["busybox"], indirect=True)
@pytest.mark.slow
def test_the_busybox_fixture_changes_the_utilities_that_a_target_runs(tmp_path: Path) -> None:
    (tmp_path / "startup").write_text("ln --help; exit")
    assert "BusyBox" in run_target(tmp_path, "directory", BASH_ENV=str(tmp_path / "startup")).text


@pytest.mark.slow
@needs_shellcheck
def test_the_shell_scripts_pass_shellcheck(tmp_path: Path) -> None:
    scripts = (ROOT / "signer_agent/publisher/targets").glob("*.sh")
    result = run_program(tmp_path, str(SHELLCHECK), "--external-sources", *scripts)
    assert result.exit == 0
    assert result.out == ""


def withdraw_delivered(home: Path, site: Path) -> CommandResult:
    return run_target(home, "directory", "--withdraw", site, QUORUMSEAL_DELIVERED="1")


@pytest.mark.parametrize("has_other_release", [False, True])
@pytest.mark.slow
def test_a_delivered_release_is_not_withdrawn_from_another_directory(
    tmp_path: Path, site: Path, files: list[Path], has_other_release: bool
) -> None:
    other = tmp_path / "other"
    other.mkdir()
    assert run_target(tmp_path, "directory", site, *files).exit == 0
    if has_other_release:
        assert run_target(tmp_path, "directory", other, *files, version="2.0.0").exit == 0

    for _ in range(2):
        failed = withdraw_delivered(tmp_path, other)
        assert failed.exit == 1
        assert f"{other}/widget/.1.0.0.delivered" in failed.err
    assert contents(site) == DELIVERED

    assert withdraw_delivered(tmp_path, site).exit == 0
    assert contents(site) == {}


@pytest.mark.slow
def test_a_release_that_was_removed_by_hand_counts_as_withdrawn_where_its_marker_is(
    tmp_path: Path, site: Path, files: list[Path]
) -> None:
    assert run_target(tmp_path, "directory", site, *files).exit == 0
    shutil.rmtree(site / "widget/1.0.0")
    assert withdraw_delivered(tmp_path, site).exit == 0

    shutil.rmtree(site / "widget")
    assert withdraw_delivered(tmp_path, site).exit == 1
    (site / "widget/.1.0.0.delivered").mkdir(parents=True)
    assert withdraw_delivered(tmp_path, site).exit == 0


@pytest.mark.slow
def test_the_withdrawal_of_a_release_without_a_marker_can_be_repeated(tmp_path: Path, site: Path) -> None:
    write(site, DELIVERED)
    for _ in range(2):
        assert withdraw_delivered(tmp_path, site).exit == 0
        assert contents(site) == {}


@pytest.mark.slow
def test_a_marker_that_cannot_be_created_does_not_prevent_a_withdrawal(tmp_path: Path, site: Path) -> None:
    write(site, DELIVERED | {"widget/.1.0.0.delivered": "a file"})
    assert withdraw_delivered(tmp_path, site).exit == 0
    assert not (site / "widget/1.0.0").exists()


@pytest.mark.slow
def test_a_release_that_was_never_delivered_needs_no_marker(tmp_path: Path, site: Path) -> None:
    result = run_target(tmp_path, "directory", "--withdraw", site)
    assert result.exit == 0
    assert "There is nothing to remove" in result.out
    assert list(site.iterdir()) == []
