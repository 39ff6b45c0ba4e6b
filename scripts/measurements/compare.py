# SPDX-License-Identifier: Apache-2.0
"""Benchmark `quorumseal compare` on two 50 MB archives against `gzip -t` on the same archives.

One file in a hundred differs between the archives. CPU time includes all child processes. Memory is reported
in two ways: the peak of the largest process, as counted by the kernel, and the peak sum of the resident sizes
of all processes, which counts a shared page once per process. The sum is sampled from /proc in a separate
run, so it can miss a brief peak.
"""

import gzip
import re
import subprocess
import sys
import sysconfig
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import count, cycle
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Final

from scripts.measurements.costs import format_result, measure
from tests.inspect.archives import entry

_COMPARE: Final = (str(Path(sys.executable).with_name("quorumseal")), "compare", "old.tgz", "new.tgz")
_ANSWERED: Final = frozenset({0, 3})
_READ_WHOLE: Final = re.compile(r" changed, 0 added, 0 removed|\A\? old.tgz to new.tgz: (?!0)")
_CHANGED_ONE_IN: Final = 100
_SAMPLE_SECONDS: Final = 0.005

Files = Iterator[tuple[str, bytes]]


def _words() -> Files:
    """Generate text without any suspicious call, so that the capability scan can never stop early."""
    random = Random(0)
    words = [f"{word}{number}" for number in range(2000) for word in ("get", "name", "value", "index")]
    texts = ["\n".join(" ".join(random.choices(words, k=8)) for _ in range(200)) for _ in range(100)]
    # A text repeats only after it has left gzip's window, so repetition does not improve compression.
    return (("words.js", text.encode()) for text in cycle(texts))


def _python() -> Files:
    """Repeat the files of Python's standard library, as a sample of real code."""
    library = Path(sysconfig.get_path("stdlib"))
    paths = [path for path in library.rglob("*.py") if "site-packages" not in path.relative_to(library).parts]
    return ((path.name, path.read_bytes()) for path in cycle(sorted(paths)))


def _binary() -> Files:
    """Generate 200 kB files that compress to about half their size, as executables do."""
    random = Random(0)
    few_are_common = bytes(int(256 * (byte / 256) ** 12) for byte in range(256))
    return (("part.bin", random.randbytes(200_000).translate(few_are_common)) for _ in count())


def _write_pair(directory: Path, files: Files, packed_bytes: int) -> str:
    """Write the old and the new archive, and return a description of their size."""
    with gzip.open(directory / "old.tgz", "wb", 6) as old, gzip.open(directory / "new.tgz", "wb", 6) as new:
        for number, (name, data) in enumerate(files):
            path = f"package/lib/{number}/{name}"
            old.write(entry(path, data))
            new.write(entry(path, data if number % _CHANGED_ONE_IN else b"changed = 1\n" + data))
            if (directory / "old.tgz").stat().st_size >= packed_bytes:
                break
        old.write(bytes(1024))
        new.write(bytes(1024))
        return f"{number + 1:,} files, {old.tell() / 1e6:.0f} MB unpacked"


def _measure_together(words: Sequence[str], directory: Path) -> float:
    """Return the peak total resident memory of a command and its children, in MiB."""
    most = 0
    with (
        (directory / "answer").open("w") as answer,
        subprocess.Popen(words, cwd=directory, stdout=answer) as run,
    ):
        while run.poll() is None:
            most = max(most, _family_kib(str(run.pid)))
            time.sleep(_SAMPLE_SECONDS)
    if not _READ_WHOLE.search((directory / "answer").read_text()):
        raise RuntimeError("compare did not read the archives completely, so the measurement is invalid")
    return most / 1024


def _family_kib(pid: str) -> int:
    with suppress(OSError, IndexError):  # The process may have just exited.
        own = Path(f"/proc/{pid}/status").read_text().partition("\nVmRSS:")[2].split()[0]
        return int(own) + sum(map(_family_kib, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))
    return 0


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure compare", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="run five rounds instead of one")
    parser.add_argument("--smallest", action="store_true", help="use tiny inputs, to check that this runs")
    arguments = parser.parse_args()
    packed_bytes, rounds = 100_000 if arguments.smallest else 50_000_000, 5 if arguments.deep else 1
    kinds: dict[str, Callable[[], Files]] = {"words": _words, "Python": _python, "binary": _binary}
    commands = {"compare": _COMPARE, "--diff": (*_COMPARE, "--diff")}
    for kind, files in kinds.items():
        with TemporaryDirectory() as name:
            directory = Path(name)
            contents = _write_pair(directory, files(), packed_bytes)
            costs = measure(
                {"gzip": ("gzip", "-t", "old.tgz", "new.tgz"), **commands}, directory, rounds, _ANSWERED
            )
            print(f"{kind}: {contents}; gzip -t takes {costs['gzip'].seconds:.2f} s")
            for title, words in commands.items():
                times = format_result(costs[title].seconds / costs["gzip"].seconds, 2)
                together = format_result(_measure_together(words, directory), 128, 0)
                memory = f"MiB: largest {costs[title].mib:3.0f}, together {together}"
                print(f"  {title:8}{times} times that; {memory}", flush=True)


if __name__ == "__main__":
    main()
