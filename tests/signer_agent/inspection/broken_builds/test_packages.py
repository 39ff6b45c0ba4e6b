# SPDX-License-Identifier: Apache-2.0
"""Each form of a broken package gets its warning, and its honest counterpart gets none."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.record.finding_types import BROKEN_BUILD_WARNINGS, Finding
from signer_agent.inspection.broken_builds.release_checks import check_package
from signer_agent.inspection.contents import sandboxed_reader
from signer_agent.inspection.formats import build_clues
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import Baseline, LocalFile
from tests.harness.documents import START
from tests.signer_agent.inspection.archives import npm, source_distribution, wheel
from tests.signer_agent.inspection.samples import local, read, sample, write_versions

type Files = Mapping[str, str | bytes]

CERTIFICATE = "# Example\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
PRIVATE_KEY = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"
SCRIPTS = "widget-1.0.dist-info/entry_points.txt"


def several(pattern: str, count: int) -> dict[str, str]:
    return {pattern.format(number): "text\n" for number in range(count)}


def check(name: str, old: bytes | None, new: bytes) -> dict[str, tuple[str, ...]]:
    """Return the details of each warning by its code."""
    observations = check_package(name, read(old, name) if old else None, read(new, name))
    return {observation.code: observation.to_finding().details for observation in observations}


def check_wheel(new: Files, old: Files | None = None) -> dict[str, tuple[str, ...]]:
    return check("widget-1.0-py3-none-any.whl", None if old is None else wheel("1.0", old), wheel("1.0", new))


def package(files: Files, **manifest: Any) -> bytes:
    return npm({"package.json": json.dumps({"name": "widget", **manifest}), **files})


@pytest.mark.parametrize(("remaining", "warns"), [(0, True), (2, True), (3, False)])
def test_a_package_with_at_most_half_of_its_files_gets_a_warning(remaining: int, warns: bool) -> None:
    found = check_wheel(several("widget/{}.py", remaining), several("widget/{}.py", 5))
    assert ("lost-files" in found) is warns


def test_empty_files_and_generated_metadata_do_not_make_up_for_lost_files() -> None:
    padding = several("widget-1.0.dist-info/{}.txt", 9) | dict.fromkeys(several("widget/{}.py", 2), "")
    assert check_wheel(padding, several("widget/{}.py", 2)) == {
        "lost-files": ("3 files before, and 1 now", "widget/0.py (lost)", "widget/1.py (lost)")
    }


def test_a_plain_file_that_has_become_empty_gets_a_warning() -> None:
    assert check("tool", b"a program", b"") == {"lost-files": ("tool",)}


@pytest.mark.parametrize(
    ("lost", "count", "warns"),
    [
        ("dist/{}.d.ts", 3, True),
        ("data/{}.csv", 3, True),
        ("data/{}.csv", 2, False),
        ("src/lost{}.ts", 3, False),
        ("docs/{}.html", 3, False),
        (".github/{}.yml", 3, False),
    ],
)
def test_a_package_that_has_lost_every_file_of_one_type_gets_a_warning(
    lost: str, count: int, warns: bool
) -> None:
    kept = several("src/{}.ts", 9)
    found = check("widget.tgz", package(kept | several(lost, count)), package(kept))

    file_type = lost.rpartition("}")[2]
    details = (f"*{file_type} (3 files before)", *(f"{name} (lost)" for name in several(lost, count)))
    assert found == ({"lost-files": details} if warns else {})


def test_a_source_distribution_may_lose_a_type_of_file() -> None:
    kept = several("widget/{}.py", 9)
    old = source_distribution("1.0", kept | several("requirements/{}.in", 3))
    assert check("widget.tar.gz", old, source_distribution("1.1", kept)) == {}


@pytest.mark.parametrize(
    ("field", "value", "absent", "present"),
    [
        ("main", "./dist/index.js", "dist/index.js", "dist/index.js"),
        ("main", "dist/index", "dist/index", "dist/index.json"),
        ("main", "dist/", "dist", "dist/index.js"),
        ("types", "dist/index", "dist/index", "dist/index.d.ts"),
        ("typings", "types", "types", "types/index.d.ts"),
        ("bin", "./cli.js", "cli.js", "cli.js"),
        ("bin", {"widget": "bin/cli"}, "bin/cli", "bin/cli"),
        ("exports", "./index.js", "index.js", "index.js"),
        ("exports", {".": [{"import": "./a.mjs"}], "./b": None}, "a.mjs", "a.mjs"),
    ],
)
def test_a_path_in_an_npm_manifest_must_exist_unless_the_baseline_lacked_it_too(
    field: str, value: object, absent: str, present: str
) -> None:
    broken = package({}, **{field: value})
    warning = {"broken-reference": (f'{absent} (named by "{field}" in package.json)',)}

    assert check("widget.tgz", None, broken) == warning
    assert check("widget.tgz", package({}), broken) == warning
    assert check("widget.tgz", broken, broken) == {}
    assert check("widget.tgz", None, package({present: "x"}, **{field: value})) == {}


@pytest.mark.parametrize(
    "manifest",
    [
        '{"exports": {"./*": "./dist/*.js", "./a/": "./a/"}}',
        '{"main": "", "bin": 7}',
        '{"main": "https://bob:token@acme.example/a.js"}',
        '{"types": "a", "typesVersions": {}}',
        '{"main": "a.js"',
        "[]",
    ],
)
def test_patterns_and_unreadable_manifests_get_no_warning(manifest: str) -> None:
    assert check("widget.tgz", None, npm({"package.json": manifest})) == {}


def test_the_manifest_of_a_source_archive_may_name_files_that_have_yet_to_be_built() -> None:
    assert check("widget.tar.gz", None, package({}, main="dist/index.js")) == {}


@pytest.mark.parametrize("section", ["console_scripts", "gui_scripts"])
def test_the_module_of_a_wheels_script_must_exist(section: str) -> None:
    scripts = {
        SCRIPTS: f"[plugins]\r\na = other.plugin\r\n[{section}]\r\nwidget = widget.cli:main [color]\r\n"
    }

    assert check_wheel(scripts) == {"broken-reference": ("widget.cli (run by a script in entry_points.txt)",)}
    assert check_wheel(scripts, scripts) == {}
    assert check_wheel(scripts | {"widget/cli.py": "x"}) == {}


@pytest.mark.parametrize(
    "code",
    [
        "import widget.parts.gear",
        "import os, widget.parts.gear as gear  # A comment\r\n",
        '"""A docstring."""\nfrom widget.parts.gear import (\n    Gear,\n)\n',
        "from ..parts.gear import Gear\n",
    ],
)
def test_an_unconditional_import_of_a_wheels_own_module_must_find_it(code: str) -> None:
    files = {"widget/app/main.py": code}

    assert check_wheel(files) == {"broken-reference": ("widget.parts.gear (imported by widget/app/main.py)",)}
    assert check_wheel(files, files) == {}


@pytest.mark.parametrize(
    "name",
    [
        "widget/parts/gear.py",
        "widget/parts/gear.pyi",
        "widget/parts/gear.cpython-315-x86_64-linux-gnu.so",
        "widget/parts/gear.pyd",
        "widget/parts/gear/teeth/a.py",
        "widget/parts.py",
        "widget-1.0.data/platlib/widget/parts/gear.so",
    ],
)
def test_a_module_can_exist_in_several_forms(name: str) -> None:
    assert check_wheel({"widget/main.py": "import widget.parts.gear\n", name: "x"}) == {}


@pytest.mark.parametrize(
    "files",
    [
        {"widget/a.py": "try:\n    import widget.absent\nexcept ImportError:\n    pass\n"},
        {"widget/a.py": '"""Usage:\n\nimport widget.absent\n"""\n'},
        {"widget/a.py": "from widget import absent\nfrom . import absent\nfrom ...far import x\n"},
        {"widget/a.py": "import other.absent\n"},
        {"space/a.py": "import space.absent\n"},
        {"widget/tests/a.py": "import widget.absent\n"},
        {"widget/a.py": b"\xff\0import widget.absent"},
    ],
)
def test_an_import_that_need_not_find_a_module_in_the_wheel_gets_no_warning(files: Files) -> None:
    assert check_wheel(files) == {}


@pytest.mark.parametrize(("limit", "value"), [("MAX_IMPORTS", 2), ("MAX_SCANNED_BYTES", 60)])
def test_a_wheel_that_is_too_large_to_scan_gets_no_warning_and_causes_none_in_the_next_release(
    monkeypatch: pytest.MonkeyPatch, limit: str, value: int
) -> None:
    monkeypatch.setattr(build_clues, limit, value)
    small = {"widget/a.py": "import widget.absent, os\n"}
    large = {"widget/a.py": "import widget.absent, os, importlib.resources\n"}

    assert check_wheel(small)
    assert not check_wheel(large)
    assert not check_wheel(small, large)


def test_a_private_key_is_named_even_if_the_wheel_has_too_many_imports(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(build_clues, "MAX_IMPORTS", 0)
    files = {"widget/a.py": "import os\n", "widget/id.pem": PRIVATE_KEY}
    assert check_wheel(files) == {"secret-name": ("widget/id.pem",)}


def test_no_gap_is_new_if_the_previous_manifest_is_unreadable() -> None:
    assert check("widget.tgz", npm({"package.json": "{"}), package({}, main="absent.js")) == {}


@pytest.mark.parametrize(
    ("name", "text", "warns"),
    [
        ("cli.js", "#!/usr/bin/env node\r\nrun()\r\n", True),
        ("cli.js", "#!/usr/bin/env node\nrun()\r\n", False),
        ("cli.js", "run()\r\n", False),
        ("other.js", "#!/usr/bin/env node\r\n", False),
    ],
)
def test_an_npm_command_must_not_have_a_windows_line_ending_after_its_interpreter(
    name: str, text: str, warns: bool
) -> None:
    found = check("widget.tgz", None, package({"cli.js": "x", name: text}, bin={"widget": "./cli.js"}))
    assert found == ({"windows-line-ending": ("cli.js",)} if warns else {})


@pytest.mark.parametrize(
    ("name", "text", "warns"),
    [
        ("widget/.env", "TOKEN=1", True),
        ("widget/.env-production", "TOKEN=1", True),
        ("widget/id_ed25519", "x", True),
        ("widget/server.key", "x", True),
        ("widget/server.pem", CERTIFICATE + PRIVATE_KEY, True),
        ("widget/roots.pem", CERTIFICATE * 2, False),
        ("widget/.env", "", False),
        ("widget/.env.d.ts", "declare const token: string", False),
        ("widget/.env.example", "TOKEN=", False),
        ("widget/tests/server.key", PRIVATE_KEY, False),
    ],
)
def test_a_new_file_that_is_named_like_a_secret_is_named_but_not_quoted(
    name: str, text: str, warns: bool
) -> None:
    assert check_wheel({name: text}) == ({"secret-name": (name,)} if warns else {})
    assert check_wheel({name: text + "more"}, {name: text}) == {}


def test_a_package_that_cannot_be_read_gets_none_of_these_warnings() -> None:
    whole = package(several("{}.js", 9) | {".env": "x"})
    assert check("widget.tgz", whole, whole[:60]) == {}
    assert check("widget.tgz", whole[:60], whole) == {}


def review(old: list[LocalFile], new: list[LocalFile]) -> list[Finding]:
    baseline = Baseline(version="1.0", requested_at=START, artifacts=tuple(old))
    return [finding for finding in examine(sample(*new, baseline=baseline)).findings if finding.is_warning]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("platforms", "lost"),
    [("ab", ("4 files before, and 2 now", "widget-1.0-c (lost)", "widget-1.0-d (lost)")), ("abc", None)],
)
def test_a_release_with_at_most_half_of_its_files_gets_a_warning(
    tmp_path: Path, platforms: str, lost: tuple[str, ...] | None
) -> None:
    old = [local(tmp_path, f"widget-1.0-{platform}", b"old") for platform in "abcd"]
    new = [local(tmp_path, f"widget-1.1-{platform}", b"new") for platform in platforms]

    assert {finding.code: finding.details for finding in review(old, new)}.get("lost-files") == lost


@pytest.mark.slow
def test_a_renamed_package_is_still_compared_and_its_warning_comes_first(tmp_path: Path) -> None:
    old = [
        local(tmp_path, "old-1.0.whl", wheel("1.0", several("widget/{}.py", 5))),
        local(tmp_path, "old.txt", b"1"),
    ]
    new = [local(tmp_path, "new-1.1.whl", wheel("1.1", {})), local(tmp_path, "new.txt", b"2")]

    first, *others = review(old, new)

    assert first.message == "A package has lost at least half of its files"
    assert first.details[0] == "new-1.1.whl: 6 files before, and 1 now"
    assert "new-artifact" in {finding.code for finding in others}


@pytest.mark.slow
def test_nothing_is_called_new_if_the_previous_package_is_unavailable(tmp_path: Path) -> None:
    old = LocalFile(name="widget-1.0.whl", sha256="0" * 64)
    new = local(tmp_path, "widget-1.1.whl", wheel("1.1", {"widget/.env": "x"}))

    assert [finding.code for finding in review([old], [new])] == ["baseline-missing"]


@pytest.mark.slow
def test_a_failure_of_these_rules_leaves_every_other_finding_as_it_is(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = [local(tmp_path, "widget-1.0.whl", wheel("1.0", {}))]
    new = [local(tmp_path, "widget-1.1.whl", wheel("1.1", {"widget/.env": "x", "a.pth": "import os"}))]
    usual = review(old, new)
    others = [finding for finding in usual if finding.code not in BROKEN_BUILD_WARNINGS]
    assert 0 < len(others) < len(usual)

    def fail(*_: object) -> None:
        raise MemoryError

    monkeypatch.setattr(sandboxed_reader, "check_package", fail)
    assert review(old, new) == others


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--diff"]])
def test_compare_reports_a_broken_package(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], options: list[str]
) -> None:
    paths = write_versions(tmp_path, package(several("dist/{}.js", 3)), package({}))

    assert main(["compare", *paths, *options]) == 3
    assert "│ 4 files before, and 1 now" in capsys.readouterr().out
