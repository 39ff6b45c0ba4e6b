# SPDX-License-Identifier: Apache-2.0
"""Parses an SBOM in a sandboxed process."""

import codecs
import hashlib
import json
from functools import partial
from typing import Final

from quorumseal.statements.sbom_files import CYCLONEDX_SUFFIX, MAX_SBOM_BYTES, SPDX_SUFFIX, is_sbom
from quorumseal.system.files import open_regular_file
from signer_agent.inspection.evidence.json_reader import UnreadableEvidenceError
from signer_agent.inspection.inspector_runner import LocalFile
from signer_agent.inspection.sandbox import run_sandboxed
from signer_agent.inspection.sbom.parser import Component, Sbom, parse_sbom

_MAX_MEMORY_BYTES: Final = 512 << 20
_MAX_CPU_SECONDS: Final = 10


def read_sbom(file: LocalFile, *, until: float) -> Sbom:
    """Return what an SBOM claims. ``until`` is the deadline, as a value of ``time.monotonic``.

    Raises:
        UnreadableEvidenceError: The file is unavailable, too large, malformed, or named for the other format.
    """
    if file.path is None:
        raise UnreadableEvidenceError("the file is unavailable")

    with open_regular_file(file.path) as source:
        data = source.read(MAX_SBOM_BYTES + 1)
    if len(data) > MAX_SBOM_BYTES:
        raise UnreadableEvidenceError(f"the file is larger than {MAX_SBOM_BYTES >> 20} MiB")
    if hashlib.sha256(data).hexdigest() != file.sha256:
        raise UnreadableEvidenceError("the file changed while it was being read")

    for encoding in ("utf-8-sig", "unicode_escape"):  # The sandbox cannot import these codecs.
        codecs.lookup(encoding)
    parse = partial(_write_answer, data)
    answer = run_sandboxed(parse, memory_bytes=_MAX_MEMORY_BYTES, cpu_seconds=_MAX_CPU_SECONDS, until=until)
    sbom = _read_answer(answer)

    if is_sbom(file.name) and not file.name.endswith(sbom.suffix):
        raise UnreadableEvidenceError(f"the name of a file in this format must end in {sbom.suffix}")
    return sbom


def _write_answer(data: bytes) -> bytes:
    try:
        sbom = parse_sbom(data)
    except UnreadableEvidenceError as error:
        return json.dumps(str(error)).encode()

    is_spdx = sbom.suffix == SPDX_SUFFIX
    return json.dumps([is_spdx, list(sbom.components), list(sbom.roots), list(sbom.about)]).encode()


def _read_answer(answer: bytes) -> Sbom:
    try:
        parsed = json.loads(answer)
        if isinstance(parsed, str):
            raise UnreadableEvidenceError(parsed)

        is_spdx, components, roots, about = parsed
        return Sbom(
            suffix=SPDX_SUFFIX if is_spdx else CYCLONEDX_SUFFIX,
            components=_read_components(components),
            roots=_read_components(roots),
            about=frozenset(map(str, about)),
        )
    except ValueError, TypeError, RecursionError:
        raise UnreadableEvidenceError("reading the file took too much time or memory") from None


def _read_components(rows: list[tuple[object, object, list[object]]]) -> frozenset[Component]:
    return frozenset(
        Component(str(name), str(version), tuple(map(str, urls))) for name, version, urls in rows
    )
