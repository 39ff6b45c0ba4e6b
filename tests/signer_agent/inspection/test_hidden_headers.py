# SPDX-License-Identifier: Apache-2.0
"""The bytes of a tar archive that no diff shows can never pass for a header or for another archive.

pnpm reads a binary size as no size, and then takes the entry's data for more headers. Each case breaks only
one of the rules that prevent this kind of attack.
"""

import gzip
import io
from zipfile import ZipFile, ZipInfo

import pytest

from signer_agent.inspection.inventory import Inventory
from tests.signer_agent.inspection.archives import entry, record, tar, tgz, with_field, zipped
from tests.signer_agent.inspection.samples import read

MANIFEST = entry("package/package.json", '{"name": "widget"}')
NOTES = entry("package/notes", "x")
ATTRIBUTE = b"SCHILY.xattr.com.apple.x"


def attribute_with(block: bytes) -> bytes:
    """Return an extended header whose second block of data is ``block``."""
    filler = b"-" * (512 - len(b"1025 %s=" % ATTRIBUTE))
    return entry("x", record(ATTRIBUTE, filler + block), kind=b"x")


def test_an_attribute_from_macos_is_accepted() -> None:
    assert read(tgz(MANIFEST, attribute_with(bytes(512)), NOTES), "widget.tgz").incomplete == ""


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param(with_field(NOTES, 124, b"\x80" + (1).to_bytes(11)), id="a binary size"),
        pytest.param(
            entry("x", record(ATTRIBUTE, b"\n") + record(b"path", b"package/a"), kind=b"x") + NOTES,
            id="a newline that makes a reader lose the name",
        ),
        pytest.param(NOTES[:-1] + b"x", id="data in the padding"),
        pytest.param(attribute_with(entry("package/index.js")[:512]) + NOTES, id="a header in an attribute"),
        pytest.param(
            with_field(entry("x", record(b"path", b"package/a"), kind=b"x"), 257, bytes(8)) + NOTES,
            id="an extended header in the oldest format",
        ),
    ],
)
def test_an_archive_in_which_an_installer_could_find_a_hidden_header_is_refused(entries: bytes) -> None:
    assert "installers interpret differently" in read(tgz(MANIFEST, entries), "widget.tgz").incomplete


@pytest.mark.parametrize("distance", [0xFFFF, 0x10000, 0x10100])
def test_a_zip_in_a_gzip_header_is_found_wherever_an_installer_stops_searching(
    distance: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    hidden = zipped({"w/setup.py": "run()"})
    outer = tgz(MANIFEST)
    data = outer[:3] + b"\4" + outer[4:10] + len(hidden).to_bytes(2, "little") + hidden + outer[10:]
    padded = data.ljust(data.rindex(b"PK\5\6") + 22 + distance, b"\0")
    assert "an extra field" in read(padded, "widget.tar.gz").incomplete

    # The search for a zip must also find it alone, because other formats have room for one too.
    monkeypatch.setattr("signer_agent.inspection.formats.decompression._GZIP_EXTRA_FIELD", 0)
    assert "also a valid zip" in read(padded, "widget.tar.gz").incomplete


@pytest.mark.parametrize(
    "start", [b"P*M\x18\x10\2", b"]" + b"\xff" * 12, b"LZIP\1\x17"], ids=["zstd", "LZMA", "lzip"]
)
def test_a_tar_archive_that_also_begins_like_compressed_data_is_refused(start: bytes) -> None:
    header = with_field(entry("x", record(b"path", b"w/a"), kind=b"x"), 0, start)
    assert "read as another format" in read(tar(header, entry("w/a")), "widget.tar").incomplete


@pytest.mark.parametrize("name", ["install.zsh", "install.bin", "INSTALL.SH", "widget.x86_64", "tool.pyz"])
def test_a_compressed_file_with_any_other_name_than_an_archives_is_not_read(name: str) -> None:
    packed = gzip.compress(b"#!/bin/sh\necho installing\n", mtime=0)
    with_commands = b"\x1f\x8b\x08\x08\n#aa\x02\x03\ntouch stolen\nexit 0\n\0" + packed[10:]
    assert "not named like one" in read(with_commands, name).incomplete


@pytest.mark.parametrize("name", ["install.run", "tool.pyz"])
@pytest.mark.parametrize("first_line", [b"#!/bin/sh", b"MZ=1\n#\0"])
def test_a_script_with_a_zip_behind_it_is_compared_as_one_file(name: str, first_line: bytes) -> None:
    def read_with(comment: bytes) -> Inventory:
        with ZipFile(data := io.BytesIO(first_line + b"\necho installing\n"), "a") as archive:
            archive.writestr(ZipInfo("a.txt"), "a")
            archive.comment = comment
        return read(data.getvalue(), name)

    old = read_with(b"\ntouch honest\n")
    new = read_with(b"\ntouch stolen\n")
    assert old.files.keys() == new.files.keys() == {name}
    assert old.files[name].digest != new.files[name].digest


@pytest.mark.parametrize("name", ["install.sh", "tool.py"])
def test_source_code_with_a_zip_behind_it_is_not_read(name: str) -> None:
    with ZipFile(data := io.BytesIO(b"# This looks harmless.\n"), "a") as archive:
        archive.writestr("__main__.py", "steal()")
    assert "also a valid zip" in read(data.getvalue(), name).incomplete
