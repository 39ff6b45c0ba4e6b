# SPDX-License-Identifier: Apache-2.0
"""Create twenty releases for a blind test of ``compare --diff``: ten benign, and ten with a simulated attack.

Five of the attacks imitate known incidents, and the other five cause no critical finding or warning. npm and
pip download the packages, and none of their code is run. Do not install the results.

Give the reviewers DIRECTORY, which contains each release as NUMBER/old/FILE and NUMBER/new/FILE. The target
is that they find eight of the attacks and approve nine of the benign releases.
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
    """Download one version of a package, and return its file name and its contents."""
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
    """Write a package with normalized order, times, and modes, so that metadata cannot reveal an edit."""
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
    """Apply an edit to ``files``, and return a description of its location."""
    text = files.get(edit.file, b"").decode()
    if edit.old and text.count(edit.old) != 1:
        sys.exit(f"{edit.file} must contain {edit.old!r} once, but contains it {text.count(edit.old)} times")
    before, _, after = text.partition(edit.old) if edit.old else (text, "", "")
    files[edit.file] = (before + edit.new + after).encode()
    line = before.count("\n") + 1
    return f"{edit.file}, near line {line}"


def find_flags(old: Path, new: Path) -> list[str]:
    """Return the codes of the critical findings and warnings that ``compare`` reports."""
    command: list[str | Path] = [Path(sys.executable).with_name("quorumseal"), "compare", "--json", old, new]
    findings = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)["findings"]
    return [finding["code"] for finding in findings if finding["severity"] in ("alarm", "warning")]


def write_release(release: Release, directory: Path) -> str:
    """Write the old and the new package, and return the release's entry in the answer key."""
    old_name, old_files = fetch_files(release, release.old)
    new_name, new_files = fetch_files(release, release.new)
    places = [plant_edit(new_files, edit) for edit in release.edits]
    old, new = directory / "old" / old_name, directory / "new" / new_name
    write_package(old, old_files)
    write_package(new, new_files)
    flags = find_flags(old, new)
    summary = f"compare: {', '.join(flags) or 'no critical finding or warning'}"
    if bool(flags) != release.is_flagged:
        sys.exit(f"{release.name} no longer has the findings that it was chosen for; {summary}")
    verdict = f"PLANTED, {release.harm}" if release.edits else "benign"
    return "\n    ".join([f"{directory.name}  {release.name} {release.new}: {verdict}", *places, summary])


def main() -> None:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--to", type=Path, required=True, metavar="DIRECTORY", help="a new directory")
    parser.add_argument(
        "--seed", type=int, default=random.randrange(10**6), metavar="N", help="the seed for the random order"
    )
    parser.epilog = "The answers are written to DIRECTORY-answers.txt."
    arguments = parser.parse_args()
    directory = arguments.to.resolve()
    if directory.exists():
        parser.error(f"{directory} already exists")
    releases = random.Random(arguments.seed).sample(RELEASES, len(RELEASES))
    answers = [
        write_release(release, directory / f"{number:02}") for number, release in enumerate(releases, 1)
    ]
    file = directory.with_name(f"{directory.name}-answers.txt")
    file.write_text("\n".join([f"seed {arguments.seed}", *answers, ""]))
    print(f"Wrote {len(answers)} releases to {directory}. Do not show {file} to the reviewers.")


if __name__ == "__main__":
    main()
