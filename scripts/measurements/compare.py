# SPDX-License-Identifier: Apache-2.0
"""Measure `quorumseal compare` of two archives of 50 MB beside `gzip -t` of both, in turns.

Processor time is that of the command with all its children.  Memory is given twice: the peak of the largest
process, as the kernel counts it; and the largest sum of the resident sizes of those alive together, in
which a shared page counts in each.  That is sampled from /proc in a run of its own, and may miss a moment.
One file in a hundred differs.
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

from scripts.measurements.costs import beside, measure
from tests.inspect.archives import entry

_COMPARE: Final = (str(Path(sys.executable).with_name("quorumseal")), "compare", "old.tgz", "new.tgz")
_ANSWERED: Final = frozenset({0, 3})
_READ_WHOLE: Final = re.compile(r" changed, 0 new, 0 gone|\A\? old.tgz to new.tgz: (?!0)")
_CHANGED_ONE_IN: Final = 100
_SAMPLE_SECONDS: Final = 0.005

Files = Iterator[tuple[str, bytes]]


def _words() -> Files:
    """What 0.1.0 was measured with.  It has no ability, so the search for one never ends early."""
    random = Random(0)
    words = [f"{word}{number}" for number in range(2000) for word in ("get", "name", "value", "index")]
    texts = ["\n".join(" ".join(random.choices(words, k=8)) for _ in range(200)) for _ in range(100)]
    return (("words.js", text.encode()) for text in cycle(texts))  # gzip forgets a text before it returns


def _python() -> Files:
    """Real code: this Python's library, as often as it takes."""
    library = Path(sysconfig.get_path("stdlib"))
    paths = [path for path in library.rglob("*.py") if "site-packages" not in path.relative_to(library).parts]
    return ((path.name, path.read_bytes()) for path in cycle(sorted(paths)))


def _binary() -> Files:
    """Files of 200 kB that pack to a half, as programs do."""
    random = Random(0)
    few_are_common = bytes(int(256 * (byte / 256) ** 12) for byte in range(256))
    return (("part.bin", random.randbytes(200_000).translate(few_are_common)) for _ in count())


def _write_pair(directory: Path, files: Files, packed_bytes: int) -> str:
    """Write both archives, and say what is in one."""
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
    """Return the most MiB that a command and its children held at once."""
    most = 0
    with (
        (directory / "answer").open("w") as answer,
        subprocess.Popen(words, cwd=directory, stdout=answer) as run,
    ):
        while run.poll() is None:
            most = max(most, _family_kib(str(run.pid)))
            time.sleep(_SAMPLE_SECONDS)
    if not _READ_WHOLE.search((directory / "answer").read_text()):
        raise RuntimeError("the archives were not read to their ends, so the cost means nothing")
    return most / 1024


def _family_kib(pid: str) -> int:
    with suppress(OSError, IndexError):  # it has just ended
        own = Path(f"/proc/{pid}/status").read_text().partition("\nVmRSS:")[2].split()[0]
        return int(own) + sum(map(_family_kib, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))
    return 0


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure compare", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="take five turns")
    parser.add_argument("--smallest", action="store_true", help="only show that it runs")
    given = parser.parse_args()
    packed_bytes, turns = 100_000 if given.smallest else 50_000_000, 5 if given.deep else 1
    kinds: dict[str, Callable[[], Files]] = {"words": _words, "Python": _python, "binary": _binary}
    commands = {"compare": _COMPARE, "--diff": (*_COMPARE, "--diff")}
    for kind, files in kinds.items():
        with TemporaryDirectory() as name:
            directory = Path(name)
            contents = _write_pair(directory, files(), packed_bytes)
            costs = measure(
                {"gzip": ("gzip", "-t", "old.tgz", "new.tgz"), **commands}, directory, turns, _ANSWERED
            )
            print(f"{kind}: {contents}; gzip -t takes {costs['gzip'].seconds:.2f} s")
            for title, words in commands.items():
                times = beside(costs[title].seconds / costs["gzip"].seconds, 2)
                together = beside(_measure_together(words, directory), 128, 0)
                memory = f"MiB: largest {costs[title].mib:3.0f}, together {together}"
                print(f"  {title:8}{times} times that; {memory}", flush=True)


if __name__ == "__main__":
    main()
