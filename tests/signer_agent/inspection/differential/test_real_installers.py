# SPDX-License-Identifier: Apache-2.0
"""Differential fuzzing: whatever a real installer makes of a hostile archive was shown or refused.

``scripts/test --deep -s tests/signer_agent/inspection/differential`` runs the full campaign and prints its
counts.
"""

import re
import shutil
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import islice
from pathlib import Path
from random import Random

import pytest

from signer_agent.inspection.diff import reading
from signer_agent.inspection.formats import artifact, tar_archive, zip_archive
from tests.signer_agent.inspection.archives import entry
from tests.signer_agent.inspection.differential import installers
from tests.signer_agent.inspection.differential.generator import (
    COMPRESSIONS,
    FILE_NAMES,
    TOP_DIRECTORIES,
    Case,
    build,
    generate,
)
from tests.signer_agent.inspection.differential.oracle import (
    is_refused,
    list_discrepancies,
    list_unlisted_files,
    read_installation,
    review,
)
from tests.signer_agent.inspection.samples import needs, read

pytestmark = pytest.mark.slow

STREAM_JAR = partial(installers.extract_with_jar, streaming=True)
YARN = partial(installers.install_with_npm_client, "yarn")
PNPM = partial(installers.install_with_npm_client, "pnpm")
ZIP64_MEMBER = re.compile(rb"PK\x03\x04.{14}\xff{8}", re.DOTALL)
NEEDS_UNPACKERS = pytest.mark.skipif(
    not all(map(shutil.which, ("bsdtar", "busybox", "jar", "unzip", "zstd"))),
    reason="for lack of bsdtar, busybox, jar, unzip, or zstd",
)


def run_campaign(
    directory: Path, install: installers.Install, cases: Sequence[Case]
) -> tuple[Counter[str], list[str]]:
    """Return how many archives had each outcome, and a description of each hole."""
    kind = cases[0].kind
    honest, *archives = (
        case.write(directory / str(index)) for index, case in enumerate([build(kind), *cases])
    )
    baseline, *installations = install([honest, *archives])
    assert baseline is not None, "the installer failed on the honest package"
    before = read_installation(baseline)
    change, inventory = review(honest, honest)
    assert not is_refused(change)
    assert list(list_discrepancies(kind, change, inventory, before, before)) == []

    counts = Counter(generated=len(cases), installed=0, shown=0, refused=0, holes=0)
    holes = []
    for case, archive, installation in zip(cases, archives, installations, strict=True):
        if installation is None:
            continue
        counts["installed"] += 1
        change, inventory = review(honest, archive)
        if is_refused(change):
            counts["refused"] += 1
        elif found := [*list_discrepancies(kind, change, inventory, before, read_installation(installation))]:
            counts["holes"] += 1
            holes.append(f"{case.description}: {'; '.join(found)}")
        else:
            counts["shown"] += 1
    return counts, holes


@pytest.mark.parametrize(
    ("kind", "install", "bounded_count"),
    [
        pytest.param("wheel", installers.install_with_pip, 4, id="pip, wheel"),
        pytest.param("sdist", installers.install_with_pip, 4, id="pip, sdist"),
        pytest.param("wheel", installers.install_with_uv, 4, id="uv, wheel", marks=needs("uv")),
        pytest.param("wheel", installers.download_with_uv, 8, id="uv, streamed wheel", marks=needs("uv")),
        pytest.param("sdist", installers.install_with_uv, 4, id="uv, sdist", marks=needs("uv")),
        pytest.param("npm", installers.install_with_npm, 16, id="npm", marks=needs("npm")),
        pytest.param("npm", YARN, 4, id="Yarn 1", marks=needs("yarn")),
        pytest.param("npm", PNPM, 4, id="pnpm", marks=needs("pnpm")),
        pytest.param("deb", installers.install_with_dpkg, 16, id="dpkg", marks=needs("dpkg")),
        pytest.param(
            "jar", partial(installers.extract_with_jar, streaming=False), 4, id="jar", marks=needs("jar")
        ),
        pytest.param("jar", STREAM_JAR, 8, id="jar, streamed", marks=needs("jar")),
    ],
)
def test_every_file_that_a_real_installer_installs_is_shown_or_the_archive_is_refused(
    kind: str, install: installers.Install, bounded_count: int, tmp_path: Path, count: Callable[..., int]
) -> None:
    # uv itself rejects many of the archives, so more are needed until it has installed 50.
    deep_count = 200 if install in (installers.install_with_uv, installers.download_with_uv) else 120
    cases = list(islice(generate(kind), count(bounded_count, deep=deep_count)))
    counts, holes = run_campaign(tmp_path, install, cases)
    print(dict(counts), *holes, sep="\n")  # noqa: T201 - the campaign reports its counts
    assert holes == []
    assert counts["installed"] >= count(2, deep=50)
    assert counts["shown"] >= count(1, deep=10), "a reader that refuses everything would pass otherwise"


def is_accepted(case: Case) -> bool:
    inventory = read(case.data, FILE_NAMES[case.kind])
    return not (inventory.incomplete or inventory.outside or inventory.duplicates or inventory.misleading)


def run_unpackers(directory: Path, cases: Iterable[Case]) -> tuple[Counter[str], list[str]]:
    """Return how many archives each general program unpacked without an error, and each hole."""
    successes = Counter[str]()
    holes = []
    for index, case in enumerate(cases):
        archive = case.write(directory / str(index))
        inventory = read(case.data, archive.name)
        programs = installers.TAR_PROGRAMS if case.kind in TOP_DIRECTORIES else installers.ZIP_PROGRAMS
        for program, script in programs.items():
            target = archive.with_name(program)
            succeeded = installers.unpack(script, archive, target)
            successes[program] += succeeded
            if program == "BusyBox" and not succeeded and ZIP64_MEMBER.search(case.data):
                continue  # BusyBox does not support zip64, and fails after it has read past the member's end.
            for hole in list_unlisted_files(inventory, target, is_complete=succeeded):
                holes.append(f"{program}, {case.description}: {hole}")
    return successes, holes


