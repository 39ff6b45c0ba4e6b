# SPDX-License-Identifier: Apache-2.0
"""Measure this product beside that of format 0, in turns, and print ratios.

Each has a coordinator as a process, 16 signers who must all approve, and one witness.  It uses SQLite, and
also the PostgreSQL server that QUORUMSEAL_TEST_POSTGRESQL names.
"""

import argparse
import json
import os
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

import psycopg

_PROJECT: Final = Path(__file__).parents[2]
_NEW: Final = ("-m", "scripts.measurements.sides.new")
_OLD: Final = (str(Path(__file__).with_name("sides") / "old.py"),)


class Size(NamedTuple):
    """How much is measured."""

    audited: int
    """Releases that come first: they warm up, and only they are audited, since the old export is slow."""
    rounds: int
    releases_per_round: int
    lists: int
    audits: int


_SMALLEST, _USUAL, _DEEP = Size(2, 1, 2, 1, 1), Size(8, 4, 15, 5, 3), Size(80, 11, 80, 21, 5)


class Product:
    """One checkout, with the process that is its side."""

    def __init__(self, checkout: Path, side: Sequence[str], folder: Path, database: str) -> None:
        self._programs, self._folder = checkout / ".venv" / "bin", folder
        self._environment = {**os.environ, "PYTHONPATH": str(checkout), "GRPC_VERBOSITY": "ERROR"}
        self._side = subprocess.Popen(
            [self._programs / "python", *side, folder, database],
            cwd=checkout,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._commands: dict[str, list[str]] = self._answer()

    def release(self, count: int) -> dict[str, float]:
        print(count, file=self._side.stdin, flush=True)
        return dict(self._answer())

    def seconds(self, command: str) -> float:
        words = [str(self._programs / "quorumseal"), *self._commands[command]]
        began = time.perf_counter()
        ran = subprocess.run(
            words, cwd=self._folder, env=self._environment, capture_output=True, text=True, check=False
        )
        if ran.returncode:
            raise RuntimeError(f"{' '.join(words)} ended with {ran.returncode}:\n{ran.stdout}{ran.stderr}")
        return time.perf_counter() - began

    def close(self) -> None:
        self._side.communicate()

    def _answer(self) -> Any:
        line = self._side.stdout and self._side.stdout.readline()
        if not line:
            raise RuntimeError(f"{self._side.args!r} has ended")
        return json.loads(line)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure beside", description=__doc__)
    parser.add_argument("--old", type=Path, default=_PROJECT.parent, metavar="DIR", help="the old checkout")
    parser.add_argument("--deep", dest="size", action="store_const", const=_DEEP, help="960 releases")
    parser.add_argument(
        "--smallest", dest="size", action="store_const", const=_SMALLEST, help="only see that it works"
    )
    arguments = parser.parse_args()
    old, server = arguments.old.absolute(), os.environ.get("QUORUMSEAL_TEST_POSTGRESQL")
    if not (old / ".venv/bin/quorumseal").exists():
        parser.error(f"{old} has no environment: run its scripts/environment, or name another with --old")
    print("Medians of elapsed time.  A ratio is new over old, with its least and most of all turns.")
    print("A ! marks where the new product is the slower one.")
    _compare(old, None, arguments.size or _USUAL)
    if server:
        _compare(old, server, arguments.size or _USUAL)
    else:
        print("\nPostgreSQL is NOT MEASURED, for want of a server: scripts/with-postgresql gives one")


def _compare(old: Path, server: str | None, size: Size) -> None:
    releases = size.audited + size.rounds * size.releases_per_round
    title = f"{'PostgreSQL' if server else 'SQLite'}, {releases} releases"
    print(f"\n{title:36}{'new':>9}{'old':>9}{'ratio':>7}", flush=True)
    with ExitStack() as stack:
        both = []
        for checkout, side in (_PROJECT, _NEW), (old, _OLD):
            folder = Path(stack.enter_context(TemporaryDirectory()))
            database = stack.enter_context(_database(server)) if server else f"sqlite:///{folder}/log.db"
            both.append(stack.enter_context(closing(Product(checkout, side, folder, database))))

        def in_turns(turns: int, take: Callable[[Product], Any]) -> list[list[Any]]:
            """Neither is always first."""
            steps = (-1 if turn % 2 else 1 for turn in range(turns))
            return [[take(each) for each in both[::step]][::step] for step in steps]

        def time_command(title: str, command: str, turns: int) -> None:
            _print(f"{title}, ms", in_turns(turns, lambda each: 1000 * each.seconds(command)))

        in_turns(1, lambda each: each.release(size.audited))
        in_turns(1, lambda each: each.seconds("list"))  # compiles its modules
        time_command(f"export of {size.audited} releases", "export", 1)
        time_command("audit of that pack", "audit", size.audits)
        rounds = in_turns(size.rounds, lambda each: each.release(size.releases_per_round))
        _print(
            "decisions per second", [[each["rate"] for each in two] for two in rounds], more_is_better=True
        )
        _print("last approval to bundle, ms", [[1000 * each["wait"] for each in two] for two in rounds])
        time_command("list, first after them all", "list", 1)
        time_command("list", "list", size.lists)


@contextmanager
def _database(server: str) -> Iterator[str]:
    name = f"quorumseal_{uuid.uuid4().hex}"
    with psycopg.connect(server, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        try:
            yield f"{server.rpartition('/')[0]}/{name}"
        finally:
            admin.execute(f"DROP DATABASE {name} WITH (FORCE)")


def _print(title: str, turns: Sequence[Sequence[float]], *, more_is_better: bool = False) -> None:
    ratios = [new / old for new, old in turns]
    new, old = map(median, zip(*turns, strict=True))
    mark = "!" if (median(ratios) < 1) == more_is_better else " "
    spread = f"({min(ratios):.2f} to {max(ratios):.2f})" if len(ratios) > 1 else "(once)"
    print(f"  {title:34}{new:9,.1f}{old:9,.1f}{median(ratios):7.2f}{mark} {spread}", flush=True)


if __name__ == "__main__":
    main()
