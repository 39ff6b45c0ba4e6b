# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the comparison of two packages by ``compare``, and the merging of a container image's layers."""

import math
import re
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path
from tarfile import DIRTYPE, REGTYPE, SYMTYPE
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

from signer_agent.inspection.contents import sandboxed_reader
from signer_agent.inspection.diff.packages import DiffBuilder, Package
from tests.fuzz.target import Target, check_honest
from tests.fuzz.targets.archives import _NEXT, _PACKAGES, _WRAPPINGS, _files
from tests.signer_agent.inspection.archives import entry, image, tar

_OTHER: Final = b"\n====\n"
_MAX_BYTES: Final = 4000


def _compare_packages(wrapping: int, old: bytes, new: bytes) -> bool:
    (name, wrap), packages = _WRAPPINGS[wrapping], list[Package]()
    changes = DiffBuilder(None, until=math.inf)
    with TemporaryDirectory() as directory:
        for path, files in (f"{directory}/old", old), (f"{directory}/new", new):
            Path(path).write_bytes(wrap(files))
            packages.append(Package.open(path, name, None, math.inf))
        changes.add(*packages)
    change = changes.finish(name)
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


def _entry(name: str, text: bytes) -> bytes:
    """Return a tar entry. A name ends in ``/`` for a directory, ``@`` for a link, or ``*`` for setuid."""
    if name.endswith("@"):
        return entry(name[:-1], kind=SYMTYPE, link=text.decode(errors="replace"))
    kind, mode = DIRTYPE if name.endswith("/") else REGTYPE, 0o4755 if name.endswith("*") else 0o755
    return entry(name.rstrip("*"), text if kind == REGTYPE else b"", kind=kind, mode=mode)


def _stack_layers(*layers: bytes) -> bool:
    """Check that each file of the top layer is shown, unless the image is refused."""
    tars = [tar(*(_entry(*file) for file in _files(layer).items())) for layer in layers]
    with TemporaryDirectory() as directory:
        (path := Path(directory, "image.tar")).write_bytes(image(*tars))
        found = sandboxed_reader.read_inventory(str(path), path.name, until=math.inf)
    if found.incomplete or found.duplicates:
        return False
    shown = {file.digest for file in found.files.values()}
    for name, text in _files(layers[-1]).items():
        if name[-1].isalnum() and ".wh." not in name:
            check_honest(sha256(text).hexdigest() in shown, name)
    return True


def compare(data: bytes) -> bool:
    """Run one input. The first byte selects the format, followed by the common, old, and new files."""
    kind, (shared, old, new, *_) = sum(data[:1]) % 6, [*data[1:_MAX_BYTES].split(_OTHER), b"", b""]
    with patch.object(sandboxed_reader, "run_sandboxed", lambda work, **_: work()):
        if kind < 3:
            return _compare_packages(6 + kind, shared + _NEXT + old, shared + _NEXT + new)
        return _stack_layers(shared, old, new)


def _written(files: dict[str, str]) -> bytes:
    return _NEXT.join(f"{name}\n{text}".encode() for name, text in files.items())


def pairs() -> Iterator[bytes]:
    for kind, package in zip(b"01012", _PACKAGES, strict=True):
        old = _written(package)
        new = old.replace(b"left", b"right").replace(b"import", b"from").replace(b"id", b"id 2")
        yield bytes([kind]) + _OTHER.join([b"package/b.js\nb", old, new])
    system = {"usr/": "", "usr/bin/": "", "bin@": "usr/bin", "usr/bin/su*": "su", "start.sh": "#!/bin/sh\nid"}
    for old_files, new_files in (
        ({"app/": "", "app/a.js": "1"}, {"app/": "", "app/a.js": "2", "app/b.js": "eval(a)"}),
        ({"usr/bin/.wh.su": ""}, {"usr/bin/id*": "id", "start.sh": "#!/bin/sh\nsu"}),
        ({"usr/": "", "usr/bin/": "", "usr/bin/su": "su"}, {"usr/": ""}),
    ):
        yield b"3" + _OTHER.join(map(_written, (system, old_files, new_files)))


TARGETS: Final = {"comparisons": Target(compare, pairs)}
