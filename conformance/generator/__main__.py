# SPDX-License-Identifier: Apache-2.0
"""Write all conformance cases and witness logs into the directory given on the command line."""

import argparse
import json
import re
from base64 import b64encode
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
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


def write_cases(
    directory: Path, table_name: str, fields_of: Callable[[str, Scene], dict[str, object]]
) -> None:
    """Write one file for each rule, with its cases in the order of their names."""
    by_rule: dict[str, dict[str, object]] = defaultdict(dict)
    for rule, says, code, scene in _rows(table_name):
        name = _name(rule, says)
        if name in by_rule[rule]:
            raise SystemExit(f"Two cases have the name {name}. Change the description of one of them.")
        by_rule[rule][name] = {"rule": rule, "says": f"{says}.", **fields_of(code, scene)}
    directory.mkdir(parents=True)
    for rule, cases in by_rule.items():
        text = json.dumps(dict(sorted(cases.items())), indent=2)
        (directory / f"{rule}.json").write_bytes(text.encode() + b"\n")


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
        "words": list(scene.words),
        "at": scene.time or format_timestamp(scene.now),
        "exit": EXIT_CODES.get(code, REFUSED),
        "answer": answer,
        **_pack_files(scene.files),
    }


def _pack_files(files: Mapping[str, bytes]) -> dict[str, object]:
    """Return the fields that contain a case's files. Only a file that is not UTF-8 is encoded in base64."""
    texts = {}
    binaries = {}
    for path, data in sorted(files.items()):
        try:
            texts[path] = data.decode()
        except UnicodeDecodeError:
            binaries[path] = b64encode(data).decode()
    return {"files": texts, "files_base64": binaries} if binaries else {"files": texts}


def _log(code: str, scene: Scene) -> dict[str, object]:
    """Return the JSON of a witness test case. If the log must be rejected, its last entry has the fault."""
    entries = [entry.data.decode() for entry in (*scene.earlier, *scene.log.entries)]
    fields: dict[str, object] = {"root": scene.pinned, "at": format_timestamp(scene.now)}
    if code == ACCEPTED:
        fields["accepted"] = {"head": scene.head, "checkpoint": scene.log.checkpoint.text}
    else:
        fields["refused"] = {"index": len(entries) - 1, "code": code}
    return {**fields, "entries": entries}


def _name(rule: str, says: str) -> str:
    words = re.findall(r"[a-z0-9]+", says.lower().replace("'", ""))
    return "-".join((rule, *(word for word in words if word not in ("a", "an", "the"))))


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("directory", type=Path)
parser.add_argument("--save-signatures", action="store_true", help="update stored_signatures.bin")
options = parser.parse_args()
with stored_signatures(save=options.save_signatures):
    write_cases(options.directory / "cases", "CASES", _case)
    write_cases(options.directory / "logs", "LOGS", _log)
