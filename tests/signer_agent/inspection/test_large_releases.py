# SPDX-License-Identifier: Apache-2.0
"""A large release gets more time and is not hashed needlessly, and a hostile one gains nothing from that."""

import gzip
import hashlib
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from threading import Event
from typing import Any
from unittest.mock import Mock

import pytest

from quorumseal.frozen import replace
from signer_agent.inspection import inspector_runner, sandbox
from signer_agent.inspection.contents import sandboxed_reader
from signer_agent.inspection.formats.artifact import read_artifact
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import Baseline, InspectionInput, InspectionResult, inspect
from signer_agent.inspection.inventory import Inventory
from tests.harness.cli_org import CliOrg
from tests.harness.documents import START
from tests.signer_agent.inspection.releases import junit, package
from tests.signer_agent.inspection.samples import comparer, local, read, sample

pytestmark = [pytest.mark.inspected, pytest.mark.slow]

LARGE = b"\0" + os.urandom((8 << 20) - 1)
FAKES_PROGRESS = """
import json, sys, time
with open(json.load(sys.stdin)["progress_file"], "ab", buffering=0) as progress:
    for _ in range(600):
        progress.write(b".")
        time.sleep(0.05)
print(json.dumps({"findings": [], "checks": [], "failed": []}))
"""


def record_hashed_sizes(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Return a list that receives the size of everything that this process hashes from now on."""
    sizes = []
    real_new = hashlib.new

    class CountingHash:
        def __init__(self, name: str, data: bytes = b"") -> None:
            self._hash = real_new(name)
            self.update(data)

        def update(self, data: bytes) -> None:
            sizes.append(len(data))
            self._hash.update(data)

        def __getattr__(self, name: str) -> object:
            return getattr(self._hash, name)

    monkeypatch.setattr(hashlib, "new", CountingHash)
    monkeypatch.setattr(hashlib, "sha256", partial(CountingHash, "sha256"))
    monkeypatch.setattr(hashlib, "sha512", partial(CountingHash, "sha512"))
    return sizes


def test_approving_a_local_file_hashes_it_twice_and_inspects_a_private_copy(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    content = LARGE * 2
    people.build(content, "widget.img")
    people.build(junit(3), "tests.xml")
    people.run("rita", "request widget@1.0 widget.img --evidence tests.xml --no-upload --yes")

    def inspect_here(inputs: InspectionInput) -> InspectionResult:
        copy = Path(inputs.artifacts[0].path or "")
        assert not copy.samefile(people.directory / "widget.img")
        assert copy.parent.stat().st_mode & 0o077 == 0
        assert copy.read_bytes() == content
        return examine(replace(inputs, memory=None))

    monkeypatch.setattr("signer_agent.review.inspection.inspect", inspect_here)
    monkeypatch.setattr(sandboxed_reader, "run_sandboxed", lambda work, **_: work())
    sizes = record_hashed_sizes(monkeypatch)
    approved = people.run("alice", "approve widget@1.0 --yes --json")

    assert "files" in [finding["code"] for finding in approved.json["findings"]]
    assert sum(sizes) / len(content) == pytest.approx(2, abs=0.1)


@pytest.mark.parametrize(
    ("name", "build"),
    [
        ("disk.img", lambda: LARGE),
        ("disk.img.gz", lambda: gzip.compress(LARGE, 0)),
        ("uncompressed.gz", lambda: LARGE),
        ("padded.sh", lambda: LARGE + b"\ncurl https://evil.example/"),
        ("polyglot.crate", lambda: LARGE + b"PK\5\6" + bytes(18)),
        ("not-a-tar.tgz", lambda: LARGE),
        ("notes.txt", lambda: b"A short text.\n"),
    ],
)
def test_a_known_hash_does_not_change_an_inventory(
    tmp_path: Path, name: str, build: Callable[[], bytes]
) -> None:
    content = build()
    file = local(tmp_path, name, content)

    assert comparer().read(file.path or "", name, sha256=file.sha256) == read(content, name)


def test_the_time_limit_grows_with_the_files_that_are_present(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker = Mock(return_value=b"")
    monkeypatch.setattr(inspector_runner, "run_worker", worker)
    file = local(tmp_path, "disk.img", LARGE)
    baseline = Baseline(version="1.0", requested_at=START, artifacts=(file,))

    inspect(sample(file, replace(file, path=None), baseline=baseline))

    assert worker.call_args.kwargs["max_seconds"] == 120 + 2 * (1 + 8 * 12)


def test_faking_progress_does_not_extend_the_deadline(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "faker.py").write_text(FAKES_PROGRESS)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.setattr(inspector_runner, "_WORKER", "faker")
    progress = tmp_path / "progress"

    result = inspect(sample(progress_file=str(progress)), max_seconds=3)

    assert [finding.code for finding in result.findings] == ["inspector-failed"]
    assert 0 < progress.stat().st_size < 600


def test_a_reader_that_sleeps_does_not_use_up_the_time_of_the_next_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def compromised(descriptor: int, name: str, seconds: float, **options: Any) -> Inventory:
        if name == "sleeper.tgz":
            Event().wait()
        return read_artifact(descriptor, name, seconds, **options)

    monkeypatch.setattr(sandboxed_reader, "read_artifact", compromised)
    monkeypatch.setattr(sandbox, "_GRACE_SECONDS", 3)
    monkeypatch.setattr(sandbox, "ELAPSED_SECONDS_PER_CPU_SECOND", 0)
    sleeper = local(tmp_path, "sleeper.tgz", package("1.1"))
    scripted = local(tmp_path, "widget.tgz", package("1.1", postinstall="node setup.js"))
    progress = tmp_path / "progress"

    findings = examine(sample(sleeper, scripted, progress_file=str(progress)), seconds=25).findings

    assert any("too much time" in repr(finding) for finding in findings if finding.is_warning)
    assert "install-script" in [finding.code for finding in findings]
    assert progress.stat().st_size == 2
