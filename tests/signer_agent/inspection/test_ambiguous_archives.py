# SPDX-License-Identifier: Apache-2.0
"""Whatever an installer could act on is either shown to the approver or reported as a critical finding."""

import gzip
import json
from pathlib import Path
from typing import Any

import pytest

from quorumseal.record.finding_types import MAX_FINDING_CHARS
from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import OutputStyle
from signer_agent.inspection.diff.screen import draw_terminal_diff
from tests.signer_agent.inspection.archives import (
    PACKAGE_JSON,
    debian,
    directory,
    entry,
    hard_link,
    tar,
    tgz,
    with_field,
    zipped,
)
from tests.signer_agent.inspection.raw_zip import (
    Member,
    extra_field,
    write_zip,
    write_zip_with_two_directories,
)
from tests.signer_agent.inspection.samples import change_of, read

pytestmark = pytest.mark.slow

CHECK = b"check()\n"
FIRST = Member("w/a.py", CHECK)
METADATA = Member("w-1.dist-info/METADATA", b"Name: w\n")
HIDDEN = Member("hidden.pth", b"import os\n")
NPM = tar(PACKAGE_JSON, entry("package/strict.js", CHECK))


def with_member(name: str = "w/b.py", data: bytes = CHECK, **fields: Any) -> bytes:
    return write_zip([FIRST, Member(name, data, **fields), METADATA])


AMBIGUOUS = {
    "a zip64 directory in the last comment": (
        "w.whl",
        write_zip_with_two_directories([FIRST, METADATA], [FIRST, METADATA, HIDDEN]),
    ),
    "a file behind the end of a deflate stream": (
        "w.jar",
        with_member(descriptor="narrow", smuggled=HIDDEN.write_local()),
    ),
    "a file inside the data of a directory": (
        "w.jar",
        with_member("w/b/", b"", descriptor="narrow", smuggled=HIDDEN.write_local()),
    ),
    "a file inside a stored file of unknown length": (
        "w.jar",
        with_member(
            data=b"PK\7\10" + bytes(12) + HIDDEN.write_local(), is_deflated=False, descriptor="narrow"
        ),
    ),
    "a gap at which a streaming reader stops": ("w.jar", with_member(descriptor="narrow", gap=bytes(4))),
    "a wide descriptor at which Java stops": (
        "w.jar",
        with_member(data=b"", descriptor="wide", has_zip64_sizes=True),
    ),
    "a program in front, at which a streaming reader stops": ("w.jar", b"#!/bin/sh\n" + with_member()),
    "a class that Java does not find": ("w.jar", with_member("w/./B.class")),
    "a name that Python cuts short": ("w.whl", with_member("w/b.py\0.txt")),
    "a name in an undeclared encoding": ("w.whl", with_member("w/é.py", flags=0)),
    "a wheel in an alignment field": ("w.whl", with_member(extra=extra_field(0xD935, write_zip([HIDDEN])))),
    "a signature that continues in a comment": (
        "w.zip",
        with_member(extra=extra_field(0x5855, b"..PK"), comment=b"\3\4"),
    ),
    "padding in the central directory": ("w.zip", with_member(extra=bytes(2))),
    "data in padding": ("w.whl", with_member(extra=extra_field(0, b"import os"))),
    "a malformed timestamp": ("w.whl", with_member(extra=extra_field(0x5455, b"\1\0\0"))),
    "a malformed NTFS timestamp": ("w.whl", with_member(extra=extra_field(0x000A, bytes(32)))),
    "a signature in a timestamp": ("w.whl", with_member(extra=extra_field(0x5455, b"\1PK\5\6"))),
    "an empty .data directory of another version": ("w.whl", with_member("w-0+hidden.data/", b"")),
    "a mode in an extra field": ("w.zip", with_member(extra=extra_field(0x756E, bytes(14)))),
    "a file with the type of a directory": ("w.zip", with_member(mode=0o40755)),
    "a .data directory that only pip installs": ("w.whl", with_member("w-2.data/purelib/w/b.py")),
    "a .data directory inside another": ("w.whl", with_member("w-1.data/platlib/w-1.data/purelib/w/b.py")),
    "a file outside npm's directory": ("w.tgz", tgz(PACKAGE_JSON, entry("strict.js", CHECK))),
    "a file in a second directory": ("w.tgz", tgz(PACKAGE_JSON, entry("other/strict.js", CHECK))),
    "a file that is also a directory": ("w.tgz", tgz(entry("p/a.js"), entry("p/a.js/b"))),
    "a second gzip stream": ("w.tar.gz", gzip.compress(NPM[:1024]) + gzip.compress(NPM[1024:])),
    "a hard link that makes its file set-uid": (
        "w.deb",
        debian(entry("./a"), hard_link("./b", "./a", 0o4755)),
    ),
    "a hard link to a file of the computer": ("w.deb", debian(hard_link("./a", "./etc/shadow"))),
    "a control file among the installed files": ("w.deb", debian(entry("./DEBIAN/postinst"))),
    "a name that is not UTF-8": ("w.deb", debian(with_field(entry("./a"), 2, b"\xe9"))),
    "a zip with the name of a script": ("install.sh", zipped({"install.sh": CHECK})),
}
REMEDIES = {
    "a zip with the name of a script": "a file with the format and compression that its name says",
    "a class that Java does not find": 'a path without "./", "//", a backslash, or a suffix such as ";1"',
    "a name that Python cuts short": 'a path without "./", "//", a backslash, or a suffix such as ";1"',
    "a name in an undeclared encoding": "a zip that marks its names as UTF-8",
    "a name that is not UTF-8": "names in UTF-8",
}


