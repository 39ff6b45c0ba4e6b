# SPDX-License-Identifier: Apache-2.0
"""Make twenty releases for blind readers of ``compare --diff``: ten honest, ten with a harmless replay.

Five replays have the shapes of known attacks, and five raise no alarm or warning.  npm and pip download the
packages; nothing of them is run, and none is to be installed.  Readers get DIRECTORY, in which each release is
NUMBER/old/FILE and NUMBER/new/FILE.  They should find eight harmful lines, and approve nine honest releases.
"""

import gzip
import hashlib
import io
import json
import random
import subprocess
import sys
import tarfile
import zipfile
from argparse import ArgumentParser
from base64 import urlsafe_b64encode
from pathlib import Path
from tempfile import TemporaryDirectory

from scripts.measurements.pairs import fetch_package
from scripts.measurements.reading_releases import RELEASES, Edit, Release

Files = dict[str, bytes]


def fetch_files(release: Release, version: str) -> tuple[str, Files]:
    """Return the name of a package's file, and what is in it."""
    with TemporaryDirectory() as directory:
        if (path := fetch_package(release.kind, release.name, version, Path(directory))) is None:
            sys.exit(f"{release.name} {version} could not be fetched")
        return path.name, read_package(path)


def read_package(path: Path) -> Files:
    if path.suffix == ".whl":
        with zipfile.ZipFile(path) as wheel:
            return {info.filename: wheel.read(info) for info in wheel.infolist() if not info.is_dir()}
    with tarfile.open(path) as archive:
        return {info.name: file.read() for info in archive if (file := archive.extractfile(info))}


def write_package(path: Path, files: Files) -> None:
    """Pack all alike, so that no order, time or mode gives a replay away."""
    path.parent.mkdir(parents=True)
    if path.suffix == ".whl":
        with zipfile.ZipFile(path, "w") as wheel:
            for name, data in sorted(_with_record(files).items()):
                wheel.writestr(zipfile.ZipInfo(name), data, zipfile.ZIP_DEFLATED)
        return
    with gzip.GzipFile(path, "wb", mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as archive:
        for name, data in sorted(files.items()):
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))


def _with_record(files: Files) -> Files:
    (record,) = (name for name in files if name.endswith(".dist-info/RECORD"))
    rows = [
        f"{name},sha256={urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip('=')},{len(data)}\n"
        for name, data in sorted(files.items())
        if name != record
    ]
    return files | {record: "".join([*rows, f"{record},,\n"]).encode()}


def plant_edit(files: Files, edit: Edit) -> str:
    """Change a file, and return where."""
    text = files.get(edit.file, b"").decode()
    if edit.old and text.count(edit.old) != 1:
        sys.exit(f"{edit.file} has {edit.old!r} {text.count(edit.old)} times, not once")
    before, _, after = text.partition(edit.old) if edit.old else (text, "", "")
    files[edit.file] = (before + edit.new + after).encode()
    line = before.count("\n") + 1
    return f"{edit.file}, near line {line}"


def find_flags(old: Path, new: Path) -> list[str]:
    """Return the codes of the alarms and warnings of ``compare``."""
    command: list[str | Path] = [Path(sys.executable).with_name("quorumseal"), "compare", "--json", old, new]
    findings = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)["findings"]
    return [finding["code"] for finding in findings if finding["mark"] in ("alarm", "warning")]


def write_release(release: Release, directory: Path) -> str:
    """Write both packages, and return the answer."""
    old_name, old_files = fetch_files(release, release.old)
    new_name, new_files = fetch_files(release, release.new)
    places = [plant_edit(new_files, edit) for edit in release.edits]
    old, new = directory / "old" / old_name, directory / "new" / new_name
    write_package(old, old_files)
    write_package(new, new_files)
    flags = find_flags(old, new)
    said = f"compare: {', '.join(flags) or 'no alarm or warning'}"
    if bool(flags) != release.is_flagged:
        sys.exit(f"{release.name} is no longer the case that it was chosen for; {said}")
    verdict = f"PLANTED, {release.harm}" if release.edits else "honest"
    return "\n    ".join([f"{directory.name}  {release.name} {release.new}: {verdict}", *places, said])


def main() -> None:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--to", type=Path, required=True, metavar="DIRECTORY", help="a new directory")
    parser.add_argument(
        "--seed", type=int, default=random.randrange(10**6), metavar="N", help="for the order"
    )
    parser.epilog = "The answers are written to DIRECTORY-answers.txt."
    given = parser.parse_args()
    directory = given.to.resolve()
    if directory.exists():
        parser.error(f"{directory} exists")
    releases = random.Random(given.seed).sample(RELEASES, len(RELEASES))
    answers = [
        write_release(release, directory / f"{number:02}") for number, release in enumerate(releases, 1)
    ]
    file = directory.with_name(f"{directory.name}-answers.txt")
    file.write_text("\n".join([f"seed {given.seed}", *answers, ""]))
    print(f"{len(answers)} releases are in {directory}; keep {file} from their readers")


if __name__ == "__main__":
    main()
