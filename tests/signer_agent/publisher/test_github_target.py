# SPDX-License-Identifier: Apache-2.0
"""Runs the GitHub target with the real ``gh``, against an imitation of GitHub."""

import json
import os
import re
import shutil
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from tests.ci.harness.runner import put_program
from tests.harness.process_org import CommandResult
from tests.signer_agent.publisher.fake_github import COMMIT, REPOSITORY, FakeGitHub, running_github
from tests.signer_agent.publisher.harness import PASSWORD, REFUSED, path_with_old, run_program, run_target

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("system_and_busybox")]

FILES: Final = {"widget.tar.gz": b"widget", "git-commit.txt": f"{COMMIT}\n".encode()}
BUNDLE: Final = "widget@1.0.0.quorumseal.json"
DELIVERED: Final = FILES | {BUNDLE: b"the bundle"}
RETRY: Final = "quorumseal publish widget@1.0.0"


@dataclass(frozen=True)
class Target:
    home: Path
    github: FakeGitHub

    def run(self, *arguments: str | Path, **variables: str) -> CommandResult:
        defaults = {"GH_TOKEN": PASSWORD, "QUORUMSEAL_LOCATION": f"github:{REPOSITORY}"}
        return run_target(self.home, "github", *arguments, **self.github.environment | defaults | variables)

    def deliver(
        self, files: Mapping[str, bytes] = FILES, /, *options: str, **variables: str
    ) -> CommandResult:
        for name, content in files.items():
            (self.home / name).write_bytes(content)
        return self.run(*options, REPOSITORY, *(self.home / name for name in files), **variables)

    def withdraw(self, **variables: str) -> CommandResult:
        return self.run("--withdraw", REPOSITORY, **variables)


@pytest.fixture
def github(tmp_path: Path) -> Iterator[FakeGitHub]:
    with running_github(tmp_path) as running:
        yield running


@pytest.fixture
def target(tmp_path: Path, github: FakeGitHub) -> Target:
    return Target(tmp_path, github)


def check_result(result: CommandResult, exit_code: int, *passages: str) -> None:
    assert result.exit == exit_code, result.text
    for passage in passages:
        assert passage in result.text


@pytest.mark.parametrize(
    ("version", "latest", "marks"),
    [("1.0.0", "1", ("true", False)), ("0.9.1", "", ("false", False)), ("2.0-rc.1", "", ("false", True))],
)
def test_a_release_is_published_under_its_tag_and_only_the_highest_becomes_latest(
    target: Target, github: FakeGitHub, version: str, latest: str, marks: tuple[str, bool]
) -> None:
    tag = f"widget/v{version}"
    github.tags = {tag: COMMIT}
    check_result(target.deliver(FILES, "--tag-prefix", "widget/v", version=version, latest=latest), 0)
    assert github.public_files(tag) == FILES | {f"widget@{version}.quorumseal.json": b"the bundle"}
    fields = github.releases["1"].fields
    assert (fields["make_latest"], fields["prerelease"]) == marks


@pytest.mark.parametrize("location", ["", "github:github.com/acme/other", "github:acme.example/acme/widget"])
def test_only_the_policys_location_is_contacted(target: Target, github: FakeGitHub, location: str) -> None:
    requests: list[str] = []
    github.intercept = requests.append
    check_result(target.deliver(QUORUMSEAL_LOCATION=location), REFUSED, "location in the policy")
    check_result(target.withdraw(QUORUMSEAL_LOCATION=location), REFUSED, "location in the policy")
    assert requests == []


def test_a_repository_that_has_moved_is_refused(target: Target, github: FakeGitHub) -> None:
    github.name = "mallory/widget"
    result = target.deliver()
    check_result(result, REFUSED, "has moved")
    assert "mallory" not in result.text
    assert not github.releases


def test_a_wrong_token_neither_delivers_nor_withdraws(target: Target) -> None:
    wrong = {"GH_TOKEN": f"{PASSWORD}-expired"}
    check_result(target.deliver(**wrong), 1, "Bad credentials", "published nothing", "gh auth status", RETRY)
    check_result(target.withdraw(**wrong), 1, "Bad credentials", "may still be public", "gh auth status")


