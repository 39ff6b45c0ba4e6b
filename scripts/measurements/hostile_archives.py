# SPDX-License-Identifier: Apache-2.0
"""Measure how much CPU time `quorumseal compare` takes for archives made to stop it, and how much memory.

Both are those of all its processes together.  It ends with 1 if an archive takes more than 256 MiB, or 10 s
and one for each 10 MiB of its size; or if two honest ones of 50 MB take more than 64 MiB, or five times as
long as `gzip -t`.  ``--deep`` adds larger archives.
"""

import bz2
import gzip
import lzma
import resource
import subprocess
import sys
import tarfile
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.value import Value
from tests.stage.archives import entry, image, tar, zipped

HOSTILE_SECONDS, HOSTILE_MEBIBYTES = 10.0, 256
HONEST_TIMES_GZIP, HONEST_MEBIBYTES = 5, 64
_QUORUMSEAL: Final = str(Path(sys.executable).with_name("quorumseal"))
_MEBIBYTE: Final = 1 << 20
_WORDS: Final = [f"{word}{number}" for number in range(2000) for word in ("get", "name", "value", "index")]


class Measured(Value):
    """What one comparison took."""

    seconds: float
    """Of CPU time: others may keep the computer busy."""
    mebibytes: float
    answer: str


def _zeros(mebibytes: int) -> Iterator[bytes]:
    return (bytes(_MEBIBYTE) for _ in range(mebibytes))


def _gzip(*parts: Iterable[bytes]) -> Callable[[Path], None]:
    def write(path: Path) -> None:
        with gzip.open(path, "wb", 1) as file:
            for part in parts:
                file.writelines(part)

    return write


def _bytes(make: Callable[[], bytes]) -> Callable[[Path], None]:
    def write(path: Path) -> None:
        path.write_bytes(make())

    return write


def _many_files(count: int, name: str = "d/{}", data: bytes = b"") -> Iterator[bytes]:
    return (entry(name.format(number), data) for number in range(count))


def _zip_of(count: int) -> bytes:
    return zipped([(f"d/{number}", b"") for number in range(count)])


def _overlapping_zip() -> bytes:
    """Many names for the same packed bytes, which a naive reader unpacks each time."""
    packed = zipped({"d/a": bytes(100 * _MEBIBYTE)})
    with_list = packed.index(b"PK\1\2")
    listed, end = packed[with_list:-22], packed[-22:]
    count = 60_000
    size = (len(listed) * count).to_bytes(4, "little")
    end = end[:8] + count.to_bytes(2, "little") * 2 + size + end[16:]
    return packed[:with_list] + listed * count + end


def _header(kind: bytes, size: int) -> list[bytes]:
    return [entry("x", kind=kind, size=size)]


def _zstd_bomb() -> bytes:
    """One frame with the largest window that is read, and blocks that each repeat a zero 131,072 times."""
    return b"\x28\xb5\x2f\xfd\0\x80" + b"\2\0\x10\0" * 100_000


def _whiteouts() -> bytes:
    """Layers that remove each other's files again and again."""
    lower = tar(*_many_files(20_000, "a/b/c/d/e/f/g/{}"))
    upper = tar(*(entry(f"a/b/c/d/e/f/g/.wh.{number}") for number in range(900)))
    return image(lower, *[upper] * 80)


def _links() -> bytes:
    """Each file lies behind a chain of links."""
    links = [entry(f"l{number}", kind=tarfile.SYMTYPE, link=f"l{number + 1}") for number in range(30)]
    return image(tar(*links), tar(*_many_files(60_000, "l0/" + "x/" * 80 + "{}")))


