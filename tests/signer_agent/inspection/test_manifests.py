# SPDX-License-Identifier: Apache-2.0
"""Tests that setup.cfg, pyproject.toml, and package.json are read as installers read them, or are refused."""

from pathlib import Path

import pytest

from quorumseal.record.severity import Severity
from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import Baseline
from signer_agent.inspection.installers.npm import find_commands, find_entry_points
from signer_agent.inspection.installers.python import find_dependencies
from signer_agent.inspection.inventory import Inventory
from tests.harness.documents import START
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.inspection.inventories import BACKEND, npm, sdist
from tests.signer_agent.inspection.samples import local, sample

INTERPOLATION_BOMB = "[options]\nk0 = x\n" + "".join(f"k{n + 1} = {f'%(k{n})s' * 99}\n" for n in range(9))


def warnings_of(old: Inventory, new: Inventory) -> dict[str, str]:
    return {
        finding.code: " ".join(finding.details) for finding in find_changes(old, new) if finding.is_warning
    }


def critical_codes(directory: Path, name: str, text: str, *, is_first: bool) -> set[str]:
    """Inspect a real archive with the given file, so that the file is parsed in the sandbox."""
    metadata = entry("widget/PKG-INFO", "Name: widget\n")
    old = local(directory, "widget-1.0.tar.gz", tgz(metadata))
    new = local(directory, "widget-1.1.tar.gz", tgz(metadata, entry(f"widget/{name}", text)))
    baseline = None if is_first else Baseline(version="1.0", requested_at=START, artifacts=(old,))
    findings = examine(sample(new, baseline=baseline, is_first=is_first)).findings
    return {finding.code for finding in findings if finding.severity is Severity.CRITICAL}


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize(
    ("name", "text", "code"),
    [
        ("setup.cfg", "[options]\n cmdclass = egg_info = widget.egg_info", "install-script"),
        ("pyproject.toml", BACKEND.replace('"."', '""'), "install-script"),
        ("pyproject.toml", BACKEND + "\n# padding" * 5000, "unread-files"),
        ("pyproject.toml", BACKEND + "\n[tool.x]\na = {b = ", "unread-files"),
        ("setup.cfg", "[options]" + "\n# padding" * 5000, "unread-files"),
        ("setup.cfg", "cmdclass = egg_info = widget.egg_info", "unread-files"),
        ("setup.cfg", "[options]\nzip_safe = %(missing)s", "unread-files"),
        ("package.json", '{"name": "widget",}', "unread-files"),
        ("Binding.gyp", "{}", "unread-files"),
        ("Setup.py", "import os", "unread-files"),
        ("node_modules/ms/PACKAGE.json", "{}", "unread-files"),
        ("package.json", '{"name": "widget"}' + " " * 5_000_000, "unread-files"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_a_manifest_that_runs_code_or_cannot_be_read_is_critical(
    tmp_path: Path, name: str, text: str, code: str, is_first: bool
) -> None:
    assert critical_codes(tmp_path, name, text, is_first=is_first) == {code}


def test_nested_interpolation_is_refused_before_it_is_expanded(tmp_path: Path) -> None:
    assert critical_codes(tmp_path, "setup.cfg", INTERPOLATION_BOMB, is_first=True) == {"unread-files"}


@pytest.mark.parametrize(
    "text",
    [
        "[options]\nCmdClass: egg_info = spy.Run",
        "[options]\rcmdclass =\r\r# comment\r  egg_info = spy.Run",
        "[DEFAULT]\n cmdclass = egg_info = spy.Run\n[options]",
        "[DEFAULT]\nmodule = spy\n[options]\ncmdclass = egg_info = %(module)s.Run",
        "[global]\n Command-Packages = spy.Run",
    ],
)
def test_every_spelling_of_a_build_command_in_setup_cfg_is_found(text: str) -> None:
    assert "spy.Run" in warnings_of(sdist(), sdist(**{"setup.cfg": text}))["install-script"]


def test_a_copy_of_the_old_build_command_in_another_section_does_not_hide_a_change() -> None:
    old = "[options]\ncmdclass = build = widget.Build\n"
    new = old.replace("widget", "spy") + old.replace("options", "other")
    assert "spy" in warnings_of(sdist(**{"setup.cfg": old}), sdist(**{"setup.cfg": new}))["other-command"]


def test_interpolation_does_not_hide_an_imported_attribute() -> None:
    text = "[metadata]\nkind = attr\nversion = %(kind)s: spy.VERSION"
    assert "plug-in" in warnings_of(sdist(), sdist(**{"setup.cfg": text}))


@pytest.mark.parametrize("option", [" Setup-Requires: idna; spy", "install_requires =\n idna\n\n spy"])
def test_every_requirement_in_setup_cfg_is_found(option: str) -> None:
    assert set(find_dependencies(sdist(**{"setup.cfg": f"[options]\n{option}"}))) == {"idna", "spy"}


@pytest.mark.parametrize(
    ("source", "code"),
    [
        ("NPM:evil@1", "new-package"),
        ("nPm:@evil/pad", "new-package"),
        *((source, "package-address") for source in ("FILE:evil", "GitHub:evil/pad", "evil/pad", "C:evil")),
        *((source, "package-address") for source in (".evil", "..", "evil.TGZ", "a b/evil", "a\\evil")),
        ("a!b@gist.github.com:1234", "package-address"),
        *((source, None) for source in ("^1.4.0", ">=1 <3 || 4.x", "latest", "")),
    ],
)
def test_a_dependency_that_npm_takes_from_elsewhere_is_reported(source: str, code: str | None) -> None:
    assert list(warnings_of(npm(), npm(dependencies={"left-pad": source}))) == ([code] if code else [])


@pytest.mark.parametrize(
    ("fields", "commands"),
    [
        ({"bin": [".tools/sudo"]}, {"sudo"}),
        ({"bin": {"widget:sudo/": ".tools/sudo"}}, {"sudo"}),
        ({"bin": ".tools/sudo", "name": "@acme/widget"}, {"widget"}),
        ({"directories": {"bin": "."}}, {"sudo", "index.js", "package.json"}),
        ({"directories": {"bin": "..\\.tools"}}, {"sudo"}),
        ({"directories": {"bin": ".tools"}, "bin": True}, {"sudo"}),
        ({"directories": {"bin": ".tools"}, "bin": {"widget": "."}}, {"sudo", "widget"}),
        ({"directories": {"bin": ".tools"}, "bin": {"widget": "./index.js"}}, {"widget"}),
    ],
)
def test_every_way_to_declare_an_npm_command_is_found(fields: dict[str, object], commands: set[str]) -> None:
    assert find_commands(npm({".tools/sudo": "1"}, **fields)) == commands


def test_a_command_in_a_list_is_an_entry_point() -> None:
    assert find_entry_points(npm({"sudo": "1"}, bin=["sudo"])) == {"sudo"}