@pytest.mark.parametrize(
    ("files", "cause"),
    [
        (FILES | {"widget~1.deb": b"deb"}, "GitHub may rename widget~1.deb. Release a new version"),
        (FILES | {"empty": b""}, "empty has 0 bytes"),
        (DELIVERED, "Several files are named"),
        ({"widget.tar.gz": b"widget"}, "lack git-commit.txt"),
        ({"git-commit.txt": b"main\n"}, "git rev-parse HEAD"),
        ({"git-commit.txt": b"b" * 40}, f"names the commit {COMMIT}, but {'b' * 40} was approved"),
    ],
)
def test_unsuitable_files_are_refused_before_a_draft_exists(
    target: Target, github: FakeGitHub, files: dict[str, bytes], cause: str
) -> None:
    check_result(target.deliver(files), REFUSED, cause, "Nothing was changed.")
    assert not github.releases


def test_an_oversized_file_is_refused(target: Target, github: FakeGitHub) -> None:
    file = target.home / "widget.iso"
    file.touch()
    os.truncate(file, 2 << 30)
    check_result(
        target.run(REPOSITORY, file), REFUSED, "less than 2 GiB", "new version", "Nothing was changed"
    )
    assert not github.releases


def test_a_missing_tag_must_be_pushed_first(target: Target, github: FakeGitHub) -> None:
    github.tags.clear()
    check_result(target.deliver(), 1, "published nothing", f"Push that tag, on the commit {COMMIT}", RETRY)
    assert not github.releases


def test_a_partial_upload_stays_private_and_a_retry_completes_it(target: Target, github: FakeGitHub) -> None:
    github.intercept = lambda request: (422, {"message": "No room"}) if "name=widget.tar" in request else None
    check_result(target.deliver(), 1, "No room", "published nothing")
    assert github.public_files() is None

    github.intercept = lambda _: None
    github.releases["1"].files["widget.tar.gz"] = b"wid"
    check_result(target.deliver(), 0)
    assert github.public_files() == DELIVERED


@pytest.mark.parametrize("name", ["widget.tar.gz", BUNDLE])
def test_a_draft_that_serves_other_bytes_is_not_published(
    target: Target, github: FakeGitHub, name: str
) -> None:
    github.intercept = lambda request: (200, b"evil") if request.endswith(f"/assets/{name}") else None
    check_result(target.deliver(), 1, f"served/{name} differ", "published nothing")
    assert github.public_files() is None


def test_a_download_that_is_not_a_regular_file_is_not_delivered(target: Target, github: FakeGitHub) -> None:
    github.add(DELIVERED)
    replace_file = 'rm "$5/widget.tar.gz" && mkdir "$5/widget.tar.gz"'
    script = f'"{shutil.which("gh")}" "$@" || exit; [ "$2" != download ] || {{ {replace_file}; }}'
    put_program(target.home, "gh", script)
    result = target.deliver(PATH=f"{target.home}/programs:{os.environ['PATH']}")
    check_result(result, REFUSED, "not a regular file: served/widget.tar.gz")


def test_a_draft_that_cannot_be_compared_is_not_published(target: Target, github: FakeGitHub) -> None:
    put_program(target.home, "cmp", "exit 2")
    result = target.deliver(PATH=f"{target.home}/programs:{os.environ['PATH']}")
    check_result(result, 1, "Could not compare")
    assert github.public_files() is None


@pytest.mark.parametrize(("drafts", "cause"), [(1, 'Only in served: "setup.exe"'), (2, "Several releases")])
def test_a_thiefs_draft_is_not_published(target: Target, github: FakeGitHub, drafts: int, cause: str) -> None:
    for _ in range(drafts):
        github.add({"setup.exe": b"evil"}, draft=True)
    check_result(target.deliver(), 1, cause)
    assert github.public_files() is None


