# SPDX-License-Identifier: Apache-2.0
"""Fuzzes ``audit check`` with modified audit packs."""

import re
from argparse import ArgumentParser
from contextlib import chdir, redirect_stdout
from functools import cache
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from auditor import check_command
from auditor.pack import CHECKSUMS, LOG, MANIFEST
from quorumseal.errors import require
from quorumseal.kernel.documents import write_file
from tests.auditor.harness import auditable_org, export_for_audit, run
from tests.fuzz.target import Target, check_honest, check_shown, refusing

_ORG: Final = auditable_org()
_ORG.release(notes=_ORG.request_notes("Faster."))
_NAME: Final = re.compile(rb"(?!\.)[^/\0]{1,99}(/(?!\.)[^/\0]{1,99}){0,4}")


@cache
def _honest_pack() -> dict[str, bytes]:
    options = "--since 2024-01 --until 2024-02"
    with TemporaryDirectory() as directory, chdir(directory):
        assert (
            run(f"audit export pack {options} --log {export_for_audit(_ORG)}").exit == 7
        )  # The log ends earlier.
        files = filter(Path.is_file, Path("pack").rglob("*"))
        return {str(path.relative_to("pack")): path.read_bytes() for path in files}


def check_pack(data: bytes) -> None:
    """Check an honest pack in which the file named by the first line contains the rest of the input."""
    name, _, content = data.partition(b"\n")
    require(_NAME.fullmatch(name) is not None, "usage.file")
    changed = name.decode(errors="surrogateescape")
    others = {path: old for path, old in _honest_pack().items() if not _is_in_the_way(path, changed)}
    files = others | {changed: content}
    parser = ArgumentParser()
    check_command.add_arguments(parser)
    parser.set_defaults(json=False)
    with TemporaryDirectory() as directory, chdir(directory), redirect_stdout(StringIO()) as screen:
        for relative_path, written in files.items():
            Path("pack", relative_path).parent.mkdir(parents=True, exist_ok=True)
            Path("pack", relative_path).write_bytes(written)
        Path("trust").write_bytes(write_file(_ORG.trust))
        check_command.run(parser.parse_args(["pack", "--trust", "trust"], check_command.Options()))
    check_shown(*screen.getvalue().split("\n"))
    require("Every file in the audit pack matches" in screen.getvalue(), "pack.changed")
    check_honest(files == _honest_pack(), changed)


def _is_in_the_way(one: str, other: str) -> bool:
    return Path(one).is_relative_to(other) or Path(other).is_relative_to(one)


def files() -> list[bytes]:
    names = MANIFEST, LOG, CHECKSUMS, "tables/releases.csv"
    return [b"%b\n%b" % (name.encode(), _honest_pack()[name]) for name in names]


TARGETS: Final = {"packs": Target(refusing(check_pack), files)}