@NEEDS_UNPACKERS
@pytest.mark.parametrize(
    ("kind", "deep_count"),
    [*((kind, 125) for kind in COMPRESSIONS), ("npm", 100), ("sdist", 100), ("jar", 500)],
)
def test_general_programs_unpack_only_the_listed_files_of_an_accepted_archive(
    kind: str, deep_count: int, tmp_path: Path, count: Callable[..., int]
) -> None:
    wanted = count(10, deep=deep_count)
    successes, holes = run_unpackers(tmp_path, islice(filter(is_accepted, generate(kind)), wanted))
    print(dict(successes), *holes, sep="\n")  # noqa: T201 - the campaign reports its counts
    assert holes == []
    if kind not in ("tar", "jar"):
        del successes["BusyBox"]  # Debian's build does not detect compression, so only a polyglot succeeds.
    if kind.endswith("zst"):
        del successes["BusyBox, by name"]  # BusyBox does not support zstd.
    assert min(successes.values()) >= wanted // 2, "a program that always fails would pass otherwise"


def with_random_checksum(random: Random) -> bytes:
    """Return the start of a gzip file, which is a tar header if a reader finds its sum in the checksum."""
    header = bytearray(entry("w/a"))
    header[:3] = b"\x1f\x8b\x08"
    header[148:156] = b" " * 8
    excess = sum(memoryview(header).cast("b")) - (total := random.choice([0, -2, 700]))
    balance = b"\x80" * (excess // 128) + bytes([-(excess % 128) & 0xFF])
    header[345 : 345 + len(balance)] = balance

    number = b"%o" % random.choice([total, sum(header)])
    text = random.choice([b"", b" ", b"\t", b"+", b" +", b"\0"]) + random.choice([number, b""])
    text += random.choice([b"\0", b" ", b"x"]) + b"x" * 7
    binary = random.choice([b"\x80", b"\xff"]) + random.randbytes(3) + total.to_bytes(4, signed=True)
    header[148:156] = random.choice([text[:8], text[:8], binary])
    return bytes(header)


@NEEDS_UNPACKERS
def test_every_checksum_that_busybox_accepts_makes_a_file_a_tar_archive(
    tmp_path: Path, count: Callable[..., int]
) -> None:
    accepted = []
    for seed in range(count(200, deep=2000)):
        header = with_random_checksum(Random(seed))
        (tmp_path / "w.tar").write_bytes(header + bytes(1024))
        if installers.unpack('busybox tar tf "$1"', tmp_path / "w.tar", tmp_path / str(seed)):
            accepted.append(header)
    assert any(header[148:149] == b"+" for header in accepted)
    assert [header[148:156] for header in accepted if not tar_archive.is_tar(header)] == []


@NEEDS_UNPACKERS
def test_random_archives_find_holes_without_the_check_of_the_first_header(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in artifact, tar_archive:
        monkeypatch.setattr(module, "check_tar_start", lambda _: None)
    _, holes = run_unpackers(tmp_path, islice(filter(is_accepted, generate("tar.gz")), 20))
    assert any(hole.startswith("bsdtar") and "hide_in_second_compression" in hole for hole in holes)


@NEEDS_UNPACKERS
@pytest.mark.parametrize(("kind", "program"), [("tar", "tarfile"), ("zst", "GNU tar, by name")])
def test_an_old_format_of_zstd_hides_a_file_unless_the_first_name_must_use_the_bytes_of_utf_8(
    kind: str, program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    case = build(kind, ["hide_in_old_zstd"])
    assert not is_accepted(case)

    monkeypatch.setattr(tar_archive, "_TEXT_FIELD", re.compile(rb"[^\0-\x1f]*\0*"))
    assert is_accepted(case)
    _, holes = run_unpackers(tmp_path, [case])
    assert any(hole.startswith(f"{program}, build") for hole in holes)


def test_the_oracle_notices_a_name_that_hides_a_move(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        artifact,
        "without_wheel_version",
        lambda name: name.replace("x.data/purelib/", "").replace("-1.1", ""),
    )
    _, holes = run_campaign(
        tmp_path, installers.install_with_pip, [build("wheel", ["move_into_nested_data_directory"])]
    )
    assert "was not installed, and not shown as removed" in "".join(holes)


@needs("npm")
def test_the_oracle_notices_a_lost_name_and_text_that_the_diff_leaves_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tar_archive, "_check_short_names", lambda *_: None)
    monkeypatch.setattr(artifact, "_check_npm_links", lambda _: None)
    monkeypatch.setattr(reading, "read_contents", lambda *_, **__: {})
    cases = [build("npm", [name]) for name in ("split_character_between_chunks", "add_file_behind_hard_link")]
    _, (lost_name, hidden_text) = run_campaign(tmp_path, installers.install_with_npm, cases)
    assert "was installed with contents that were not listed" in lost_name
    assert "has new lines that were not shown" in hidden_text


@needs("jar")
def test_the_oracle_notices_a_file_that_only_streaming_readers_find(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(zip_archive, "_check_agreement", lambda _: None)
    _, holes = run_campaign(tmp_path, STREAM_JAR, [build("jar", ["unlist_file"])])
    assert "was installed with contents that were not listed" in "".join(holes)