SMALL: Final[dict[str, Callable[[Path], None]]] = {
    "a bomb": _gzip(_header(b"0", 1 << 30), _zeros(1024)),
    "a bomb in zstd": _bytes(_zstd_bomb),
    "a header of 1 GB": _gzip(_header(b"x", 1 << 30), _zeros(1024)),
    "zeros after the end": _gzip([tar(entry("d/a"))], _zeros(1024)),
    "120,000 files": _gzip(_many_files(120_000)),
    "100,000 files with long names": _gzip(_many_files(99_000, "d/" + "x" * 90 + "{}")),
    "99,000 files that Python would run": _gzip(_many_files(99_000, "d/{}.pth", b"import os")),
    "a zip of 65,000 files": _bytes(lambda: _zip_of(65_000)),
    "a zip with one file 60,000 times": _bytes(_overlapping_zip),
    "80 layers that remove files": _bytes(_whiteouts),
    "60,000 files behind links": _bytes(_links),
    "two million plug-ins": _gzip([entry("a")], _many_files(8, "META-INF/services/{}", b"a=b\n" * 250_000)),
    "deep JSON": _gzip([entry("package/package.json", b'{"dependencies":' * 60_000)]),
    "code that is all addresses": _gzip([entry("d/a.js", b"http://a.b." * 9_000_000)]),
    "code without lines": _gzip([entry("d/a.js", b"\xe2\x80" * 45_000_000)]),
}
LARGE: Final[dict[str, Callable[[Path], None]]] = {
    "a bomb of 6 GB": _gzip(_header(b"0", 6 << 30), _zeros(6 << 10)),
    "a bomb in xz": _bytes(lambda: lzma.compress(entry("d/a", bytes(1 << 30)))),
    "a bomb in bzip2": _bytes(lambda: bz2.compress(entry("d/a", bytes(1 << 30)))),
    "a million files": _gzip(_many_files(1_000_000)),
    "a file of 3 GB, not packed": lambda path: _write_sparse(path, 3 << 30),
}


def _write_sparse(path: Path, size: int) -> None:
    with path.open("wb") as file:
        file.write(entry("d/a", size=size))
        file.truncate(size + 2048)


def _write_honest(path: Path, seed: int) -> None:
    """Write 50 MB of code that packs as well as usual; gzip does not notice that a text comes again."""
    random = Random(seed)  # noqa: S311 - the same package each time
    texts = ["\n".join(" ".join(random.choices(_WORDS, k=8)) for _ in range(200)) for _ in range(100)]
    with gzip.open(path, "wb", 6) as file:
        for number in range(12_500):
            file.write(entry(f"package/lib/{number}.js", texts[number % len(texts)]))
        file.write(bytes(1024))


def measure(old: Path, new: Path) -> Measured:
    """Compare two artifacts as a person does."""
    begun, most = children_seconds(), 0.0
    with subprocess.Popen([_QUORUMSEAL, "compare", old, new], stdout=subprocess.PIPE, text=True) as process:
        while process.poll() is None:
            most = max(most, sum(map(_memory, _family(process.pid))))
            time.sleep(0.02)
        answer = process.stdout.read() if process.stdout else ""
    return Measured(seconds=children_seconds() - begun, mebibytes=most / 1024, answer=answer)


def children_seconds() -> float:
    """Return the CPU time of all processes that this one started and that have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def measure_gzip(*paths: Path) -> float:
    begun = children_seconds()
    subprocess.run(["gzip", "-t", *paths], check=True)
    return children_seconds() - begun


def _family(pid: int) -> list[int]:
    try:
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except OSError:
        return []
    return [pid, *(each for child in children for each in _family(int(child)))]


def _memory(pid: int) -> int:
    """Return the KiB of a process, with its part of what it shares."""
    try:
        lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    except OSError:
        return 0
    return next((int(line.split()[1]) for line in lines if line.startswith("Pss:")), 0)


def main(words: list[str]) -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--deep", action="store_true")
    parser.add_argument("--only", help="only those whose name has this word")
    given = parser.parse_args(words)
    cases = SMALL | (LARGE if given.deep else {})
    is_good = True
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "old").write_bytes(tar(entry("d/a")))
        for title, write in cases.items():
            if not given.only or given.only in title:
                write(folder / "new")
                seconds = HOSTILE_SECONDS + (folder / "new").stat().st_size / (10 * _MEBIBYTE)
                is_good &= _report(title, measure(folder / "old", folder / "new"), seconds, HOSTILE_MEBIBYTES)
        if not given.only or given.only in "honest":
            for number, path in enumerate(("old.tgz", "new.tgz")):
                _write_honest(folder / path, number)
            archives = folder / "old.tgz", folder / "new.tgz"
            took, of_gzip = measure(*archives), measure_gzip(*archives)
            title = f"two honest archives of 50 MB, {took.seconds / of_gzip:.1f} times gzip -t"
            is_good &= _report(title, took, HONEST_TIMES_GZIP * of_gzip, HONEST_MEBIBYTES)
    return 0 if is_good else 1


def _report(title: str, took: Measured, max_seconds: float, max_mebibytes: float) -> bool:
    is_good = took.seconds <= max_seconds and took.mebibytes <= max_mebibytes
    said = next((line.strip() for line in islice(took.answer.splitlines(), 1, None) if line.strip()), "")
    print(
        f"{'✓' if is_good else '✗'} {took.seconds:5.1f} s {took.mebibytes:4.0f} MiB  {title}: {said}",
        flush=True,
    )
    return is_good
