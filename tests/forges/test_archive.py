# SPDX-License-Identifier: Apache-2.0
import io
import stat
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from quorumseal_addons.forges.clients import archive, unpacker
from quorumseal_addons.forges.clients.archive import make_empty_folder, unpack_archive
from quorumseal_addons.forges.held_job import HeldError, RejectedError
from tests.stage.table import for_each_row

Fill = Callable[[zipfile.ZipFile], None]


def packed(fill: Fill) -> bytes:
    written = io.BytesIO()
    with zipfile.ZipFile(written, "w") as made:
        fill(made)
    return written.getvalue()


def files(*names: str) -> bytes:
    def fill(made: zipfile.ZipFile) -> None:
        for name in names:
            made.writestr(name, b"built")

    return packed(fill)


def link() -> bytes:
    entry = zipfile.ZipInfo("widget")
    entry.external_attr = (stat.S_IFLNK | 0o777) << 16
    return packed(lambda made: made.writestr(entry, "/etc/passwd"))


def test_a_folder_that_cannot_be_replaced_holds_the_job_and_is_named(tmp_path: Path) -> None:
    make_empty_folder(tmp_path / "held")
    make_empty_folder(tmp_path / "held")
    (tmp_path / "other").touch()  # stands for what another user wrote: tests may run as root
    with pytest.raises(HeldError, match=r"Remove .*other: another user"):
        make_empty_folder(tmp_path / "other")


@pytest.mark.slow
def test_what_the_child_refuses_is_rejected_and_its_failure_holds_the_job(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "dist.zip").write_bytes(link())
    (tmp_path / "zipfile.py").write_text("raise SystemExit('a module of the present folder ran')")
    monkeypatch.chdir(tmp_path)
    with pytest.raises(RejectedError, match="no plain file"):
        unpack_archive(tmp_path / "dist.zip", tmp_path / "dist")
    with pytest.raises(HeldError, match="No such file"):
        unpack_archive(tmp_path / "gone.zip", tmp_path / "dist")
    monkeypatch.setattr(archive, "MAX_UNPACKING_SECONDS", 0)
    with pytest.raises(HeldError, match="in time"):
        unpack_archive(tmp_path / "dist.zip", tmp_path / "dist")


def test_an_archive_keeps_its_folders(tmp_path: Path) -> None:
    (tmp_path / "dist.zip").write_bytes(files("widget.tgz", "mac/widget"))
    found = unpack_archive(tmp_path / "dist.zip", tmp_path / "dist")
    assert found == {name: tmp_path / "dist" / name for name in ("mac/widget", "widget.tgz")}
    assert found["mac/widget"].read_bytes() == b"built"


@for_each_row(
    "data, says",
    [
        (files("../widget"), "a name that no release can have"),
        (files("/etc/widget"), "a name that no release can have"),
        (files("mac\\..\\widget"), "a name that no release can have"),
        (files("$(id)"), "a name that no release can have"),
        (files("widget", "WIDGET"), "one name"),
        (files(), "not 0"),
        (files(*map(str, range(1001))), "not 1,001"),
        (link(), "no plain file"),
        (packed(lambda made: made.writestr("widget", b"x", zipfile.ZIP_LZMA)), "no plain file"),
        (packed(lambda made: made.writestr("zeros", bytes(2000), zipfile.ZIP_DEFLATED)), "GiB"),
        (b"PK is no archive", "damaged"),
        (files("widget").replace(b"built", b"other"), "damaged"),
        (files("widget", "widget/a"), "one name"),
        (files("widget/a/b", "widget"), "one name"),
        (files("é").replace("é".encode(), b"\xff\xff"), "damaged"),
        (files("widget").replace(b"PK\5\6", b"PK\5\6" + bytes(8) + b"\1\0\1\0\xff\xff\0\0", 1), "damaged"),
    ],
)
def test_a_hostile_archive_is_rejected(
    data: bytes, says: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(unpacker, "MAX_ARCHIVE_BYTES", 1000)
    (tmp_path / "dist.zip").write_bytes(data)
    folder = tmp_path / str(len([*tmp_path.iterdir()]))
    folder.mkdir()
    with pytest.raises(RejectedError, match=says):
        unpacker.unpack(tmp_path / "dist.zip", folder / "dist")
    assert {path.name for path in folder.iterdir()} <= {"dist"}
