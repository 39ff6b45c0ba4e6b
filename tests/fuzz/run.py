# SPDX-License-Identifier: Apache-2.0
"""Runs one Python fuzz target with atheris, and minimizes the corpus that the fuzzer found."""

import os
import re
from collections import defaultdict
from contextlib import redirect_stderr
from importlib import import_module
from io import StringIO
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any, Final

from coverage import Coverage

from tests.fuzz.target import Target, load_target, name_of, read_corpus, write_corpus

MAX_INPUT_SECONDS: Final = 5
"""The CPU time limit for one input, including the coverage overhead. libFuzzer's timeout handles hangs."""
MEASURED: Final = ["quorumseal", "auditor", "coordinator", "signer_agent"]
_LIMITS: Final = ("-max_len=32768", "-len_control=0", "-mutate_depth=2", "-timeout=120")
_VALUE: Final = re.compile(rb'"[^"\n]*"(?!:)|<[^<>\n]*>|(?<=[:,\[ ])[\w/.-]+|\[[^][\n]*]|\{[^{}\n]*}')
_MEMBER: Final = re.compile(rb'"[\w-]+":(?:"[^"\n]*"|<[^<>\n]*>|\w+|\[[^][\n]*]|\{[^{}\n]*}),')
_WORD: Final = re.compile(rb"[\w/-]+")
_ODD: Final = (
    *b'null true false 0 -1 1 65 1e999 NaN 9007199254740991 "" [] {} [[]] [{}] [null] [""] "\\ud800"'.split(),
    *b'"\\u0000" "\\u001b[2J" "0001-01-01T00:00:00.000Z" "9999-12-31T23:59:59.999Z"'.split(),
    b"9" * 5000,
    b"[" * 2000 + b"]" * 2000,
)


def change_values(data: bytes, chance: Random) -> bytes:
    """Replace a whole value, object member, or word, because most single-byte changes only break syntax."""
    pattern = chance.choice((_VALUE, _VALUE, _MEMBER, _WORD))
    if not (found := list(pattern.finditer(data))):
        return data
    old = chance.choice(found)
    other = chance.choice(found)[0]
    alike = chance.choice([match[0] for match in found if match[0][:2] == old[0][:2]])
    if pattern is _MEMBER:
        new = chance.choice((b"", other + old[0], alike))
    else:
        new = chance.choice((other, alike, alike, old[0] + b"," + alike, chance.choice(_ODD)))
    return data[: old.start()] + new + data[old.end() :]


def fuzz(name: str, seconds: float, directory: Path) -> str:
    """Fuzz a target for this many seconds of CPU time, and return a line of statistics.

    libFuzzer can run only once in a process, so each target runs in a forked process. A failure raises
    ``ChildProcessError``.
    """
    atheris = import_module("atheris")  # only scripts/fuzz installs it
    measuring = atheris.instrument_imports(include=MEASURED, enable_loader_override=False)
    with redirect_stderr(StringIO()), measuring:  # it names each module
        target = load_target(name)
    with (directory / "log.txt").open("w") as log:
        if (child := os.fork()) == 0:
            os.dup2(log.fileno(), 1)
            os.dup2(log.fileno(), 2)
            for data in (*target.seeds(), *read_corpus(name)):
                (directory / "inputs" / name_of(data)).write_bytes(data)
            _run_libfuzzer(atheris, target, seconds, directory)
    if os.waitpid(child, 0)[1] != 0:
        raise ChildProcessError
    return (directory / "figures.txt").read_text()


def _run_libfuzzer(atheris: ModuleType, target: Target, seconds: float, directory: Path) -> None:
    start = target.seconds()
    inputs = 0
    accepted = 0
    told = 0.0
    # For each block in another process, libFuzzer watches a function that does nothing.
    stand_ins = defaultdict[object, Any](lambda: atheris.instrument_func(lambda: None))

    def read(data: bytes) -> None:
        nonlocal inputs, accepted, told
        before = target.seconds() - start
        inputs = inputs + 1
        accepted = accepted + target.read(data)
        for block in target.blocks():
            stand_ins[block]()
        if (spent := target.seconds() - start) - before > MAX_INPUT_SECONDS:
            raise TimeoutError(f"one input took {spent - before:.0f} seconds")
        if spent >= min(told + 1, seconds):
            told = spent
            (directory / "figures.txt").write_text(
                f"{spent:5.0f} s {inputs:>11,} inputs {accepted:>9,} accepted"
            )
            if spent >= seconds:
                os._exit(0)  # libFuzzer itself counts only the time on the wall

    def mutate(data: bytes, max_size: int, seed: int) -> bytes:
        chance = Random(seed)
        changed = change_values(data, chance) if b"\0\0" not in data and chance.random() < 0.6 else data
        return bytes(atheris.Mutate(data, max_size)) if changed == data else changed[:max_size]

    words = ["fuzz", *_LIMITS, f"-artifact_prefix={directory}/", str(directory / "inputs")]
    atheris.Setup(words, read, custom_mutator=mutate)
    atheris.Fuzz()


def minimise(name: str, directory: Path) -> str:
    """Rewrite the target's corpus, keeping an input only if it covers a branch that no smaller input does.

    Branches that the seeds already cover do not count.
    """
    target = load_target(name)
    seeds = [*target.seeds()]
    found = {*read_corpus(name), *map(Path.read_bytes, (directory / "inputs").iterdir())} - {*seeds}
    inputs = [*seeds, *sorted(found, key=lambda data: (len(data), data))]
    coverage = Coverage(
        data_file=None, config_file=False, branch=True, include=[f"*/{package}/*" for package in MEASURED]
    )
    blocks = list[set[object]]()
    with coverage.collect():
        for number, data in enumerate(inputs):
            coverage.switch_context(str(number))
            target.read(data)
            blocks.append({*target.blocks()})
    measured = coverage.get_data()
    taken = set[object]()
    kept = list[bytes]()
    for number, data in enumerate(inputs):
        measured.set_query_context(str(number))
        arcs = {(file, arc) for file in measured.measured_files() for arc in measured.arcs(file) or ()}
        branches = blocks[number] | arcs
        if data in found and not branches <= taken:
            kept.append(data)
        taken |= branches
    write_corpus(name, kept)
    return f" {len(kept):>5} kept"