@pytest.mark.parametrize("case", AMBIGUOUS)
def test_an_ambiguous_archive_is_a_critical_finding_that_advises_rejection(tmp_path: Path, case: str) -> None:
    name, data = AMBIGUOUS[case]
    remedy = REMEDIES.get(case, "a standard archive")
    change = change_of(tmp_path, data, data, "".join(Path(name).suffixes))
    critical = {
        finding.code: finding.message for finding in change.findings if finding.severity is Severity.CRITICAL
    }
    assert "unreadable" in critical
    assert critical["unreadable"].endswith(f"Reject the release, and ask for {remedy}")
    assert len(critical["unreadable"]) <= MAX_FINDING_CHARS


@pytest.mark.parametrize("name", ["install", "install-1.2", "install.run"])
def test_an_archive_with_the_name_of_a_program_is_refused(name: str) -> None:
    """A shell would run a line in the archive's header, which no diff shows."""
    assert "not named like one" in read(gzip.compress(b"echo hello\n"), name).incomplete


UNAMBIGUOUS = {
    "a zip64 end record": write_zip([FIRST, HIDDEN, METADATA], has_zip64_end=True),
    "zip64 sizes": with_member(has_zip64_sizes=True),
    "a descriptor": with_member(descriptor="narrow"),
    "a wide descriptor": with_member(descriptor="wide", has_zip64_sizes=True),
    "a stored file with a descriptor": with_member(descriptor="narrow", is_deflated=False),
    "comments": write_zip([FIRST, Member("b", comment=b"a note"), METADATA], comment=b"a commit"),
    "a timestamp and alignment": with_member(extra=extra_field(0x5455, bytes(5)), padding=bytes(3)),
}


def test_a_wheel_with_another_zip_in_its_raw_bytes_is_refused() -> None:
    wheel = with_member(data=write_zip([HIDDEN]), is_deflated=False)
    assert "contains another zip" in read(wheel, "w.whl").incomplete
    assert read(wheel, "w.jar").incomplete == ""


def test_an_end_record_that_begins_in_the_last_bytes_of_a_wheels_directory_is_refused() -> None:
    # The last entry's offset is the signature, and its name and the real record supply the disk numbers.
    wheel = write_zip([FIRST, METADATA, Member("PK")])
    wheel = wheel[:-28] + b"PK\5\6" + wheel[-24:]
    assert "contains another zip" in read(wheel, "w.whl").incomplete


@pytest.mark.parametrize("data", UNAMBIGUOUS.values(), ids=UNAMBIGUOUS)
def test_an_unambiguous_zip_is_accepted(data: bytes) -> None:
    inventory = read(data, "w.whl")
    assert inventory.incomplete == ""
    assert len(inventory.files) == 3


@pytest.mark.parametrize(
    ("suffix", "before", "after"),
    [
        (".whl", "w/strict.py", "w/x.data/purelib/strict.py"),
        (".whl", "w/x-1.data/strict.py", "w/x-2.data/strict.py"),
        (".jar", "w/Strict.class", "x.data/purelib/w/Strict.class"),
    ],
)
def test_a_moved_file_is_shown_as_removed_and_new(
    tmp_path: Path, suffix: str, before: str, after: str
) -> None:
    old, new = (write_zip([METADATA, Member(name, CHECK)]) for name in (before, after))
    files = change_of(tmp_path, old, new, suffix).files
    assert {file.name: file.change for file in files} == {before: "removed", after: "new"}


