# SPDX-License-Identifier: Apache-2.0
"""Tests which of a signer's local files are hashed for a request."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from quorumseal.artifacts.local_copies import check_not_manifest, find_artifacts, is_manifest
from quorumseal.errors import QuorumsealError
from quorumseal.terminal.screen import no_progress
from tests.harness.documents import START, request, subject
from tests.harness.in_memory_org import POLICY

ASKED = request("rita", POLICY, START, artifacts=(subject("linux/tool", b"1"), subject("\u00fc.txt", b"2")))
FILES = {
    "dist/linux/tool": b"1",
    "dist/u\u0308.txt": b"2",
    "dist/stranger": b"3",
    "old/linux/tool": b"0",
    "all/linux/tool": b"0",
    "all/widget@1.0/linux/tool": b"1",
    "renamed": b"2",
    "swapped/tool": b"2",
}


@pytest.fixture(autouse=True)
def _files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, content in FILES.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(content)


@pytest.mark.parametrize(
    ("named", "usual", "found"),
    [
        ("dist", "", [("linux/tool", True), ("\u00fc.txt", True)]),
        ("", "old dist", [("linux/tool", False), ("\u00fc.txt", True)]),
        ("dist/linux/tool", "old", [("linux/tool", True)]),
        ("all", "", [("linux/tool", True)]),
        ("renamed", "", [("\u00fc.txt", True)]),
        ("swapped/tool", "", [("linux/tool", False)]),
        ("dist/linux/tool old/linux/tool", "", [("linux/tool", True), ("linux/tool", False)]),
    ],
)
def test_artifacts_are_matched_by_file_name_and_explicit_paths_take_precedence(
    named: str, usual: str, found: list[tuple[str, bool]]
) -> None:
    hashed = find_artifacts(ASKED, named.split(), usual.split(), no_progress)
    assert [(file.artifact.name, file.matches) for file in hashed] == found


@pytest.mark.parametrize(("named", "code"), [("dist/stranger", "artifact.other"), ("nowhere", "usage.file")])
def test_an_explicit_path_that_is_missing_or_not_in_the_request_is_refused(named: str, code: str) -> None:
    with pytest.raises(QuorumsealError) as refused:
        find_artifacts(ASKED, [named], ["dist"], no_progress)
    assert refused.value.code == code


@pytest.mark.parametrize(
    ("data", "is_one"),
    [
        (b' {"LAYERS": [{"Digest": "x"}], "layers": []} trailing \xff', True),
        (b'{"config": {"digest": "x"}}', True),
        (b'{"a":' * 100_000, True),
        (b'{"config": {"port": 80}}', False),
        (b"{no json", False),
    ],
)
def test_any_json_that_go_would_parse_as_an_oci_manifest_is_detected_as_one(
    data: bytes, is_one: bool
) -> None:
    assert is_manifest(data) is is_one


def test_the_manifest_check_refuses_a_file_that_changed_after_it_was_hashed() -> None:
    with pytest.raises(QuorumsealError, match="changed"):
        check_not_manifest("renamed", subject(content=b"1").digest.sha256, "tool")


def test_an_artifact_name_with_a_drive_letter_is_refused_on_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("quorumseal.system.files.sys", SimpleNamespace(platform="win32"))
    hostile = request("rita", POLICY, START, artifacts=(subject("C:/Users/bob/.ssh/id_ed25519", b"1"),))
    with pytest.raises(QuorumsealError) as refused:
        find_artifacts(hostile, [], ["dist"], no_progress)
    assert refused.value.code == "file.name"
