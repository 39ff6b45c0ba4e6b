# SPDX-License-Identifier: Apache-2.0
"""Write all conformance cases and witness logs into the directory given on the command line."""

import argparse
import json
import re
from collections.abc import Iterator, Mapping
from importlib import import_module
from pathlib import Path
from typing import Final

from conformance.generator.scene import ACCEPTED, CLASSICAL, POST_QUANTUM, USAGE, Scene
from conformance.generator.stored_signatures import stored_signatures
from quorumseal.frozen import format_timestamp
from quorumseal.kernel.policy import Action

MODULES: Final = (
    *("artifacts", "ceremonies", "command", "documents", "encodings", "hybrid_envelopes", "hybrid_witnesses"),
    *("keys", "logs", "post_quantum", "proofs", "quorums", "retirement", "roots", "statuses"),
    *("unknown_schemes", "verdicts"),
)
"""The modules with tables. They sign on import, so the stored signatures must be loaded first."""
REFUSED: Final = 3
EXIT_CODES: Final = {
    **dict.fromkeys((ACCEPTED, CLASSICAL, POST_QUANTUM), 0),
    USAGE: 2,
    **dict.fromkeys(("release.revoked", "release.revoked_key", "release.held", "release.lapsed"), 4),
    "release.provisional": 6,
    **dict.fromkeys(("status.missing", "status.stale", "status.unreadable", "clock.behind"), 7),
}


def write_all(directory: Path) -> None:
    for rule, says, code, scene in _rows("CASES"):
        case = _describe(rule, says, _case(code, scene))
        _write(directory / "cases" / _name(rule, says), {**scene.files, "case.json": case})
    for rule, says, code, scene in _rows("LOGS"):
        entries = b"".join(entry.data + b"\n" for entry in (*scene.earlier, *scene.log.entries))
        log = _describe(rule, says, _log(code, scene))
        _write(directory / "logs" / _name(rule, says), {"entries.jsonl": entries, "log.json": log})


def _rows(table_name: str) -> Iterator[tuple[str, str, str, Scene]]:
    for module in MODULES:
        table = getattr(import_module(f"conformance.generator.{module}"), table_name, {})
        for (rule, code), scenes in table.items():
            yield from ((rule, says, code, scene) for says, scene in scenes.items())


def _case(code: str, scene: Scene) -> dict[str, object]:
    answer: dict[str, object] = {} if code == USAGE else {"verified": False, "code": code}
    if code in (ACCEPTED, CLASSICAL, POST_QUANTUM):
        answer = {
            "verified": True,
            "product": scene.released.product,
            "version": scene.released.version,
            "provisional": scene.released.action is Action.BREAK_GLASS,
        }
    if code in (CLASSICAL, POST_QUANTUM):
        answer["post_quantum"] = code == POST_QUANTUM
    return {
        "words": ["verify", *scene.words],
        "at": scene.time or format_timestamp(scene.now),
        "exit": EXIT_CODES.get(code, REFUSED),
        "answer": answer,
    }


def _log(code: str, scene: Scene) -> dict[str, object]:
    """Return the JSON of a witness test case. If the log must be rejected, its last entry has the fault."""
    given = {"root": scene.pinned, "at": format_timestamp(scene.now)}
    if code == ACCEPTED:
        return {**given, "accepted": {"head": scene.head, "checkpoint": scene.log.checkpoint.text}}
    return {**given, "refused": {"index": len(scene.earlier) + len(scene.log.entries) - 1, "code": code}}


def _describe(rule: str, says: str, fields: Mapping[str, object]) -> bytes:
    return json.dumps({"rule": rule, "says": f"{says}.", **fields}, indent=2).encode() + b"\n"


def _name(rule: str, says: str) -> str:
    words = re.findall(r"[a-z0-9]+", says.lower().replace("'", ""))
    return "-".join((rule, *(word for word in words if word not in ("a", "an", "the"))))


def _write(directory: Path, files: Mapping[str, bytes]) -> None:
    directory.mkdir(parents=True)  # This fails if two descriptions produce the same directory name.
    for name, data in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(data)


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("directory", type=Path)
parser.add_argument("--save-signatures", action="store_true", help="update stored_signatures.bin")
options = parser.parse_args()
with stored_signatures(save=options.save_signatures):
    write_all(options.directory)