@pytest.mark.parametrize(("top_directory", "warnings"), [("w-1.1", []), ("other-1.1", ["top-directory"])])
def test_only_the_version_of_the_top_directory_can_change_without_a_warning(
    tmp_path: Path, top_directory: str, warnings: list[str]
) -> None:
    change = change_of(tmp_path, tgz(entry("w-1.0/a")), tgz(entry(f"{top_directory}/a")))
    assert [finding.code for finding in change.warnings] == warnings


def test_a_file_with_another_number_in_its_name_is_counted_as_moved(tmp_path: Path) -> None:
    change = change_of(tmp_path, tgz(entry("p/check1.js")), tgz(entry("p/check2.js")))
    assert any("0 changed, 1 added, 1 removed" in finding.message for finding in change.findings)


MODE_CHANGES = {
    "tar": (".tgz", tgz(entry("p/a")), tgz(entry("p/a", mode=0o755)), "0644 to 0755"),
    "zip": (".whl", with_member(), with_member(mode=0o100755), "0644 to 0755"),
    "a bit that pip no longer applies": (
        ".whl",
        with_member(mode=0o100755),
        with_member(mode=0o755),
        "0755 to 0755, without a file type",
    ),
    "a link in a zip": (".zip", with_member(), with_member(mode=0o120644), "0644 to 0644, symbolic link"),
    "a hard link, which npm skips": (
        ".tgz",
        tgz(entry("p/a"), entry("p/b")),
        tgz(entry("p/a"), hard_link("p/b", "p/a")),
        "0644 to 0644, hard link",
    ),
    "an owner": (
        ".deb",
        debian(entry("./a")),
        debian(with_field(entry("./a"), 265, b"nobody")),
        "0644 to 0644, owner 0:0 (nobody:)",
    ),
    "a directory": (
        ".deb",
        debian(directory("./etc"), entry("./etc/a")),
        debian(directory("./etc", 0o777), entry("./etc/a")),
        "0755 to 0777",
    ),
}


@pytest.mark.parametrize(("suffix", "old", "new", "modes"), MODE_CHANGES.values(), ids=MODE_CHANGES)
def test_a_change_of_mode_alone_is_shown_in_the_diff(
    tmp_path: Path, suffix: str, old: bytes, new: bytes, modes: str
) -> None:
    change = change_of(tmp_path, old, new, suffix)
    assert [file.summary for file in change.files] == ["mode changed"]
    assert f"Mode changed from {modes}" in draw_terminal_diff(change, OutputStyle(width=79))


def test_a_new_executable_and_a_new_empty_directory_are_shown(tmp_path: Path) -> None:
    new = tgz(entry("p/a"), entry("p/run", mode=0o755), directory("p/empty"))
    files = change_of(tmp_path, tgz(entry("p/a")), new).files
    assert [(file.name, file.summary, *file.remarks) for file in files] == [
        ("empty/", "new", (Severity.FACT, "Mode 0755")),
        ("run", "new", (Severity.FACT, "Mode 0755")),
    ]


@pytest.mark.parametrize(
    ("fields", "severity", "quote"),
    [
        ({"publishConfig": {"https-proxy": "http://evil.example"}}, Severity.CRITICAL, "https-proxy"),
        ({"publishConfig": {"strict-ssl": False}}, Severity.CRITICAL, "strict-ssl: false"),
        ({"publishConfig": {"an-option-of-the-future": 1}}, Severity.CRITICAL, "an-option-of-the-future"),
        ({"publishConfig": {"registry": "https://evil.example"}}, Severity.CRITICAL, "evil"),
        ({"publishConfig": {"@acme:registry": "https://evil.example"}}, Severity.CRITICAL, "@acme:registry"),
        ({"__proto__": {"publishConfig": {"proxy": "http://evil.example"}}}, Severity.CRITICAL, "__proto__"),
        ({"dist": {"tarball": "https://evil.example/w.tgz"}}, Severity.CRITICAL, "evil.example"),
        ({"name": "gadget"}, Severity.WARNING, "gadget"),
        ({"tag": "latest"}, Severity.WARNING, "latest"),
        ({"bundleDependencies": ["left-pad"]}, Severity.WARNING, "left-pad"),
        ({"publishConfig": {"access": "public"}}, Severity.WARNING, "access"),
        ({"publishConfig": {"tag": "next"}}, Severity.WARNING, "next"),
        ({"publishConfig": {"provenance": True}}, Severity.WARNING, "provenance"),
    ],
)
def test_a_new_setting_that_npm_acts_on_is_a_finding(
    tmp_path: Path, fields: dict[str, object], severity: Severity, quote: str
) -> None:
    new = tgz(entry("package/package.json", json.dumps({"name": "widget"} | fields)))
    worst = change_of(tmp_path, tgz(PACKAGE_JSON), new).findings[0]
    assert worst.severity is severity
    assert quote in "".join(worst.details)
