# SPDX-License-Identifier: Apache-2.0
"""A release cannot keep a change out of the diff, or install a file in another place than the diff says."""

import tarfile
from pathlib import Path

import pytest

from quorumseal.record.severity import Severity
from signer_agent.inspection.contents import changed_files
from signer_agent.inspection.diff import reading
from signer_agent.inspection.diff.model import ReleaseDiff
from tests.signer_agent.inspection.archives import (
    PACKAGE_JSON,
    deb,
    debian,
    directory,
    entry,
    hard_link,
    npm,
    tar,
    tgz,
    with_two_names,
    zipped,
)
from tests.signer_agent.inspection.samples import change_of, read

LINKED = entry("p/LICENSE", "MIT\n") + hard_link("p/COPYING", "p/LICENSE")
BEFORE = entry("p/index.js", "check()\n")
AFTER = entry("p/index.js", "steal()\n")


def symbolic_link(name: str, target: str) -> bytes:
    return entry(name, kind=tarfile.SYMTYPE, link=target)


def list_quotes(change: ReleaseDiff, severity: Severity) -> dict[str, tuple[str, ...]]:
    return {finding.code: finding.details for finding in change.findings if finding.severity is severity}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("suffix", "old", "new"),
    [
        (".tgz", tgz(LINKED, BEFORE), tgz(LINKED, AFTER)),
        (".deb", debian(LINKED, BEFORE), debian(LINKED, AFTER)),
        (".tgz", tgz(BEFORE), tgz(AFTER, symbolic_link("p/z", "steal()\n"))),
    ],
    ids=["hard link in a tar", "hard link in a deb", "link with the same digest"],
)
def test_a_link_does_not_keep_changed_text_out_of_the_diff(
    tmp_path: Path, suffix: str, old: bytes, new: bytes
) -> None:
    (file,) = (file for file in change_of(tmp_path, old, new, suffix).files if file.name.endswith("index.js"))
    assert [line.sign + line.text for line in file.lines] == ["-check()\n", "+steal()\n"]


@pytest.mark.slow
def test_a_changed_file_that_cannot_be_read_for_the_diff_is_critical(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reading, "read_contents", lambda *_, **__: {})
    change = change_of(tmp_path, tgz(BEFORE), tgz(AFTER))
    assert list_quotes(change, Severity.CRITICAL) == {"diff-unreadable": ("index.js",)}


@pytest.mark.slow
def test_the_diff_shows_every_file_that_the_review_did_not_name_however_it_is_padded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(changed_files, "MAX_DIFF_WEIGHT", 1_000)
    monkeypatch.setattr(reading, "MAX_BATCH_BYTES", 1_000)
    new = {f"a{number}.js": f"{number}\0" + "x" * 900 for number in range(5)}
    new |= {f"b{number}.js": f"{number}" + "x" * 400 for number in range(3)} | {"z.js": "steal()\n"}

    change = change_of(tmp_path, npm({"z.js": "check()\n"}), npm(new))

    named = {detail.partition(" ")[0] for detail in list_quotes(change, Severity.WARNING)["cannot-show"]}
    assert named == {"a0.js", "a1.js", "a2.js", "a3.js", "a4.js", "b2.js"}
    assert {file.name for file in change.files if file.hunks} == {"b0.js", "b1.js", "z.js"}
    assert {file.name for file in change.files if file.unread} == named


PKG_INFO = entry("package/PKG-INFO", "Name: w\n")
PRIVATE_SDIST = entry("package/package.json", '{"private": true}') + PKG_INFO
DEEP = "package/" + "a" * 87 + "/util"
UNSTABLE_NAMES = {
    "an unrelated name": PACKAGE_JSON + with_two_names("package/café.txt", "package/util"),
    "Go's transliteration": PACKAGE_JSON + with_two_names("package/utilé", "package/util"),
    "an honest truncation": PACKAGE_JSON + with_two_names(f"{DEEP}é.txt", DEEP),
    "a GNU long name, which npm garbles": PACKAGE_JSON + entry(f"{DEEP}é.txt"),
    "Python's transliteration": PACKAGE_JSON + with_two_names("package/é.js", "package/?.js"),
    "an npm package posing as an sdist": PACKAGE_JSON + PKG_INFO + with_two_names("package/é", "package/?"),
    "an sdist with a private package.json": PRIVATE_SDIST + with_two_names("package/⊗.a", "package/?.a"),
    "code in an sdist": PRIVATE_SDIST + with_two_names("package/é.js", "package/?.js"),
    "a truncation in an sdist": PRIVATE_SDIST + with_two_names(f"{DEEP}é.txt", DEEP),
    "a collision in an sdist": (
        PRIVATE_SDIST + entry("package/?.a") + with_two_names("package/é.a", "package/?.a")
    ),
    "a hidden package.json": with_two_names("package/é", "package/./package.json"),
}


