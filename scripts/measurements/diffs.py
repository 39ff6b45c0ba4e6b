# SPDX-License-Identifier: Apache-2.0
"""Check ``compare --diff`` against ``diff -r`` on real packages, as unpacked by npm, pip, and dpkg-deb.

A pair of versions agrees if both tools report the same new, changed, and removed files, and if applying our
diff to each old file reproduces the new file exactly. Files that we report as not inspected are counted
separately, and only their names and the lines that we show are checked. The run fails if a pair disagrees or
is no longer in its registry.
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

_DATA_OF_WHEEL = re.compile(r"^[^/]+\.data/data/")  # pip removes this prefix when it installs a wheel.
_WRITTEN_BY_PIP = re.compile(r"[^/]+\.dist-info/(RECORD|direct_url\.json)")
"""pip writes these files during installation, so they do not reflect the package's contents."""


class ShownLine(TypedDict):
    """A line in the JSON of ``compare --diff``."""

    sign: str
    number: int
    text: str
    too_long: int


class ShownFile(TypedDict):
    """A file in the JSON of ``compare --diff``."""

    name: str
    change: str
    unread: str | None
    is_whole: bool
    has_new_contents: bool
    hunks: list[list[ShownLine]]


def main() -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--deep", action="store_true", help="check thirty pairs instead of one of each kind")
    parser.add_argument("--only", metavar="NAME", help="check only this package")
    parser.add_argument("--downloads", type=Path, metavar="DIRECTORY", help="keep the downloads here")
    arguments = parser.parse_args()
    chosen = [pair for pair in PAIRS if pair.name == arguments.only] if arguments.only else PAIRS
    chosen = chosen[: None if arguments.deep else 4]
    agreeing, files = 0, Counter[str]()
    for pair in chosen:
        with TemporaryDirectory() as directory:
            counted, faults = _evaluate(
                pair, Path(directory), (arguments.downloads or Path(directory)).resolve()
            )
        agreeing, files = agreeing + (not faults), files + counted
        print(f"{pair.kind:6}{pair.name:21}{'DISAGREES' if faults else 'agrees':10}{_count(counted)}")
        print("".join(f"      {fault}\n" for fault in faults), end="", flush=True)
    print(f"{agreeing} of {len(chosen)} pairs agree; files: {_count(files)}")
    return int(not chosen or agreeing < len(chosen))


def _count(files: Counter[str]) -> str:
    return ", ".join(f"{count} {what}" for what, count in files.most_common())


def _evaluate(pair: Pair, directory: Path, downloads: Path) -> tuple[Counter[str], list[str]]:
    """Check one pair. Return the number of files in each category, and a list of disagreements."""
    packages = []
    for side, version in pair.versions.items():
        download_dir = downloads / f"{pair.kind}-{pair.name.replace('/', '-')}" / side
        if (package := fetch_package(pair.kind, pair.name, version, download_dir)) is None:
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
            counted[f"not inspected ({shown['unread'].partition(',')[0]})"] += 1
        elif not _reproduces(_read(directory / "old" / name), shown, _read(directory / "new" / name)):
            faults.append(f"{name!a}: our diff does not reproduce the new file")
        else:
            way = "shown whole" if shown["is_whole"] else "exact"
            counted["not inspected (long lines)" if shown["unread"] else way] += 1
    return counted, faults


def _run_compare(packages: list[Path]) -> dict[str, ShownFile]:
    command = [str(Path(sys.executable).with_name("quorumseal")), "compare", *map(str, packages)]
    # The exit code is ignored, because compare exits with 3 if it has a critical finding.
    ended = subprocess.run([*command, "--diff", "--json"], stdout=subprocess.PIPE, check=False)
    files: list[ShownFile] = json.loads(ended.stdout)["diff"]["files"]
    # Skip changes that affect only modes or directories, because diff does not report them.
    return {
        _DATA_OF_WHEEL.sub("", file["name"]): file
        for file in files
        if file["has_new_contents"] or (file["change"] == "removed" and not file["name"].endswith("/"))
    }


def _run_diff(directory: Path) -> Iterator[tuple[str, str]]:
    """Yield the name of each file that differs, with "new", "removed", or "changed"."""
    command = ["diff", "-r", "--brief", "--no-dereference", "old", "new"]
    plain = {**os.environ, "LC_ALL": "C"}
    ended = subprocess.run(command, cwd=directory, env=plain, stdout=subprocess.PIPE, check=False)
    for line in os.fsdecode(ended.stdout).splitlines():
        if only := re.fullmatch(r"Only in ((old|new).*?): (.*)", line):
            top = directory / only[1] / only[3]
            for path in [top] if top.is_symlink() else [top, *top.rglob("*")]:
                if path.is_symlink() or path.is_file():
                    yield str(path.relative_to(directory / only[2])), "new" if only[2] == "new" else "removed"
        elif both := re.match(r"(?:Files?|Symbolic links) old/(.*) (?:and|is a .* while file) new/\1 ", line):
            yield both[1], "changed"
        else:
            raise SystemExit(f"Cannot parse this output of diff: {line}")


def _read(path: Path) -> list[str]:
    if path.is_symlink():
        return [f"a link to {path.readlink()}\n"]
    if not path.exists():
        return []
    with path.open(encoding="utf-8", errors="surrogateescape", newline="\n") as file:
        return file.readlines()


def _reproduces(old: list[str], shown: ShownFile, new: list[str]) -> bool:
    """Return whether applying the shown hunks to ``old``, at their line numbers, produces ``new``."""
    rest, made = deque([] if shown["is_whole"] else old), list[str]()
    for line in chain.from_iterable(shown["hunks"]):
        while rest and len(made) < line["number"] - 1:
            made.append(rest.popleft())
        if len(made) != line["number"] - 1:
            return False
        if line["sign"] != "+":
            text = rest.popleft() if rest else ""
        elif line["too_long"] and shown["unread"]:  # The diff reports that it omitted this line.
            text = "".join(new[len(made) : len(made) + 1])
        else:
            text = line["text"]
        if not (len(text) == line["too_long"] if line["too_long"] else text == line["text"]):
            return False
        made += [] if line["sign"] == "-" else [text]
    return [*made, *rest] == new


if __name__ == "__main__":
    sys.exit(main())
