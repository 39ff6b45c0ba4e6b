# SPDX-License-Identifier: Apache-2.0
"""What inspectors get to see: private copies.  A file on a shared disk can be another one the next time."""

import hashlib
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from tempfile import NamedTemporaryFile
from typing import Final

from quorumseal.artifacts.finder import HashedFile
from quorumseal.cli.files import open_plain_file
from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.statements import Request
from quorumseal.record.findings import Finding
from quorumseal.record.marks import Mark
from quorumseal.seams.inspectors import Inspection, LocalFile, Sample, inspect

_PIECE_BYTES: Final = 1 << 20


def inspect_files(
    request: Request,
    files: Sequence[HashedFile],
    evidence: Mapping[str, bytes],
    baseline: Sequence[HashedFile],
    modules: Sequence[str],
    private_folder: str,
) -> Inspection:
    try:
        sample = Sample(
            product=request.product,
            version=request.version,
            artifacts=tuple(_copy(each, private_folder) for each in files),
            evidence=tuple(_keep(name, [data], private_folder) for name, data in evidence.items()),
            baseline=tuple(_copy(each, private_folder) for each in baseline),
        )
    except (OSError, ExplainedError):
        says = "The files changed, or there is no room for a copy: nothing was looked into"
        return Inspection(findings=(Finding(code="not-inspected", mark=Mark.WARNING, says=says),))
    return inspect(sample, modules)


def _copy(file: HashedFile, folder: str) -> LocalFile:
    if file.is_downloaded:
        return LocalFile(name=file.artifact.name, path=file.path)
    return _keep(file.artifact.name, _read_again(file), folder)


def _read_again(file: HashedFile) -> Iterator[bytes]:
    digest = hashlib.sha256()
    with open_plain_file(file.path) as source:
        while piece := source.read(_PIECE_BYTES):
            digest.update(piece)
            yield piece
    if digest.digest() != file.sha256:
        raise OSError


def _keep(name: str, pieces: Iterable[bytes], folder: str) -> LocalFile:
    with NamedTemporaryFile(dir=folder, delete=False) as copy:
        copy.writelines(pieces)
    return LocalFile(name=name, path=os.path.abspath(copy.name))
