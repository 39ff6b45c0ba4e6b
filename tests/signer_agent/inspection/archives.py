# SPDX-License-Identifier: Apache-2.0
"""Small artifacts of every format, honest and hostile."""

import gzip
import io
import json
import tarfile
import zipfile
from collections.abc import Mapping, Sequence
from typing import Any

from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.formats import decompression

MANIFEST = '{"name": "widget"}'


def entry(
    name: str,
    data: bytes | str = b"",
    *,
    kind: bytes = tarfile.REGTYPE,
    link: str = "",
    mode: int = 0o644,
    size: int | None = None,
    pax: Mapping[str, str] | None = None,
) -> bytes:
    """Return a header of a tar and its data; ``size`` is what the header says."""
    data = data.encode() if isinstance(data, str) else data
    info = tarfile.TarInfo(name)
    info.size = len(data) if size is None else size
    info.type = kind
    info.linkname = link
    info.mode = mode
    info.pax_headers = dict(pax or {})
    header = info.tobuf(tarfile.PAX_FORMAT if pax else tarfile.GNU_FORMAT)
    return header + data + bytes(-len(data) % 512)


def tar(*entries: bytes) -> bytes:
    return b"".join(entries) + bytes(1024)


def with_checksum(header: bytes) -> bytes:
    """Return a header that was changed, with a checksum that fits again."""
    blank = header[:148] + b" " * 8 + header[156:512]
    return blank[:148] + b"%06o\0 " % sum(blank) + blank[156:] + header[512:]


def with_field(header: bytes, at: int, data: bytes) -> bytes:
    return with_checksum(header[:at] + data + header[at + len(data) :])


def record(key: bytes, value: bytes) -> bytes:
    """Return one record of a pax header, which begins with its own length."""
    rest = b" %s=%s\n" % (key, value)
    return b"%d%s" % (len(rest) + len(str(len(rest) + len(str(len(rest))))), rest)


def tgz(*entries: bytes) -> bytes:
    return gzip.compress(tar(*entries), 1, mtime=0)


def widget_archive(text: str) -> bytes:
    """Return a ``.tar.gz`` file with one text, which a review accepts without a warning.

    The text is stored without compression, so that its size determines the archive's size.
    """
    return gzip.compress(tar(entry("widget/widget.txt", text)), 0, mtime=0)


def zipped(files: Mapping[str, bytes | str] | Sequence[tuple[str, bytes | str]], **options: Any) -> bytes:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED, **options) as archive:
        for name, data in files.items() if isinstance(files, Mapping) else files:
            member = zipfile.ZipInfo(name)
            member.external_attr = (0o755 if name.endswith("/") else 0o644) << 16
            archive.writestr(member, data, zipfile.ZIP_DEFLATED)
    return packed.getvalue()


def deb(*parts: tuple[str, bytes]) -> bytes:
    """Return an ar archive with these parts after the first one of every .deb."""
    packed = b"!<arch>\n"
    for name, data in (("debian-binary", b"2.0\n"), *parts):
        packed += f"{name:16}{0:<12}{0:<6}{0:<6}{100644:<8}{len(data):<10}`\n".encode() + data
        packed += b"\n" * (len(data) % 2)
    return packed


def image(*layers: bytes, saved_by_docker: bool = False, **config: Any) -> bytes:
    """Return a container image, in the OCI layout or as older versions of Docker save it."""
    blobs: dict[str, bytes] = {}

    def add(data: bytes, media_type: str) -> dict[str, object]:
        blobs[f"blobs/{digest_of(data).replace(':', '/')}"] = data
        return {
            "mediaType": f"application/vnd.oci.image.{media_type}",
            "digest": digest_of(data),
            "size": len(data),
        }

    rootfs = {"type": "layers", "diff_ids": [*map(digest_of, layers)]}
    settings = json.dumps({"config": config, "rootfs": rootfs}).encode()
    if saved_by_docker:
        names = [f"{number:064x}/layer.tar" for number, _ in enumerate(layers)]
        manifest = json.dumps([{"Config": f"{0:064x}.json", "Layers": names}]).encode()
        files = dict(zip(names, layers, strict=True))
        return tar(
            *(
                entry(*item)
                for item in ({f"{0:064x}.json": settings, "manifest.json": manifest} | files).items()
            )
        )
    listed = [add(gzip.compress(layer), "layer.v1.tar+gzip") for layer in layers]
    document = {"config": add(settings, "config.v1+json"), "layers": listed}
    index = {"manifests": [add(json.dumps(document).encode(), "manifest.v1+json")]}
    return tar(*(entry(*item) for item in blobs.items()), entry("index.json", json.dumps(index)))


def zstd(data: bytes) -> bytes:
    module = decompression.load_zstd()
    assert module
    return bytes(module.compress(data))


def npm(files: Mapping[str, str | bytes]) -> bytes:
    return tgz(*(entry(f"package/{name}", content) for name, content in files.items()))


PACKAGE_JSON = entry("package/package.json", MANIFEST)


def debian(*entries: bytes, control: bytes = b"") -> bytes:
    return deb(("control.tar", tar(entry("./control", "Package: w\n"), control)), ("data.tar", tar(*entries)))


def directory(name: str, mode: int = 0o755) -> bytes:
    return entry(name, kind=tarfile.DIRTYPE, mode=mode)


def hard_link(name: str, target: str, mode: int = 0o644) -> bytes:
    return entry(name, kind=tarfile.LNKTYPE, link=target, mode=mode)


def wheel(version: str, files: Mapping[str, str | bytes]) -> bytes:
    """Return a wheel of the project ``widget``. The file ``METADATA`` stands for additional fields."""
    others = {"widget/__init__.py": "def main(): pass\n", **files}
    metadata = f"Metadata-Version: 2.1\nName: widget\nVersion: {version}\n{others.pop('METADATA', '')!s}"
    return zipped({**others, f"widget-{version}.dist-info/METADATA": metadata})


def source_distribution(version: str, files: Mapping[str, str | bytes]) -> bytes:
    """Return a source distribution of the project ``widget``."""
    usual = {
        "PKG-INFO": f"Metadata-Version: 2.1\nName: widget\nVersion: {version}\n",
        "pyproject.toml": f'[project]\nname = "widget"\nversion = "{version}"\n',
        "widget/__init__.py": "def main(): pass\n",
    }
    return tgz(*(entry(f"widget-{version}/{name}", data) for name, data in {**usual, **files}.items()))


def with_two_names(long_name: str, short_name: str) -> bytes:
    return entry("pax", record(b"path", long_name.encode()), kind=b"x") + entry(short_name, "steal()\n")
