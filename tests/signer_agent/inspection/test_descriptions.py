# SPDX-License-Identifier: Apache-2.0
"""Tests that the description in a Python package's metadata comes last, and that it can hide nothing."""

import re
import time
from email import message_from_bytes
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorumseal.terminal.layout import OutputStyle
from signer_agent.inspection.diff import page_budget
from signer_agent.inspection.diff.descriptions import split_metadata
from signer_agent.inspection.diff.encoding import decode_diff, encode_diff
from signer_agent.inspection.diff.model import ReleaseDiff
from signer_agent.inspection.diff.page import write_page
from signer_agent.inspection.diff.screen import draw_terminal_diff
from signer_agent.inspection.diff.worker import read_release
from signer_agent.inspection.inspector_runner import Baseline, LocalFile
from tests.harness.documents import START
from tests.signer_agent.inspection.archives import source_distribution, zipped
from tests.signer_agent.inspection.samples import change_of, local, rows_of, sample

pytestmark = pytest.mark.slow

METADATA = "w.dist-info/METADATA"
OLD = "Name: w\nRequires-Python: >=3.7\n\nOld text\n"
NEW = "Name: w\nRequires-Python: >=3.8\n\nNew text\n"


def wheel_diff(directory: Path, old: str, new: str) -> ReleaseDiff:
    """Return the diff of a wheel with this metadata, whose code changes too."""
    old_wheel = zipped({METADATA: old, "w/a.py": "before()\n"})
    new_wheel = zipped({METADATA: new, "w/a.py": "after()\n"})
    return change_of(directory, old_wheel, new_wheel, ".whl")


def changed_rows(change: ReleaseDiff) -> list[str]:
    """Return the added and removed lines that follow the findings in the terminal."""
    rows = rows_of(change)
    return [row.replace(" │", "") for row in rows[rows.index("") :] if row.startswith(("+ │", "- │"))]


def page_of(directory: Path, change: ReleaseDiff) -> str:
    write_page(str(directory / "page.html"), decode_diff(encode_diff(change)), [])
    return re.sub("</?mark>", "", (directory / "page.html").read_text())


def test_the_header_keeps_its_place_and_the_description_follows_the_code(tmp_path: Path) -> None:
    change = wheel_diff(tmp_path, OLD, NEW)

    assert changed_rows(change) == [
        "- Requires-Python: >=3.7",
        "+ Requires-Python: >=3.8",
        "- before()",
        "+ after()",
        "- Old text",
        "+ New text",
    ]
    assert rows_of(change).count(f"! {METADATA} header, +1 -1") == 2
    assert rows_of(change).count(f"· {METADATA} description, +1 -1") == 2
    assert "line 4" in rows_of(change)
    assert change.summary == "2 files, +3 -3 lines"

    page = page_of(tmp_path, change)
    assert page.index("<code>Requires-Python: &gt;=3.8") < page.index("after()") < page.index("New text")
    assert re.findall(r'href="#file-(\d)"', page) == ["1", "2", "3"]


def test_a_description_that_a_wheel_shares_with_its_source_is_shown_once(tmp_path: Path) -> None:
    def build(version: str, metadata: str, code: str) -> tuple[LocalFile, LocalFile]:
        in_source = {"PKG-INFO": metadata, "src/w.egg-info/PKG-INFO": metadata, "w/a.py": code}
        return (
            local(tmp_path, f"w-{version}.tar.gz", source_distribution(version, in_source)),
            local(tmp_path, f"w-{version}.whl", zipped({METADATA: metadata, "w/a.py": code})),
        )

    baseline = Baseline(version="1.0", requested_at=START, artifacts=build("1.0", OLD, "before()\n"))
    inputs = sample(*build("1.1", NEW, "after()\n"), baseline=baseline)
    change = read_release(inputs, until=time.monotonic() + 300)

    rows = changed_rows(change)
    assert rows.index("+ Requires-Python: >=3.8") < rows.index("+ after()")
    assert rows[-2:] == ["- Old text", "+ New text"]
    assert rows.count("+ New text") == 1
    assert {file.name for file in change.sections[-1]} == {
        "w-1.1.tar.gz: PKG-INFO",
        "w-1.1.tar.gz: src/w.egg-info/PKG-INFO",
        f"w-1.1.whl: {METADATA}",
    }


