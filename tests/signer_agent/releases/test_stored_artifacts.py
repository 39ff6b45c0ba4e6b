# SPDX-License-Identifier: Apache-2.0
"""Tests how ``request`` uploads files, and how ``approve`` and ``review`` download them."""

import os
import shutil
import time
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace

import pytest

from quorumseal.errors import CoordinatorError
from quorumseal.kernel.documents import Subject
from signer_agent.review.stored_artifacts import download_stored
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, GOOD, START, request, subject
from tests.harness.in_memory_org import POLICY

pytestmark = pytest.mark.slow

DIGEST = sha256(GOOD).digest()
RELEASE = request("rita", POLICY, START)
REQUEST = f"request widget@1.0 {ARTIFACT} --yes"


def request_elsewhere(people: CliOrg) -> None:
    """Request widget 1.0, and leave the approvers without a local copy."""
    people.run("rita", REQUEST)
    (people.directory / ARTIFACT).unlink()


@pytest.mark.parametrize("line", [REQUEST, f"break-glass widget@1.0 {ARTIFACT} --reason Down. --yes"])
def test_a_request_uploads_its_files_unless_told_not_to(people: CliOrg, line: str) -> None:
    assert "The upload is complete" not in people.run("rita", f"{line} --no-upload").text
    assert "upload" not in people.link.calls
    assert "The upload is complete" in people.run("rita", line).text
    assert people.link.artifacts == {DIGEST: GOOD}
    assert len(people.ceremony_states()) == (1 if line == REQUEST else 2)


def test_repeating_an_embargoed_request_does_not_upload_local_files(people: CliOrg) -> None:
    people.run("rita", f"{REQUEST} --no-upload")
    people.run("rita", "request widget@1.0 --yes")
    people.org.change()
    people.run("rita", "request widget@1.0 --yes")
    assert "upload" not in people.link.calls


def test_a_failed_upload_keeps_the_request_and_resumes_even_after_a_policy_change(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> int:
        raise CoordinatorError("storage.no_room", cause="disk")

    with monkeypatch.context() as patch:
        patch.setattr(people.link, "put_artifact", refuse)
        failed = people.run("rita", REQUEST, exit_code=3)
    assert failed.code_and_cause == "storage.no_room disk"
    assert "The request is in the log, but its upload is incomplete" in failed.text
    people.org.change()
    people.run("rita", "request widget@1.0 --yes")
    assert "Your key has already requested" in people.run("rita", REQUEST).text
    assert people.link.artifacts == {DIGEST: GOOD}


def test_a_file_that_is_too_large_is_refused_before_it_is_hashed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.requests.release_request.MAX_FILE_BYTES", 1)
    with monkeypatch.context() as patch:
        patch.setattr("signer_agent.requests.release_request.hash_files", lambda *_: pytest.fail("hashed"))
        assert people.refused("rita", REQUEST).code_and_cause == "storage.no_room file_size"
    people.run("rita", f"{REQUEST} --no-upload")


def test_an_approver_needs_no_files_and_downloads_them_only_once(people: CliOrg) -> None:
    request_elsewhere(people)
    findings = people.run("alice", "review widget@1.0 --json").json["findings"]
    assert [finding["code"] for finding in findings] == ["downloaded"]
    people.run("alice", "approve widget@1.0 --yes")
    assert people.link.calls.count("download") == 1
    assert list(people.directory.iterdir()) == []


def test_a_download_never_replaces_a_local_build(people: CliOrg) -> None:
    people.run("rita", REQUEST)
    people.run("alice", "approve widget@1.0 --yes")
    people.build(b"my own build")
    assert people.refused("carol", "approve widget@1.0 --yes").code == "artifact.other"
    assert "download" not in people.link.calls
    assert (people.directory / ARTIFACT).read_bytes() == b"my own build"


@pytest.mark.parametrize("has_own_file", [True, False], ids=["an extra file", "only another file"])
def test_a_script_that_specifies_its_files_downloads_no_others(people: CliOrg, has_own_file: bool) -> None:
    extra = subject("widget-linux.tar.gz", b"evil")
    line = "approve widget@1.0 dist"
    people.build(GOOD, f"dist/{ARTIFACT}")
    people.link.artifacts[extra.digest.sha256] = b"evil"
    asked = people.org.submit_request(artifacts=(subject(content=GOOD), extra) if has_own_file else (extra,))
    assert "widget-linux.tar.gz, which you did not specify" in people.refused("alice", f"{line} --yes").text
    assert "download" not in people.link.calls
    people.refused("alice", line, "no")  # Having seen the extra file is not the same as specifying it.
    people.build(b"evil", extra.name)  # The current directory may contain it, for example as a test fixture.
    for option in ("", f"--request {asked.digest}"):
        assert "which you did not specify" in people.refused("alice", f"{line} --yes {option}").text
    (people.directory / extra.name).unlink()
    people.run("alice", line, "yes")


def test_a_swapped_file_is_not_reviewed(people: CliOrg) -> None:
    request_elsewhere(people)
    people.link.artifacts[DIGEST] = b"evil"
    answer = people.refused("alice", "approve widget@1.0 --yes")
    assert "does not match its hash" in answer.text
    assert "--accept-warnings files-missing" not in answer.text


def test_a_full_disk_is_explained_and_a_retry_succeeds(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    request_elsewhere(people)
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=0))
        assert "Free up disk space" in people.refused("alice", "approve widget@1.0 --yes").text
    people.run("alice", "approve widget@1.0 --yes")