@pytest.mark.parametrize("entries", UNSTABLE_NAMES.values(), ids=UNSTABLE_NAMES)
def test_a_file_that_npm_may_install_under_another_name_is_refused(entries: bytes) -> None:
    assert read(tgz(entries), "w.tgz").incomplete


STABLE_NAMES = {
    "npm pack": PACKAGE_JSON + with_two_names("package/café.txt", "package/café.txt"),
    "a long ASCII name": PACKAGE_JSON + with_two_names(f"{DEEP}ity.js", DEEP),
    "no package.json": with_two_names("package/utilé", "package/util") + entry(f"{DEEP}é.txt"),
}


@pytest.mark.parametrize("entries", STABLE_NAMES.values(), ids=STABLE_NAMES)
def test_the_extended_names_of_ordinary_packages_are_accepted(entries: bytes) -> None:
    assert read(tgz(entries), "w.tgz").incomplete == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "is_redirected"),
    [
        (debian(directory("./opt/w"), entry("./opt/w/cron.d/w")), True),
        (debian(entry("./opt/w/cron.d/w")), True),
        (debian(directory("./opt/w/empty")), True),
        (debian(directory("./opt/w")), True),
        (debian(entry("./opt/w"), control=entry("./conffiles", "/opt/w\n")), True),
        (debian(entry("./opt/w")), False),
        (debian(symbolic_link("./opt/w", "../srv"), entry("./opt/widget/a")), False),
    ],
    ids=[
        "directory",
        "implied directory",
        "directory below",
        "empty directory",
        "conffile",
        "plain file",
        "other link",
    ],
)
def test_an_entry_that_dpkg_writes_through_a_link_of_the_previous_release_is_critical(
    tmp_path: Path, new: bytes, is_redirected: bool
) -> None:
    change = change_of(tmp_path, debian(symbolic_link("./opt/w", "../etc")), new, ".deb")
    expected = {"follows-old-link": ("opt/w -> ../etc",)} if is_redirected else {}
    assert list_quotes(change, Severity.CRITICAL) == expected


@pytest.mark.parametrize(
    ("first", "second", "collides"),
    [
        ("w-1.data/purelib/w.py", "w-1.data/data/lib/python3.11/site-packages/w.py", True),
        ("w.py", "w-1.data/data/Lib/site-packages/w.py", True),
        ("w.py", "w-1.data/data/local/lib/python3.11/dist-packages/w.py", True),
        ("w.py", "w-1.data/data/w.py", True),
        ("w.py", "w-1.data/data/lib/python/w.py", True),
        ("w/site-packages/dep.py", "w-1.data/data/lib/python3.11/site-packages/w/site-packages/dep.py", True),
        ("w.py", "w-1.data/data/a/scheme/of/the/future/w.py", True),
        ("w-1.data/data/include/a/config.h", "w-1.data/data/include/b/config.h", False),
        ("w.py", "W.py", True),
        ("w-1.dist-info/WHEEL", "w-1.data/data/lib/python3.11/site-packages/w-1.dist-info/WHEEL", True),
        ("w-1.data/scripts/w", "w-1.data/data/bin/w", True),
        ("w-1.data/scripts/w", "w-1.data/data/Scripts/w", True),
        ("w-1.data/headers/w.h", "w-1.data/data/include/site/python3.11/w/w.h", True),
        ("w-1.data/data/lib/w.so", "w-1.data/data/lib64/w.so", True),
        ("w/kernel.json", "w-1.data/data/share/w/kernel.json", False),
        ("w/__init__.py", "w-1.data/scripts/w", False),
    ],
)
def test_two_files_that_a_wheel_can_install_in_one_place_are_duplicates(
    first: str, second: str, collides: bool
) -> None:
    wheel = zipped({"w-1.dist-info/METADATA": "Name: w\n", first: "1", second: "2"})
    assert bool(read(wheel, "w.whl").duplicates) is collides


