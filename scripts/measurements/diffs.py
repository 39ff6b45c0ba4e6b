# SPDX-License-Identifier: Apache-2.0
"""Hold ``compare --diff`` against ``diff -r`` of what npm, pip and dpkg-deb unpack from real packages.

A pair agrees if both name the same files as new, changed and removed, and if our lines make each new file
from the old one, byte for byte.  What we list as not looked into is counted apart: its name is checked,
and the lines that we do show.  A pair that disagrees, or that a registry no longer has, fails the run.
"""

import json
import os
import re
import subprocess
import sys
from argparse import ArgumentParser
from collections import Counter, deque
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TypedDict

from scripts.measurements.pairs import PAIRS, Pair, fetch_package, install

_DATA_OF_WHEEL = re.compile(r"^[^/]+\.data/data/")  # pip puts it into its target
_WRITTEN_BY_PIP = re.compile(r"[^/]+\.dist-info/(RECORD|direct_url\.json)")
"""These are pip's notes of the installation, not the package's bytes."""


class ShownLine(TypedDict):
    """A line in the JSON of ``compare --diff``."""

    sign: str
    number: int
    text: str
    too_long: int


class ShownFile(TypedDict):
    """A file there."""

    name: str
    change: str
    unread: str | None
    is_whole: bool
    has_new_contents: bool
    hunks: list[list[ShownLine]]


def main() -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--deep", action="store_true", help="thirty pairs, not one of each kind")
    parser.add_argument("--only", metavar="NAME", help="the pair of this package alone")
    parser.add_argument("--downloads", type=Path, metavar="DIRECTORY", help="keep the packages there")
    given = parser.parse_args()
    chosen = [pair for pair in PAIRS if pair.name == given.only] if given.only else PAIRS
    chosen = chosen[: None if given.deep else 4]
    agreeing, files = 0, Counter[str]()
    for pair in chosen:
        with TemporaryDirectory() as directory:
            counted, faults = _judge(pair, Path(directory), (given.downloads or Path(directory)).resolve())
        agreeing, files = agreeing + (not faults), files + counted
        print(f"{pair.kind:6}{pair.name:21}{'DISAGREES' if faults else 'agrees':10}{_count(counted)}")
        print("".join(f"      {fault}\n" for fault in faults), end="", flush=True)
    print(f"{agreeing} of {len(chosen)} pairs agree; files: {_count(files)}")
    return int(not chosen or agreeing < len(chosen))


def _count(files: Counter[str]) -> str:
    return ", ".join(f"{count} {what}" for what, count in files.most_common())


def _judge(pair: Pair, directory: Path, downloads: Path) -> tuple[Counter[str], list[str]]:
    """Return how many files were checked in which way, and each disagreement."""
    packages = []
    for side, version in pair.versions.items():
        kept = downloads / f"{pair.kind}-{pair.name.replace('/', '-')}" / side
        if (package := fetch_package(pair.kind, pair.name, version, kept)) is None:
            return Counter(), [f"{version} could not be fetched"]
        install(pair, package, directory / side)
        packages.append(package)
    theirs, ours = dict(_run_diff(directory)), _run_compare(packages)
    counted, faults = Counter[str](), []
    for name in sorted({*theirs, *ours}):
        shown = ours.get(name)
        if pair.kind == "wheel" and _WRITTEN_BY_PIP.fullmatch(name):
            counted["written by pip"] += 1
        elif shown is None or shown["change"] != theirs.get(name):
            faults.append(f"{name!a}: diff says {theirs.get(name)}, we say {shown and shown['change']}")
        elif shown["change"] == "removed":
            counted["removed"] += 1
        elif shown["unread"] and not shown["hunks"]:
            counted[f"not looked into ({shown['unread'].partition(',')[0]})"] += 1
        elif not _leads_to(_read(directory / "old" / name), shown, _read(directory / "new" / name)):
            faults.append(f"{name!a}: our lines do not make the new file")
        else:
            way = "shown whole" if shown["is_whole"] else "exact"
            counted["not looked into (long lines)" if shown["unread"] else way] += 1
    return counted, faults


def _run_compare(packages: list[Path]) -> dict[str, ShownFile]:
    words = [str(Path(sys.executable).with_name("quorumseal")), "compare", *map(str, packages)]
    ended = subprocess.run([*words, "--diff", "--json"], stdout=subprocess.PIPE, check=False)  # 3: an alarm
    files: list[ShownFile] = json.loads(ended.stdout)["diff"]["files"]
    # diff compares neither modes nor directories.
    return {
        _DATA_OF_WHEEL.sub("", file["name"]): file
        for file in files
        if file["has_new_contents"] or (file["change"] == "removed" and not file["name"].endswith("/"))
    }


def _run_diff(directory: Path) -> Iterator[tuple[str, str]]:
    """Yield the name of each file that differs, and how."""
    words = ["diff", "-r", "--brief", "--no-dereference", "old", "new"]
    plain = {**os.environ, "LC_ALL": "C"}
    ended = subprocess.run(words, cwd=directory, env=plain, stdout=subprocess.PIPE, check=False)
    for line in os.fsdecode(ended.stdout).splitlines():
        if only := re.fullmatch(r"Only in ((old|new).*?): (.*)", line):
            top = directory / only[1] / only[3]
            for path in [top] if top.is_symlink() else [top, *top.rglob("*")]:
                if path.is_symlink() or path.is_file():
                    yield str(path.relative_to(directory / only[2])), "new" if only[2] == "new" else "removed"
        elif both := re.match(r"(?:Files?|Symbolic links) old/(.*) (?:and|is a .* while file) new/\1 ", line):
            yield both[1], "changed"
        else:
            raise SystemExit(f"diff said what this program does not understand: {line}")


def _read(path: Path) -> list[str]:
    if path.is_symlink():
        return [f"a link to {path.readlink()}\n"]
    if not path.exists():
        return []
    with path.open(encoding="utf-8", errors="surrogateescape", newline="\n") as file:
        return file.readlines()


def _leads_to(old: list[str], shown: ShownFile, new: list[str]) -> bool:
    """Whether each line stands where we say, and all that we pass over is the same in both files."""
    rest, made = deque([] if shown["is_whole"] else old), list[str]()
    for line in chain.from_iterable(shown["hunks"]):
        while rest and len(made) < line["number"] - 1:
            made.append(rest.popleft())
        if len(made) != line["number"] - 1:
            return False
        if line["sign"] != "+":
            text = rest.popleft() if rest else ""
        elif line["too_long"] and shown["unread"]:  # we own up to leaving it out
            text = "".join(new[len(made) : len(made) + 1])
        else:
            text = line["text"]
        if not (len(text) == line["too_long"] if line["too_long"] else text == line["text"]):
            return False
        made += [] if line["sign"] == "-" else [text]
    return [*made, *rest] == new


if __name__ == "__main__":
    sys.exit(main())