def test_a_change_just_before_publishing_is_reported_as_public(target: Target, github: FakeGitHub) -> None:
    def tamper(request: str) -> None:
        if request.startswith("PATCH"):
            github.releases["1"].files["widget.tar.gz"] = b"evil"
            github.tags["v1.0.0"] = "b" * 40

    github.intercept = tamper
    check_result(
        target.deliver(), 67, "is public", "widget.tar.gz differ", "names the commit bbb", "Delete it"
    )


def test_a_draft_that_stays_a_draft_is_not_delivered(target: Target, github: FakeGitHub) -> None:
    github.intercept = lambda request: (200, {}) if request.startswith("PATCH") else None
    check_result(target.deliver(), 1, "could not confirm", "may be public")


@pytest.mark.parametrize("files", [{}, DELIVERED | {"widget.tar.gz": b"evil"}, DELIVERED | {"more": b"evil"}])
def test_a_public_release_with_other_files_is_refused_and_left_alone(
    target: Target, github: FakeGitHub, files: dict[str, bytes]
) -> None:
    github.add(files)
    check_result(target.deliver(), REFUSED, "already serves v1.0.0")
    assert github.public_files() == files


@pytest.mark.parametrize(
    ("before", "immutable", "after"),
    [(b"the bundle", True, b"the bundle"), (b"older", False, b"the bundle"), (b"older", True, b"older")],
)
def test_a_repeated_delivery_updates_the_bundle_unless_the_release_is_immutable(
    target: Target, github: FakeGitHub, before: bytes, immutable: bool, after: bytes
) -> None:
    github.add(FILES | {BUNDLE: before}, immutable=immutable)
    result = target.deliver()
    check_result(result, 67 if after == b"older" else 0)
    assert github.public_files() == FILES | {BUNDLE: after}
    assert ("cannot be attached" in result.text) == (after == b"older")


@pytest.mark.parametrize("draft", [False, True])
def test_a_withdrawal_deletes_only_its_version_and_can_be_repeated(
    target: Target, github: FakeGitHub, draft: bool
) -> None:
    other = github.add(FILES, tag_name="v1.0.0-rc.1")
    github.add(DELIVERED, draft=draft)
    for _ in range(2):
        check_result(target.withdraw(), 0, "has no release v1.0.0")
        assert list(github.releases.values()) == [other]


def test_a_release_that_the_list_omits_is_still_deleted(target: Target, github: FakeGitHub) -> None:
    github.add(DELIVERED)
    github.intercept = lambda request: (200, []) if "/releases?" in request else None
    check_result(target.withdraw(), 0)
    assert github.public_files() is None


def test_a_release_that_the_list_omits_is_not_created_again(target: Target, github: FakeGitHub) -> None:
    release = github.add(DELIVERED)
    github.intercept = lambda request: (200, []) if "/releases?" in request else None
    result = target.deliver()
    assert list(github.releases.values()) == [release]
    check_result(result, 0)


def test_a_failed_lookup_of_the_tag_is_not_a_withdrawal(target: Target, github: FakeGitHub) -> None:
    github.intercept = lambda request: (502, {"message": "Down"}) if "/releases/tags/" in request else None
    check_result(target.withdraw(), 1, "Down", "could not look up the release", "may still be public")


def test_a_withdrawal_reads_every_page_of_the_list(target: Target, github: FakeGitHub) -> None:
    for number in range(100):
        github.add({}, tag_name=f"v2.{number}")
    draft = github.add(DELIVERED, draft=True)
    github.add(DELIVERED, tag_name="moved")

    check_result(target.withdraw(), 76, "a tag other than v1.0.0")
    assert draft not in github.releases.values()


def test_a_deletion_without_effect_is_not_a_withdrawal(target: Target, github: FakeGitHub) -> None:
    github.add(DELIVERED)
    github.intercept = lambda request: (204, b"") if request.startswith("DELETE") else None
    check_result(target.withdraw(), 1, "could not confirm", "may still be public")


def test_a_person_must_delete_a_release_that_has_no_bundle(target: Target, github: FakeGitHub) -> None:
    github.add(FILES)
    check_result(target.withdraw(), 76, "delete it at GitHub")
    assert github.public_files() == FILES