@pytest.mark.parametrize(
    "scratch_entry",
    [
        entry("./opt/run.sh.dpkg-new"),
        symbolic_link("./opt/w.dpkg-tmp", "../etc"),
        directory("./opt/w.dpkg-tmp"),
    ],
    ids=["new file", "backup link", "backup directory"],
)
def test_a_debian_package_with_one_of_the_temporary_names_of_dpkg_is_refused(scratch_entry: bytes) -> None:
    assert "temporary files" in read(debian(scratch_entry), "w.deb").incomplete


def test_npm_files_whose_names_differ_only_in_case_are_duplicates() -> None:
    package = tgz(PACKAGE_JSON, entry("package/index.js"), entry("package/INDEX.JS"))
    assert read(package, "w.tgz").duplicates == ("INDEX.JS",)


def _symbolic_link(name: str, target: str) -> bytes:
    return entry(name, kind=b"2", link=target)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "is_reported"),
    [
        pytest.param(entry("p/d/b"), hard_link("p/d/b", "p/d/a"), True, id="new hard link"),
        pytest.param(hard_link("p/d/b", "p/d/a"), hard_link("p/d/b", "p/d/a/"), True, id="respelled"),
        pytest.param(entry("p/d/b"), _symbolic_link("p/d/b", "a"), True, id="new symbolic link"),
        pytest.param(_symbolic_link("p/d/b", "a"), _symbolic_link("p/d/b", "a"), False, id="unchanged"),
    ],
)
def test_a_link_in_an_sdist_is_a_warning_unless_it_is_an_unchanged_symbolic_link(
    tmp_path: Path, before: bytes, after: bytes, is_reported: bool
) -> None:
    old, new = (tgz(entry("p/PKG-INFO", "Name: w"), entry("p/d/a"), link) for link in (before, after))
    warnings = {finding.code: finding.details for finding in change_of(tmp_path, old, new).warnings}
    assert warnings == ({"package-link": ("d/b",)} if is_reported else {})


@pytest.mark.slow
@pytest.mark.parametrize(("top", "code"), [("widget", "package-link"), ("package", "unreadable")])
def test_a_link_is_refused_in_an_npm_package_and_is_a_warning_in_a_source_tree(
    tmp_path: Path, top: str, code: str
) -> None:
    files = entry(f"{top}/package.json", '{"name": "w"}'), entry(f"{top}/d/a")
    old, new = tgz(*files, entry(f"{top}/d/b")), tgz(*files, hard_link(f"{top}/d/b", f"{top}/d/a"))
    assert change_of(tmp_path, old, new).warnings[0].code == code


def test_a_link_that_escapes_through_another_link_is_reported() -> None:
    archive = tgz(_symbolic_link("p/s", "."), _symbolic_link("p/a", "s/s/../../outside"))
    assert read(archive).outside == ("p/a -> s/s/../../outside",)


def test_a_name_from_which_npm_would_strip_a_drive_letter_is_refused() -> None:
    assert "interpret differently" in read(tgz(entry("p/t::lib/one.js")), "w.tgz").incomplete


@pytest.mark.slow
def test_a_member_of_a_debian_package_that_dpkg_ignores_is_listed(tmp_path: Path) -> None:
    parts = ("control.tar", tar(entry("./control"))), ("data.tar", tar(entry("./opt/a")))
    (file,) = change_of(tmp_path, deb(*parts), deb(("_x", b"run()\n"), *parts), ".deb").files
    assert file.name == "../_x"
    assert [line.text for line in file.lines] == ["run()\n"]


def test_a_debian_package_with_another_format_version_is_refused() -> None:
    package = debian(entry("./opt/a")).replace(b"2.0\n", b"2.1\n", 1)
    assert "unknown version" in read(package, "w.deb").incomplete