@pytest.mark.parametrize(("removes_blank_line", "sign"), [(True, "+"), (False, "-")])
def test_an_unchanged_line_that_enters_or_leaves_the_header_is_a_change_to_the_header(
    tmp_path: Path, removes_blank_line: bool, sign: str
) -> None:
    fields = "Classifier: a\n" * 20 + "Requires-Dist: spy @ https://spy.example\n\nText\n"
    versions = [f"Name: w\n\n{fields}", f"Name: w\n{fields}"]
    old, new = versions if removes_blank_line else reversed(versions)

    rows = changed_rows(wheel_diff(tmp_path, old, new))

    assert rows.index(f"{sign} Requires-Dist: spy @ https://spy.example") < rows.index("+ after()")


@pytest.mark.parametrize(
    "unclear",
    [
        pytest.param("Name: w\nText\n", id="no blank line"),
        pytest.param("Name: w\n \nText\n", id="a line with a space"),
        pytest.param("\nName: w\n\nText\n", id="an empty header"),
        pytest.param("Name: w\r\rText\r", id="only carriage returns"),
        pytest.param("Name: w\r\r\n\nText\n", id="a lone carriage return"),
        pytest.param("Name: w\u2028\n\nText\n", id="a Unicode line separator"),
    ],
)
def test_metadata_stays_in_one_piece_if_either_header_has_no_clear_end(tmp_path: Path, unclear: str) -> None:
    for old, new in (OLD, unclear), (unclear, NEW):
        assert changed_rows(wheel_diff(tmp_path, old, new))[-2:] == ["- before()", "+ after()"]


def test_windows_line_endings_are_a_clear_end(tmp_path: Path) -> None:
    change = wheel_diff(tmp_path, OLD.replace("\n", "\r\n"), NEW.replace("\n", "\r\n"))
    assert changed_rows(change)[-3:] == ["+ after()", "- Old text␍", "+ New text␍"]


TEXTS = st.lists(st.sampled_from([b"A: b", b"\n", b"\r", b"\r\n", b" ", b"\f", b"\xff"])).map(b"".join)


@given(TEXTS, TEXTS)
def test_the_parts_add_up_to_the_file_and_the_first_has_every_field(old: bytes, new: bytes) -> None:
    parts = split_metadata(old, new)

    assert b"".join(part.old for part in parts) == old
    assert b"".join(part.new for part in parts) == new
    assert list(message_from_bytes(parts[0].old).raw_items()) == list(message_from_bytes(old).raw_items())
    assert list(message_from_bytes(parts[0].new).raw_items()) == list(message_from_bytes(new).raw_items())


def test_code_that_is_a_copy_of_the_metadata_is_not_moved_to_the_end(tmp_path: Path) -> None:
    text = "Name: int\n\nsteal()\n"
    old = zipped({"w/z.py": "before()\n"})
    new = zipped({METADATA: text, "w/a.py": text, "w/z.py": "after()\n"})

    rows = changed_rows(change_of(tmp_path, old, new, ".whl"))

    assert rows.index("+ steal()") < rows.index("+ after()")


def test_long_lines_are_split_in_both_parts_and_stay_with_their_part(tmp_path: Path) -> None:
    new = f"Name: w\nRequires-Python: {'>=3,' * 300}field\n\n{'badge;' * 300}prose\n"

    text = draw_terminal_diff(wheel_diff(tmp_path, OLD, new), OutputStyle())

    assert text.rindex("field") < text.index("after()") < text.index("badge")
    assert "prose" in text


def test_a_header_without_changes_is_not_called_changed(tmp_path: Path) -> None:
    change = wheel_diff(tmp_path, OLD, OLD + "More text\n")
    assert f"· {METADATA} same header" in rows_of(change)
    assert changed_rows(change)[-1] == "+ More text"


def test_a_description_pushes_neither_its_header_nor_code_off_the_page(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_budget, "_MAX_WEIGHT", 10_000)
    change = wheel_diff(tmp_path, OLD, NEW + "More text\n" * 100)

    shown = page_budget.fit_to_page(change)

    assert changed_rows(shown) == changed_rows(change)[:4]
    assert [file.name for file in shown.incomplete_files] == [METADATA]
    assert [finding.details for finding in shown.warnings if finding.code == "page-full"] == [(METADATA,)]
    assert "at the end of this diff" not in page_of(tmp_path, change)
