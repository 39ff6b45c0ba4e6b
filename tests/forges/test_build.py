# SPDX-License-Identifier: Apache-2.0
"""What a hostile build may leave for the gate."""

from pathlib import Path

import pytest

from quorumseal.seams.images import ImageDescription, ImageTrouble
from quorumseal.value import replace
from quorumseal_addons.forges.build import read_build, write_why
from quorumseal_addons.forges.held_job import BuiltFiles, GuardedJob, HeldError, RejectedError
from tests.forges.test_answer import HELD
from tests.stage.table import for_each_row

GUARDED = GuardedJob(product="widget", repository=HELD.runs.repository, workflow=HELD.runs.workflow)


@for_each_row(
    "artifacts, evidence, data, says",
    [
        (["widget"], ["job.json"], b"{}", "only the gate describes the job"),
        (["widget"], ["JOB.json/report"], b"{}", "only the gate describes the job"),
        (["widget"], [*map(str, range(32))], b"", "31 files"),
        (["widget"], [*map(str, range(16))], bytes(1 << 20), "16 MiB"),
        ([], ["tests.xml"], b"", "no file in dist"),
        (["images.txt"], [], b"\n" * (1 << 20), "more than 64 KiB"),
        (["images.txt"], [], b"ghcr.io/acme/widget:1.0", "its tag can move"),
    ],
)
def test_a_build_cannot_describe_another_job_nor_fill_the_memory(
    artifacts: list[str], evidence: list[str], data: bytes, says: str, tmp_path: Path
) -> None:
    (file := tmp_path / "file").write_bytes(data)
    files = BuiltFiles(
        version="1", artifacts=dict.fromkeys(artifacts, file), evidence=dict.fromkeys(evidence, file)
    )
    with pytest.raises(RejectedError, match=says):
        read_build(GUARDED, HELD, files, "1.0")


@for_each_row("code, error", [("image.unreachable", HeldError), ("image.malformed", RejectedError)])
def test_a_registry_that_is_away_holds_a_job_and_a_broken_image_ends_it(
    code: str, error: type[Exception], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    described = ImageDescription(trouble=ImageTrouble(code=code, reason="It says no", next_step=""))
    monkeypatch.setattr("quorumseal_addons.forges.build.describe", lambda _: (described,))
    (file := tmp_path / "images.txt").write_text(f"ghcr.io/acme/widget:1.0@sha256:{'0' * 64}")
    with pytest.raises(error, match="It says no"):
        read_build(GUARDED, HELD, BuiltFiles(version="1", artifacts={file.name: file}), "1.0")


@for_each_row(
    "title, shown",
    [
        ("\N{PARTY POPPER} signing in works", "\N{PARTY POPPER} signing in works"),
        ("\x1b[2J\u202e\u2028\ud800", "\ufffd[2J\ufffd\ufffd\ufffd"),
        ("a" * 9999, "a" * 200),
    ],
)
def test_no_text_of_a_commit_looks_like_the_gates_or_keeps_people_from_being_asked(
    title: str, shown: str
) -> None:
    why = write_why(replace(HELD, title=title), None)
    assert why.split("\n") == ["Alice-at-Acme started the pipeline of v1.0. Its commit says:", shown]
