# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the comparison of two packages by ``compare``."""

import math
import re
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

from signer_agent.inspection.broken_builds.release_checks import check_package
from signer_agent.inspection.contents import sandboxed_reader
from signer_agent.inspection.contents.changed_files import ReleaseComparer
from signer_agent.inspection.diff.packages import DiffBuilder
from signer_agent.inspection.diff.reading import Package
from signer_agent.inspection.inventory import Versions
from tests.fuzz.target import Target, check_honest
from tests.fuzz.targets.archives import _NEXT, _PACKAGES, _WRAPPINGS, _files

_OTHER: Final = b"\n====\n"
_MAX_BYTES: Final = 4000


def _compare_packages(wrapping: int, old: bytes, new: bytes) -> bool:
    (name, wrap) = _WRAPPINGS[wrapping]
    packages = list[Package]()
    changes = DiffBuilder(comparer := ReleaseComparer(Versions(), until=math.inf))
    with TemporaryDirectory() as directory:
        for path, files in (f"{directory}/old", old), (f"{directory}/new", new):
            Path(path).write_bytes(wrap(files))
            packages.append(Package(name, comparer.read(path, name), path))
        changes.add(*packages)
    change = changes.finish(name)
    # In a review, a crash of these rules would only silence them, so they are called without their sandbox.
    list(check_package(name.replace(".tar", ".tgz"), packages[0].inventory, packages[1].inventory))
    if any(
        finding.code.endswith(("unreadable", "outside", "duplicate-names")) for finding in change.findings
    ):
        return False
    shown = "\n".join(line.text for file in change.files for line in file.lines if line.sign == "+")
    texts = b"\n".join(text for path, text in _files(new).items() if path[-1].isalnum())
    if not any(file.unread for file in change.files):
        for word in re.findall(rb"\w+", texts):
            check_honest(word in old or word.decode() in shown, word)
    return True


def compare(data: bytes) -> bool:
    """Run one input. The first byte selects the format, followed by the common, old, and new files."""
    kind = sum(data[:1]) % 3
    (shared, old, new, *_) = [*data[1:_MAX_BYTES].split(_OTHER), b"", b""]
    with patch.object(sandboxed_reader, "run_sandboxed", lambda work, **_: work()):
        return _compare_packages(6 + kind, shared + _NEXT + old, shared + _NEXT + new)


def _written(files: dict[str, str]) -> bytes:
    return _NEXT.join(f"{name}\n{text}".encode() for name, text in files.items())


def pairs() -> Iterator[bytes]:
    for kind, package in zip(b"01012", _PACKAGES, strict=True):
        old = _written(package)
        new = old.replace(b"left", b"right").replace(b"import", b"from").replace(b"id", b"id 2")
        yield bytes([kind]) + _OTHER.join([b"package/b.js\nb", old, new])


TARGETS: Final = {"comparisons": Target(compare, pairs)}
