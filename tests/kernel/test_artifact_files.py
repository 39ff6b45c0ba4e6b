# SPDX-License-Identifier: Apache-2.0
"""Tests for matching files to artifacts (A). Each artifact's content here is its own name."""

import hashlib
from typing import Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile, match_files, without_browser_marks
from tests.harness.documents import START, request, subject
from tests.harness.example_org import FIRST
from tests.kernel.results import OK, answer, error_of

OTHER = "artifact.other"
RENAMED = "artifact.renamed"
MISSING = "artifact.missing"
NAMES: Final = "x.zip", "bin/x.zip", "linux/tool", "mac/tool", "doc/en/guide.pdf", "x (1).zip"
IMAGE: Final = replace(subject("image", b"image"), uri="oci://registry.example/widget")
ASKED: Final = request(
    "rita", FIRST.policy, START, artifacts=(*(subject(name, name.encode()) for name in NAMES), IMAGE)
)


def file(path: str, content: str, *, in_directory: bool = False) -> ArtifactFile:
    single = ArtifactFile(path=path, sha256=hashlib.sha256(content.encode()).digest())
    return replace(single, in_directory=True) if in_directory else single


DIRECTORY: Final = tuple(file(name, name, in_directory=True) for name in NAMES)


@pytest.mark.parametrize(
    ("case", "path", "name"),
    [
        ("its name", "x.zip", "x.zip"),
        ("an end of its path", "/home/ann/x.zip", "x.zip"),
        ("the longest end", "out/bin/x.zip", "bin/x.zip"),
        ("in whole parts", "sbin/x.zip", "x.zip"),
        ("the only one with its last part", "a/b/guide.pdf", "doc/en/guide.pdf"),
        ("without a browser's marks", "x (2).zip", "x.zip"),
        ("and then by its last part", "guide.pdf.part", "doc/en/guide.pdf"),
        ("with the marks first", "x (1).zip", "x (1).zip"),
    ],
)
def test_a_file_must_have_the_hash_of_the_artifact_that_its_name_matches(
    case: str, path: str, name: str
) -> None:
    assert match_files(ASKED, [file(path, name)], renamed=False) == (subject(name, name.encode()),), case
    assert answer(match_files, ASKED, [file(path, "mac/tool")], renamed=True) == OTHER, case


@pytest.mark.parametrize("path", ["other.zip", "tool", "X.zip", "ax.zip", "image"])
def test_a_file_whose_name_matches_no_artifact_requires_the_renamed_option(path: str) -> None:
    assert answer(match_files, ASKED, [file(path, "mac/tool")], renamed=False) == RENAMED
    assert match_files(ASKED, [file(path, "mac/tool")], renamed=True) == (subject("mac/tool", b"mac/tool"),)
    assert answer(match_files, ASKED, [file(path, "image")], renamed=True) == OTHER


def test_a_renamed_file_matches_the_first_artifact_with_its_hash() -> None:
    twins = replace(ASKED, artifacts=(subject("b", b"same"), subject("a", b"same")))
    assert match_files(twins, [file("c", "same")], renamed=True) == twins.artifacts[:1]


@pytest.mark.parametrize(
    ("case", "files", "expected"),
    [
        ("all but the image", DIRECTORY, OK),
        ("one is missing", DIRECTORY[1:], MISSING),
        ("it is given beside the directory", (*DIRECTORY[1:], file("x.zip", "x.zip")), OK),
        ("another is given beside it", (*DIRECTORY[1:], file("mac/tool", "mac/tool")), MISSING),
        ("one too many", (*DIRECTORY, file("notes", "notes", in_directory=True)), OTHER),
        ("one lies deeper", (*DIRECTORY[1:], file("old/x.zip", "x.zip", in_directory=True)), RENAMED),
        (
            "one has a browser's mark",
            (*DIRECTORY[1:], file("x (2).zip", "x.zip", in_directory=True)),
            RENAMED,
        ),
    ],
)
def test_a_directory_must_contain_the_whole_release_under_its_exact_file_names(
    case: str, files: tuple[ArtifactFile, ...], expected: str
) -> None:
    assert answer(match_files, ASKED, files, renamed=False) == expected, case


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ((), {"code": MISSING, "names": NAMES}),
        (DIRECTORY[4:], {"code": MISSING, "names": ("bin/x.zip", "linux/tool", "mac/tool", "x.zip")}),
        ([file("y", "x.zip"), file("z", "")], {"code": RENAMED, "path": "y", "name": "x.zip"}),
        ([file("y", "")], {"code": OTHER, "path": "y", "found": hashlib.sha256().hexdigest()}),
        (
            [file("a/x.zip", "")],
            {
                "code": OTHER,
                "path": "a/x.zip",
                "found": hashlib.sha256().hexdigest(),
                "approved": hashlib.sha256(b"x.zip").hexdigest(),
            },
        ),
    ],
)
def test_a_file_mismatch_error_names_the_release_and_the_first_problem(
    files: list[ArtifactFile], expected: dict[str, object]
) -> None:
    assert error_of(match_files, ASKED, files, renamed=False) == {"release": "widget 1.0", **expected}


@pytest.mark.parametrize(
    "path",
    [
        "x (1).zip",
        "x(999).zip",
        "x.zip (2)",
        "x (1).zip.crdownload",
        "x.zip.download",
        "x.zip.part",
        "x.zip.partial",
        "x.zip.tmp",
    ],
)
def test_browser_download_suffixes_are_removed_from_file_names(path: str) -> None:
    assert without_browser_marks(path) == "x.zip"


@pytest.mark.parametrize(
    "path", ["x (1000).zip", "x ().zip", "x (1)y.zip", "x.part.zip", "xpart", "x.tmp\n", "x (1)\n"]
)
def test_file_names_that_only_resemble_browser_download_suffixes_are_unchanged(path: str) -> None:
    assert without_browser_marks(path) == path
