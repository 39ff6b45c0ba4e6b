# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the output of artifact readers that have been compromised."""

import hashlib
import zlib
from collections.abc import Iterator
from typing import Final
from unittest.mock import patch

from quorumseal.record.finding_types import read_findings, write_findings
from quorumseal.record.severity import Severity
from signer_agent.inspection.contents import sandboxed_reader
from signer_agent.inspection.contents.inventory_storage import read_inventory_bytes, write_inventory
from signer_agent.inspection.findings import merge_findings
from signer_agent.inspection.inventory import ContainedFile, Versions
from signer_agent.inspection.observations import (
    Detail,
    observe,
    write_observations,
)
from tests.fuzz.target import Target, check_honest
from tests.signer_agent.inspection.inventories import FULL

_FILE: Final = ContainedFile(size=1, digest=hashlib.sha256(b"1").hexdigest())


def _read_inventory(unpacked: bytes) -> bool:
    with patch.object(sandboxed_reader, "_read_sandboxed", lambda *_: zlib.compress(unpacked, 1)):
        found = sandboxed_reader.read_inventory("", "", until=0)
    is_read = not found.incomplete.startswith("reading the file took too")
    check_honest(not is_read or read_inventory_bytes(write_inventory(found)) == found, found)
    return is_read


def _read_contents(answer: bytes) -> bool:
    with patch.object(sandboxed_reader, "_read_sandboxed", lambda *_: answer):
        found = sandboxed_reader.read_contents("", "", [_FILE], until=0)
    check_honest(found in ({}, {_FILE.digest: b"1"}), found)
    return bool(found)


def _read_findings(answer: bytes) -> bool:
    with patch.object(sandboxed_reader, "run_sandboxed", lambda *_, **__: answer):
        found = sandboxed_reader.compare_inventories(None, FULL, Versions(), until=0)
    findings = [observation.to_finding() for observation in found]
    signed = read_findings(write_findings(merge_findings(findings)))
    check_honest(
        bool(signed) == bool(found) and all(finding.severity is not Severity.PROVED for finding in signed),
        signed,
    )
    return found != [sandboxed_reader.UNFINISHED]


def read_answer(data: bytes) -> bool:
    """Parse a subprocess's output. The first byte selects the operation."""
    return (_read_inventory, _read_contents, _read_findings)[sum(data[:1]) % 3](data[1:])


def answers() -> Iterator[bytes]:
    yield b"0" + zlib.decompress(write_inventory(FULL))
    yield b"1\0\0\0\x012\0\0\0\x011"
    observations = [
        observe(Severity.WARNING, "a", "b", ["c", Detail("d", sign="+"), Detail("e", note="f")]),
        observe(Severity.WARNING, "a", "c"),
        observe(Severity.CLAIM, "b", "proved"),
    ]
    yield b"2" + write_observations(observations)


TARGETS: Final = {"children": Target(read_answer, answers)}
