# SPDX-License-Identifier: Apache-2.0
"""Two packages, as ``compare`` reads them; and two images, whose shared layers are read only if needed."""

import json
import math
import re
from collections.abc import Iterator
from pathlib import Path
from tarfile import DIRTYPE, REGTYPE, SYMTYPE
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import patch

from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.marks import Mark
from quorumseal_addons.images.image import Layer, Platform
from quorumseal_addons.inspect.contents import reader
from quorumseal_addons.inspect.contents.changes import find_changes
from quorumseal_addons.inspect.contents.memory import InventoryMemory
from quorumseal_addons.inspect.contents.registry_images import ImagePart, ImageReader, _compare
from quorumseal_addons.inspect.diff.packages import ChangeReader, Package
from tests.fuzz.target import Target, check_honest
from tests.fuzz.targets.archives import _NEXT, _PACKAGES, _WRAPPINGS, _files
from tests.inspect.archives import entry, tar

_OTHER: Final = b"\n====\n"
_MAX_BYTES: Final = 4000


def _compare_packages(wrapping: int, old: bytes, new: bytes) -> bool:
    (name, wrap), packages = _WRAPPINGS[wrapping], list[Package]()
    changes = ChangeReader(None, until=math.inf)
    with TemporaryDirectory() as folder:
        for path, files in (f"{folder}/old", old), (f"{folder}/new", new):
            Path(path).write_bytes(wrap(files))
            packages.append(Package.open(path, name, None, math.inf))
        changes.add(*packages)
    change = changes.finish(name)
    if any(each.code.endswith(("unreadable", "outside", "duplicate-names")) for each in change.findings):
        return False
    shown = "\n".join(line.text for each in change.files for line in each.lines if line.sign == "+")
    texts = b"\n".join(text for path, text in _files(new).items() if path[-1].isalnum())
    if not any(each.unread for each in change.files):
        for word in re.findall(rb"\w+", texts):
            check_honest(word in old or word.decode() in shown, word)
    return True


def _entry(name: str, text: bytes) -> bytes:
    """A folder ends with ``/``, a link with ``@``, and what runs as its owner with ``*``."""
    if name.endswith("@"):
        return entry(name[:-1], kind=SYMTYPE, link=text.decode(errors="replace"))
    kind, mode = DIRTYPE if name.endswith("/") else REGTYPE, 0o4755 if name.endswith("*") else 0o755
    return entry(name.rstrip("*"), text if kind == REGTYPE else b"", kind=kind, mode=mode)


def _image(*layers: bytes) -> ImagePart:
    """The first line of its last layer is its settings."""
    config, _, top = layers[-1].partition(b"\n")
    tars = [tar(*(_entry(*file) for file in _files(each).items())) for each in (*layers[:-1], top)]
    blobs = {digest_of(each): each for each in tars}
    repository: Any = SimpleNamespace(copy_layer=lambda digest, _, write: write(blobs[digest]))
    listed = tuple(Layer(digest=digest_of(each), size=len(each)) for each in tars)
    platform = Platform(name="", digest="", created="", labels={}, settings={}, layers=listed, config=config)
    return ImagePart(repository=repository, platform=platform, first_layer=0)


def _compare_images(shared: bytes, old: bytes, new: bytes) -> bool:
    images = _image(shared, old), _image(shared, new)
    said = [*_compare(*images, ImageReader(InventoryMemory(), math.inf))]
    before, now = ImageReader(InventoryMemory(), math.inf).read(*images)
    if before.incomplete or now.incomplete:
        return False
    known = [*find_changes(before, before)]  # such as a hidden name: the review before has had that alarm
    alarms = [each for each in find_changes(before, now) if each.mark is Mark.ALARM and each not in known]
    check_honest(not alarms or any(each.is_warning for each in said), alarms)
    return True


def compare(data: bytes) -> bool:
    """The first byte chooses the kind.  Then come the files that both have, the old ones, and the new."""
    kind, (shared, old, new, *_) = sum(data[:1]) % 6, [*data[1:_MAX_BYTES].split(_OTHER), b"", b""]
    with patch.object(reader, "run_confined", lambda work, **_: work()):
        if kind < 3:
            return _compare_packages(6 + kind, shared + _NEXT + old, shared + _NEXT + new)
        return _compare_images(shared, old, new)


def _written(files: dict[str, str]) -> bytes:
    return _NEXT.join(f"{name}\n{text}".encode() for name, text in files.items())


def pairs() -> Iterator[bytes]:
    for kind, package in zip(b"01012", _PACKAGES, strict=True):
        old = _written(package)
        new = old.replace(b"left", b"right").replace(b"import", b"from").replace(b"id", b"id 2")
        yield bytes([kind]) + _OTHER.join([b"package/b.js\nb", old, new])
    config = json.dumps({"config": {"User": "app", "Entrypoint": ["/start.sh"], "Env": ["A=b"]}}).encode()
    system = {"usr/": "", "usr/bin/": "", "bin@": "usr/bin", "usr/bin/su*": "su", "start.sh": "#!/bin/sh\nid"}
    for old_files, new_files in (
        ({"app/": "", "app/a.js": "1"}, {"app/": "", "app/a.js": "2", "app/b.js": "eval(a)"}),
        ({"usr/bin/.wh.su": ""}, {"bin/id*": "id", "start.sh": "#!/bin/sh\nsu"}),
        ({"usr/": "", "usr/bin/": "", "usr/bin/su": "su"}, {"usr/": ""}),
    ):
        layers = (b"%b\n%b" % (config, _written(each)) for each in (old_files, new_files))
        yield b"3" + _OTHER.join([_written(system), *layers])


TARGETS: Final = {"comparisons": Target(compare, pairs)}