def test_a_hostile_file_name_never_becomes_a_path(people: CliOrg) -> None:
    people.link.artifacts[DIGEST] = GOOD
    people.force(artifacts=(subject(".ssh/authorized_keys"),))
    people.run("alice", "review widget@1.0")
    assert [path.name for path in people.agent_factory.home("alice").downloads_directory.iterdir()] == [
        DIGEST.hex()
    ]
    assert list(people.directory.parent.rglob("authorized_keys")) == []


def test_a_machine_signer_never_uses_stored_files(people: CliOrg) -> None:
    request_elsewhere(people)
    assert download_stored(people.agent_factory.synced("ci"), RELEASE, [subject()], "") == ([], None)
    assert "files-missing" in people.run("ci", "review widget@1.0 --json").out
    assert "download" not in people.link.calls


def test_downloads_are_deleted_after_a_week_without_use(people: CliOrg) -> None:
    request_elsewhere(people)
    cache = people.agent_factory.home("alice").downloads_directory
    cache.mkdir()
    for name, days in (("old", 8), ("recent", 6)):
        (cache / name).write_bytes(b"x")
        os.utime(cache / name, (0, (people.org.now - days * DAY).timestamp()))
    people.run("alice", "review widget@1.0")
    assert {path.name for path in cache.iterdir()} == {"recent", DIGEST.hex()}


def store_files(people: CliOrg, *sizes: int) -> list[Subject]:
    contents = [os.urandom(size) for size in sizes]
    artifacts = [subject(f"file-{number}", content) for number, content in enumerate(contents)]
    for artifact, content in zip(artifacts, contents, strict=True):
        people.link.artifacts[artifact.digest.sha256] = content
    return artifacts


def test_many_files_cannot_fill_the_disk(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    agent = people.agent_factory.synced("alice")
    cache = agent.home.downloads_directory

    def free() -> int:
        return (1 << 30) + 1000 - sum(path.stat().st_size for path in cache.iterdir())

    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=free()))
    found, failure = download_stored(agent, RELEASE, store_files(people, 500, 400, 200), "")
    assert len(found) == 2
    assert free() == (1 << 30) + 100
    assert str(cache) in (failure or "")


def test_the_files_of_one_download_count_toward_the_budget(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.review.stored_artifacts.MAX_CACHE_BYTES", 1000)
    agent = people.agent_factory.synced("alice")

    found, failure = download_stored(agent, RELEASE, store_files(people, 400, 400, 300), "")

    assert len(found) == 2
    assert "The download cache is full" in (failure or "")


def test_all_requests_share_one_budget_and_idle_files_make_room(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.review.stored_artifacts.MAX_CACHE_BYTES", 1000)
    agent = people.agent_factory.synced("alice")
    (*earlier, last) = store_files(people, 400, 400, 300)
    found, _ = download_stored(agent, RELEASE, earlier, "")
    refused, failure = download_stored(agent, RELEASE, [last], "")
    assert refused == []
    assert "The download cache is full" in (failure or "")
    assert download_stored(agent, RELEASE, earlier, "") == (found, None)
    for hours, file in enumerate(found, 2):
        os.utime(file.path, (0, time.time() - hours * 3600))
    assert download_stored(agent, RELEASE, [last], "")[1] is None
    assert [Path(file.path).exists() for file in found] == [True, False]
