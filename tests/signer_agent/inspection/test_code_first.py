# SPDX-License-Identifier: Apache-2.0
"""Names put code before documentation in the review and the diff, but never hide a file."""

import time
from collections.abc import Mapping
from io import StringIO
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.record import finding_types
from quorumseal.record.finding_types import Finding
from quorumseal.terminal.layout import detect_output_style
from signer_agent.inspection.contents import changed_files
from signer_agent.inspection.diff import large_and_renamed
from signer_agent.inspection.diff.reading import Package
from signer_agent.inspection.diff.screen import draw_terminal_diff
from signer_agent.inspection.diff.worker import read_release
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import Baseline, InspectionInput
from tests.harness.documents import START
from tests.signer_agent.inspection.archives import zipped
from tests.signer_agent.inspection.samples import local, sample

pytestmark = pytest.mark.slow
BINARY = "\0" * 99
LONG = "".join(f"x{number}=1\n" for number in range(31_000))
HUGE = "".join(f"x{number:0200}=1\n" for number in range(11_000))
Artifacts = Mapping[str, str | Mapping[str, str]]


def release(directory: Path, artifacts: Artifacts) -> InspectionInput:
    """Return a release in which a line was added to every file. A mapping stands for a zip archive."""

    def pack(contents: str | Mapping[str, str], line: str) -> bytes:
        if isinstance(contents, str):
            return (contents + line).encode()
        return zipped({name: text + line for name, text in contents.items()})

    old = tuple(local(directory, name, pack(contents, "")) for name, contents in artifacts.items())
    new = [local(directory, name, pack(contents, "planted\n")) for name, contents in artifacts.items()]
    return sample(*new, baseline=Baseline(version="1.0", requested_at=START, artifacts=old))


def not_inspected(inputs: InspectionInput) -> Finding:
    (finding,) = (finding for finding in examine(inputs).findings if finding.code == "not-inspected")
    return finding


def test_unusual_files_are_named_first_then_each_platform_and_then_javadoc(tmp_path: Path) -> None:
    artifacts: Artifacts = {
        "a-javadoc.jar": {"index.zip": BINARY},
        "bin/w-linux": BINARY,
        "w-windows.zip": {"w.exe": BINARY},
        "w.jar": {"A$1.class": BINARY, "A.class": BINARY},
    }

    assert not_inspected(release(tmp_path, artifacts)).details == (
        "w.jar: A$1.class (binary)",
        "w.jar: A.class (binary)",
        "bin/w-linux (binary)",
        "w-windows.zip: w.exe (binary)",
        "a-javadoc.jar: index.zip (binary)",
    )


def test_a_class_that_its_name_moves_off_a_cut_list_causes_a_warning(tmp_path: Path) -> None:
    classes = {f"C{number}.class": BINARY for number in range(finding_types.MAX_LISTED_FILES)}
    assert not_inspected(
        release(tmp_path, {"w-javadoc.jar": {"A.class": BINARY}, "w.jar": classes})
    ).is_warning


@pytest.mark.parametrize("missing", ["a", "c"])
def test_a_file_is_named_whichever_previous_file_is_missing(tmp_path: Path, missing: str) -> None:
    inputs = release(tmp_path, {"a": BINARY, "b": BINARY, "c": BINARY})
    assert inputs.baseline
    old = tuple(
        replace(file, path=None) if file.name == missing else file for file in inputs.baseline.artifacts
    )
    inputs = replace(inputs, baseline=replace(inputs.baseline, artifacts=old))

    findings = examine(inputs).findings

    lists = [finding for finding in findings if finding.code in finding_types.FILE_LISTS]
    assert {detail[0] for finding in lists for detail in finding.details} == {"a", "b", "c"}


def test_source_gets_room_before_javadoc_in_both_the_review_and_the_diff(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(changed_files, "MAX_DIFF_WEIGHT", 10_000)
    inputs = release(
        tmp_path, {"w-javadoc.jar": {"a.js": "a\n" * 99}, "w-sources.jar": {"A.java": "b\n" * 99}}
    )

    (warning,) = (finding for finding in examine(inputs).findings if finding.is_warning)
    diff = read_release(inputs, until=time.monotonic() + 600)

    assert warning.details == ("w-javadoc.jar: a.js (may not fit in the diff)",)
    assert [finding.details for finding in diff.warnings] == [warning.details]


def test_the_diff_shows_source_before_javadoc(tmp_path: Path) -> None:
    inputs = release(tmp_path, {"w-javadoc.jar": {"a.js": "a\n"}, "w-sources.jar": {"a.xml": "b\n"}})
    diff = read_release(inputs, until=time.monotonic() + 600)
    assert [file.name for file in diff.files] == ["w-sources.jar: a.xml", "w-javadoc.jar: a.js"]


def test_the_diff_shows_changed_text_before_classes_and_names_each_class_once(tmp_path: Path) -> None:
    classes = {f"a/C{number}.class": BINARY for number in range(40)}
    inputs = release(tmp_path, {"w.jar": {**classes, "z.properties": "b\n"}})
    diff = read_release(inputs, until=time.monotonic() + 600)
    shown = draw_terminal_diff(diff, detect_output_style(StringIO(), {}))

    assert "The changes to 40 files are not shown completely" in shown
    assert shown.count("a/C39.class") == 1
    assert shown.index("planted") < shown.index("a/C39.class")


@pytest.mark.parametrize(
    "artifacts", [{"w.zip": {"configure": LONG}}, {"w.zip": {"a.png": HUGE}}, {"install": HUGE}]
)
def test_a_large_text_is_compared_whatever_its_name(tmp_path: Path, artifacts: Artifacts) -> None:
    (file,) = read_release(release(tmp_path, artifacts), until=time.monotonic() + 600).files
    assert [line.text.strip() for line in file.lines if line.sign == "+"] == ["planted"]


def test_a_large_binary_is_not_read_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program = BINARY * 30_000
    inputs = release(tmp_path, {"w.zip": {"a.so": program}, "w": program + "1"})
    wanted = list[object]()

    def read(_: Package, files: list[object], __: float) -> dict[str, bytes]:
        wanted.extend(files)
        return {}

    monkeypatch.setattr(Package, "read", read)
    diff = read_release(inputs, until=time.monotonic() + 600)

    assert wanted == []
    assert len(diff.incomplete_files) == 2


def test_large_code_gets_room_before_other_large_text(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(large_and_renamed, "MAX_PAIRS_WEIGHT", 250)
    inputs = release(tmp_path, {"a.zip": {"data": LONG}, "b.zip": {"b.js": "\n" + LONG}})
    diff = read_release(inputs, until=time.monotonic() + 600)
    assert [file.name for file in diff.files if file.hunks] == ["b.zip: b.js"]
