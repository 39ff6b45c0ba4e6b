# SPDX-License-Identifier: Apache-2.0
"""Attacks are named first, and honest releases are quiet."""

import json
import time

import pytest

from quorumseal.frozen import replace
from quorumseal.record.severity import Severity
from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.contents.sandboxed_reader import UNFINISHED, compare_inventories
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory
from tests.signer_agent.inspection.inventories import (
    ATTACKS,
    CRYPTO,
    UNREADABLE,
    A,
    B,
    contents,
    deb,
    locked,
    npm,
)


@pytest.mark.parametrize(
    ("old", "new", "named"), [row[1:] for row in ATTACKS], ids=[row[0] for row in ATTACKS]
)
def test_the_first_finding_identifies_each_known_attack(old: Inventory, new: Inventory, named: str) -> None:
    worst = find_changes(old, new)[0]
    assert worst.severity is not Severity.FACT
    assert any(named in quote for quote in worst.details)


HONEST = (
    ("other code", npm(), npm({"index.js": "exports.pad = 2\n" * 310}, version="1.0.1")),
    ("newer versions of what it needs", npm(), npm(dependencies={"left-pad": "^1.4.0"})),
    ("newer locked packages", locked(A, B), locked(A, B.replace("1.0", "1.1"))),
    ("a command of developers", npm(), npm(scripts={"test": "mocha", "prepare": "tsc"})),
    (
        "files named after their contents",
        npm({"a-1f0c2a7b.js": UNREADABLE}),
        npm({"a-9e8d7c6b.js": UNREADABLE}),
    ),
    (
        "another version of a library",
        deb(),
        deb({"DEBIAN/control": "Depends: libc6 (>= 2.38), adduser (>= 3)"}),
    ),
    (
        "more authorities",
        deb({"DEBIAN/config": 'LIST="a/b.crt, c.crt"'}),
        deb({"DEBIAN/config": 'LIST="a/b.crt, d.crt"'}),
    ),
)


@pytest.mark.parametrize(("old", "new"), [row[1:] for row in HONEST], ids=[row[0] for row in HONEST])
def test_a_benign_update_produces_only_informational_findings(old: Inventory, new: Inventory) -> None:
    assert {change.severity for change in find_changes(old, new)} == {Severity.FACT}


@pytest.mark.parametrize(
    "hidden",
    [
        replace(npm(), incomplete="the archive is corrupt"),
        replace(npm(), outside=("../x",)),
        replace(npm(), duplicates=("x",)),
        replace(npm(), unread=("package.json",)),
        contents({"package.json": "{"}),
    ],
)
def test_content_that_cannot_be_inspected_is_critical_even_in_a_first_release(hidden: Inventory) -> None:
    assert find_changes(npm(), hidden)[0].severity is Severity.CRITICAL
    assert find_changes(None, hidden)[0].severity is Severity.CRITICAL


def test_everything_is_treated_as_new_without_a_previous_release() -> None:
    worst, *_ = find_changes(None, npm(scripts={"postinstall": "node build.js"}))
    assert (worst.severity, worst.details) == (Severity.CRITICAL, ("postinstall: node build.js",))


def test_a_dependency_that_moves_to_a_git_host_is_critical() -> None:
    moved = npm(dependencies={"left-pad": "git@evil.example:x"})
    assert find_changes(npm(), moved)[0].severity is Severity.CRITICAL


@pytest.mark.parametrize(
    ("name", "format_"), [("helper.node", ArchiveFormat.ARCHIVE), ("widget.dmg", ArchiveFormat.FILE)]
)
def test_a_changed_binary_is_reported_as_not_inspected(name: str, format_: ArchiveFormat) -> None:
    old, new = (
        contents(
            {name: ContainedFile(size=9, digest=digest, is_program=format_ is ArchiveFormat.ARCHIVE)}, format_
        )
        for digest in "ab"
    )
    found = {change.message: change.details for change in find_changes(old, new)}
    assert found["New or changed files that were not inspected"] == (name,)


def test_a_new_dependency_with_an_install_script_in_the_lock_file_is_critical() -> None:
    new = npm(dependencies=CRYPTO)
    assert (
        find_changes(npm(), new, packages_with_scripts={"plain-crypto-js"})[0].severity is Severity.CRITICAL
    )


LONG = 20_000


@pytest.mark.parametrize(
    "text",
    [
        "a" * LONG,
        "1" * LONG + "x",
        "\n" * LONG,
        "<dependency>" * 2_000,
        "exec " * 5_000,
        "a." * 30_000,
        f"npm:{'a' * LONG}\n@\n",
    ],
)
def test_pathological_text_does_not_make_the_comparison_time_out(text: str) -> None:
    texts = (
        "setup.py",
        "pyproject.toml",
        "PKG-INFO",
        "META-INF/maven/pom.xml",
        "META-INF/services/x",
        "x.pth",
        "DEBIAN/postinst",
    )
    hostile = dict.fromkeys(texts, text) | {"DEBIAN/control": f"Depends: {text}", f"{text[:4000]}.jar": text}
    manifest = {"scripts": {"install": text}, "dependencies": {"x": text}}
    new = contents(hostile | {"package.json": json.dumps(manifest)})
    assert compare_inventories(deb(), new, until=time.monotonic() + 60) != [UNFINISHED]


def test_a_comparison_that_times_out_is_reported_as_unfinished() -> None:
    assert compare_inventories(npm(), npm(), until=time.monotonic()) == [UNFINISHED]


def test_a_sandboxed_comparison_gives_the_same_findings_as_a_direct_one() -> None:
    new = npm({"é.js": "1"}, scripts={"postinstall": "node \ud800.js"})
    assert compare_inventories(npm(), new, until=time.monotonic() + 60) == [*find_changes(npm(), new)]
