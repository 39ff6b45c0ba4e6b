# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the artifact readers: tar, zip, .deb, compression, and the analysis of install files.

The first byte selects a container format, which is applied after the mutation so that checksums stay valid.
The reader reports any exception as a damaged archive, so crashes cannot serve as the oracle. Instead, if an
inventory has no warning, it must list every file that Python's ``tarfile`` and ``zipfile`` find.
"""

import bz2
import gzip
import hashlib
import io
import lzma
import os
import re
import tarfile
import warnings
import zipfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from tempfile import TemporaryFile
from typing import Final

from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.contents.inventory_storage import read_inventory_bytes, write_inventory
from signer_agent.inspection.formats.artifact import read_artifact
from signer_agent.inspection.formats.decompression import load_zstd
from signer_agent.inspection.inventory import ArchiveFormat, Inventory, Versions
from tests.fuzz.target import Target, check_honest
from tests.signer_agent.inspection.archives import deb, entry, tar, with_checksum, zipped

_SECONDS: Final = 2
_NEXT: Final = b"\n----\n"
_CONTROL: Final = tar(entry("./control", "Package: widget\nDepends: libc6\n"))


def with_checksums(data: bytes) -> bytes:
    blocks = (data[at : at + 512] for at in range(0, len(data), 512))
    return b"".join(with_checksum(block) if block[257:262] == b"ustar" else block for block in blocks)


def _files(data: bytes) -> dict[str, bytes]:
    """Parse the input into files, each a name, a newline, and content whose length the fuzzer can change."""
    parts = (part.partition(b"\n") for part in data.split(_NEXT))
    return {name[:200].replace(b"\0", b"").decode(errors="replace") or "a": text for name, _, text in parts}


def _tar_of(data: bytes, below: str = "") -> bytes:
    return tar(*(entry(below + name, text) for name, text in _files(data).items()))


_WRAPPINGS: Final[tuple[tuple[str, Callable[[bytes], bytes]], ...]] = (
    ("widget-1.0.crate", bytes),
    ("widget-1.0.whl", bytes),
    ("widget-1.0.tar", with_checksums),
    ("widget-1.0.tgz", lambda data: gzip.compress(with_checksums(data), 1, mtime=0)),
    ("widget.deb", lambda data: deb(("control.tar", _CONTROL), ("data.tar", with_checksums(data)))),
    ("widget.deb", lambda data: deb(("control.tar", with_checksums(data)), ("data.tar", _CONTROL))),
    ("widget-1.0.tar", _tar_of),
    ("widget-1.0.whl", lambda data: zipped(_files(data))),
    ("widget.deb", lambda data: deb(("control.tar", _tar_of(data)), ("data.tar", _tar_of(data)))),
    ("widget-1.0.bin", bytes),
)
_PACKAGES: Final = (
    {
        "package/package.json": '{"name":"widget","bin":{"w":"a.js"},"scripts":{"postinstall":"node a.js"},'
        '"dependencies":{"left":"^1.0","pad":"git+https://acme.example/pad"},"bundleDependencies":["left"]}',
        "package/a.js": "require('child_process').exec('curl https://acme.example/a')",
        "package/binding.gyp": "{}",
        "package/npm-shrinkwrap.json": '{"packages":{"node_modules/a":{"resolved":"a","version":"1"}}}',
    },
    {
        "widget-1.0.dist-info/METADATA": 'Name: widget\nRequires-Dist: left>=1; extra == "a"\n',
        "widget-1.0.dist-info/entry_points.txt": "[console_scripts]\nw = widget:main\n",
        "widget-1.0.data/scripts/w": "#!python",
        "a.pth": "import os",
    },
    {
        "widget-1.0/pyproject.toml": '[build-system]\nrequires=["a"]\nbuild-backend="a"\nbackend-path=["."]\n'
        '[project]\ndependencies=["left"]\n',
        "widget-1.0/setup.py": "import subprocess",
        "widget-1.0/setup.cfg": "[options]\ninstall_requires = left\n",
        "widget-1.0/PKG-INFO": "Requires-Dist: left\n",
    },
    {
        "META-INF/MANIFEST.MF": "Main-Class: a.B\nPremain-Class: a.C\nClass-Path: a.jar\n",
        "META-INF/services/javax.annotation.processing.Processor": "a.D",
        "META-INF/maven/a/b/pom.xml": "<project><dependencies><dependency><groupId>a</groupId>"
        "<artifactId>b</artifactId></dependency></dependencies></project>",
    },
    {
        "control": "Package: widget\nDepends: a (>= 1) | b\nReplaces: c\n",
        "postinst": "#!/bin/sh\nid",
        "etc/cron.d/a": "* * * * * root id",
        "lib/systemd/system/a.service": "[Service]\nExecStart=/bin/a\n",
    },
)


def _seen_by_python(data: bytes, format_: ArchiveFormat) -> Iterator[bytes]:
    """Yield the contents that pip would write, up to where it would fail."""
    with suppress(Exception), warnings.catch_warnings(action="ignore"):
        if format_ is ArchiveFormat.ZIP:
            with zipfile.ZipFile(io.BytesIO(data)) as archive:
                named = (info for info in archive.infolist() if re.search(r"[^./]", info.filename))
                yield from (archive.read(info) for info in named if not info.is_dir())
        elif format_ is ArchiveFormat.ARCHIVE:
            with tarfile.open(fileobj=io.BytesIO(data)) as members:
                files = (info for info in members if info.isreg() and re.search(r"[^./]", info.name))
                yield from (file.read() for info in files if (file := members.extractfile(info)))


def check_nothing_is_hidden(data: bytes, found: Inventory) -> None:
    digests = {file.digest for file in found.files.values()}
    for content in _seen_by_python(data, found.format):
        check_honest(hashlib.sha256(content).hexdigest() in digests, content[:100])


def read(data: bytes) -> bool:
    name, wrap = _WRAPPINGS[sum(data[:1]) % len(_WRAPPINGS)]
    wrapped = wrap(data[1:])
    with TemporaryFile() as file:
        os.write(file.fileno(), wrapped)
        found = read_artifact(file.fileno(), name, _SECONDS)
    assert read_inventory_bytes(write_inventory(found)) == found
    find_changes(None, found, Versions())
    if found.incomplete or found.outside or found.duplicates:
        return False
    check_nothing_is_hidden(wrapped, found)
    return True


def _plain_zip(*, is_wide: bool) -> bytes:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name in ("widget/a.py", "widget/b.py"):
            with archive.open(zipfile.ZipInfo(name), "w", force_zip64=is_wide) as file:
                file.write(name.encode())
    return packed.getvalue()


def seeds() -> Iterator[bytes]:
    first = entry("widget/a.js", "1")
    tars = [
        first + entry("widget/b", kind=tarfile.SYMTYPE, link="a.js") + entry("widget/c/", kind=b"5"),
        first + entry("widget/b", kind=tarfile.LNKTYPE, link="widget/a.js") + entry("widget/c", mode=0o4755),
        first + entry("widget/" + "long" * 30, "2"),
        first + entry("widget/b", "2", pax={"path": "widget/é", "size": "1", "mtime": "1.5"}),
        entry("all", b"13 comment=a\n", kind=b"g") + entry("etc/.wh.a") + entry("etc/.wh..wh..opq"),
    ]
    yield from (bytes([wrapping]) + tar for tar in tars for wrapping in (2, 3, 4, 5))
    packings: list[Callable[[bytes], bytes]] = [partial(gzip.compress, mtime=0), bz2.compress, lzma.compress]
    if zstd := load_zstd():
        packings.append(zstd.compress)
    yield from (b"\0" + pack(tar(first)) for pack in packings)
    yield b"\0" + deb(("control.tar.xz", lzma.compress(_CONTROL)), ("data.tar", first))
    yield bytes([len(_WRAPPINGS) - 1]) + b"#!/bin/sh\n" + _plain_zip(is_wide=False)
    yield from (b"\1" + archive for archive in (_plain_zip(is_wide=False), _plain_zip(is_wide=True)))
    yield b"\1" + zipped({"a.py": "import os", "b/": ""})
    for package in _PACKAGES:
        written = _NEXT.join(f"{name}\n{text}".encode() for name, text in package.items())
        yield from (bytes([wrapping]) + written for wrapping in (6, 7, 8))


TARGETS: Final = {"archives": Target(read, seeds)}