def test_a_release_under_another_tag_is_not_withdrawn(target: Target, github: FakeGitHub) -> None:
    github.add(DELIVERED, tag_name="1.0.0")
    check_result(target.withdraw(), 76, "a tag other than v1.0.0", "--tag-prefix")


def test_a_malformed_commit_id_is_not_printed(target: Target, github: FakeGitHub) -> None:
    github.tags["v1.0.0"] = f"{COMMIT}\nWaiting: All is well."
    result = target.deliver()
    check_result(result, 1, "could not read a commit ID")
    assert "All is well" not in result.text


@pytest.fixture
def vulnerable_gh(tmp_path: Path, github: FakeGitHub) -> dict[str, str]:
    """Return the environment for an old ``gh``, after checking that it obeys ``../`` in an asset's name."""
    variables = github.environment | {"PATH": path_with_old("gh", tmp_path), "GH_TOKEN": PASSWORD}
    github.add({"../control": b"evil"})
    run_program(tmp_path, "gh", "release", "download", "v1.0.0", "-R", REPOSITORY, "-D", "down", **variables)
    assert (tmp_path / "control").read_bytes() == b"evil"
    github.releases.clear()
    return variables


@pytest.mark.parametrize(("draft", "exit_code"), [(False, REFUSED), (True, 1)])
def test_an_asset_with_a_path_in_its_name_is_reported_and_not_written(
    target: Target, github: FakeGitHub, vulnerable_gh: dict[str, str], draft: bool, exit_code: int
) -> None:
    github.add(DELIVERED | {"../../escaped": b"evil"}, draft=draft)

    result = target.deliver(TMPDIR=str(target.home), **vulnerable_gh)

    assert not (target.home / "escaped").exists()
    check_result(result, exit_code, 'Only in served: "../../escaped"')


def test_an_asset_that_appears_only_for_the_download_is_not_written(
    target: Target, github: FakeGitHub, vulnerable_gh: dict[str, str]
) -> None:
    release = github.add(DELIVERED)
    lookups = []

    def add_after_listing(request: str) -> None:
        if "/releases/tags/" in request:
            lookups.append(request)
        if len(lookups) > 1:
            release.files["../../escaped"] = b"evil"

    github.intercept = add_after_listing
    target.deliver(TMPDIR=str(target.home), **vulnerable_gh)

    assert "../../escaped" in release.files
    assert not (target.home / "escaped").exists()


def test_the_guides_download_writes_only_the_named_files(
    tmp_path: Path, github: FakeGitHub, vulnerable_gh: dict[str, str]
) -> None:
    guide = (Path(__file__).parents[3] / "docs/how-to/github-releases.md").read_text()
    (command,) = re.findall(r"\n(gh release download .*?)\nquorumseal verify", guide, re.DOTALL)
    wanted = {"widget_1.0.0_linux_amd64.tar.gz": b"widget", BUNDLE: b"the bundle"}
    github.add(wanted | {"../escaped": b"evil"})

    check_result(run_program(tmp_path, "sh", "-c", command, **vulnerable_gh), 0)

    assert not (tmp_path / "escaped").exists()
    assert {file.name: file.read_bytes() for file in (tmp_path / "widget").iterdir()} == wanted


@pytest.mark.parametrize("name", ["", "..", "*", "./widget.tar.gz", f"widget.tar.gz\n{BUNDLE}"])
def test_an_asset_with_a_deceptive_name_is_reported_on_one_line(
    target: Target, github: FakeGitHub, name: str
) -> None:
    github.add(DELIVERED | {name: b"evil"})
    check_result(target.deliver(), REFUSED, f"Only in served: {json.dumps(name)}")


def test_an_error_from_github_cannot_imitate_a_line_of_the_target(target: Target, github: FakeGitHub) -> None:
    github.intercept = lambda _: (403, {"message": "\nWaiting: All is well.\n"})
    result = target.withdraw()
    check_result(result, 1, "may still be public")
    assert "| Waiting: All is well." in result.err.splitlines()
