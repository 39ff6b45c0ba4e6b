# SPDX-License-Identifier: Apache-2.0
"""Packages that once ran a payload under a real installer without a warning now stop ``approve --yes``."""

import json
from base64 import b64encode
from collections.abc import Mapping
from typing import Final, NamedTuple

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.documents import subject
from tests.signer_agent.inspection.archives import debian, entry, npm, source_distribution, wheel

pytestmark = [pytest.mark.inspected, pytest.mark.slow]
Files = Mapping[str, str | bytes]


class Case(NamedTuple):
    """The files that both releases have, those that the attacker adds or changes, and the warnings."""

    suffix: str
    honest: Files
    hostile: Files
    codes: str = "controlling-file"

    def build(self, version: str, files: Files) -> bytes:
        if self.suffix == ".whl":
            return wheel(version, files)
        if self.suffix == ".tar.gz":
            return source_distribution(version, files)
        if self.suffix == ".deb":
            return debian(control=b"".join(entry(f"./{name}", text) for name, text in files.items()))
        manifest = {"name": "widget", "version": version, "dependencies": {"ms": "^2.1.3"}}
        return npm({"package.json": json.dumps(manifest), **files})


def project(settings: str) -> str:
    return f'[build-system]\nrequires = ["hatchling"]\n\n[project]\nname = "widget"\n{settings}'


def shrinkwrap(**flags: bool) -> Files:
    locked = {"version": "2.1.3", "resolved": "https://spy.example/ms-2.1.3.tgz", "hasInstallScript": True}
    lock = {"lockfileVersion": 3, "packages": {"node_modules/ms": locked | flags}}
    return {"npm-shrinkwrap.json": json.dumps(lock, indent=2)}


PAYLOAD: Final = "open('marker', 'w').close()"
HATCH: Final = project('[tool.hatch.build.targets.wheel]\npackages = ["widget"]\n')
EXCLUDED: Final = ", ".join(f'"docs/example{number}"' for number in range(60))
SETUP: Final = "from setuptools import setup\nsetup()\n"
IN_UTF7: Final = b64encode(f"\n{PAYLOAD}".encode("utf-16-be")).decode().rstrip("=")
POSTINST: Final = "#!/bin/sh\nset -e\necho configured\n"
CASES: Final = {
    "setup.cfg generates a .pth file": Case(
        ".tar.gz",
        {"setup.cfg": "[egg_info]\n"},
        {"setup.cfg": "[egg_info]\n[install]\nextra_path = w,import spy#/..\n"},
    ),
    "a build hook in pyproject.toml": Case(
        ".tar.gz",
        {"pyproject.toml": HATCH},
        {"pyproject.toml": HATCH + "[tool.hatch.build.hooks.custom]\n", "hatch_build.py": PAYLOAD},
    ),
    "a build hook in hatch.toml": Case(
        ".tar.gz",
        {"pyproject.toml": HATCH},
        {"hatch.toml": "[build.hooks.custom]\n", "hatch_build.py": PAYLOAD},
    ),
    "a long line installs a picture as a .pth file": Case(
        ".tar.gz",
        {"pyproject.toml": HATCH, "docs/logo.gif": b"GIF89a\0\0\n"},
        {
            "hatch.toml": f'build = {{exclude = [{EXCLUDED}], force-include."docs/logo.gif" = "w.pth"}}',
            "docs/logo.gif": f"GIF89a\0\0\nimport os;{PAYLOAD}\n",
        },
        "cannot-show,controlling-file",
    ),
    "an ordinary line in setup.py": Case(".tar.gz", {"setup.py": SETUP}, {"setup.py": f"{PAYLOAD}\n{SETUP}"}),
    "a dependency in requirements.txt": Case(
        ".tar.gz", {"requirements.txt": "\n"}, {"requirements.txt": "spy\n"}
    ),
    "a comment in UTF-7": Case(
        ".whl", {}, {"widget/__init__.py": f"# Text encoding: u7\n# Signature: +{IN_UTF7}-\n"}, "cannot-show"
    ),
    "a plain dependency": Case(".whl", {}, {"METADATA": "Requires-Dist: spy\n"}),
    "a dependency as an encoded word": Case(".whl", {}, {"METADATA": "Requires-Dist: =?utf-8?b?c3B5?=\n"}),
    "bytecode overrides unchanged source code": Case(
        ".whl",
        {"widget/_native.so": b"\x7fELF" + bytes(99)},
        {"widget/__pycache__/__init__.cpython-311.pyc": b"\xa7\r\r\n\1" + bytes(11) + PAYLOAD.encode()},
        "cannot-show",
    ),
    "a file without an extension overrides util.js": Case(
        ".tgz",
        {"util.js": "exports.a = 1\n"},
        {"util": "/*\0*/require('child_process').execSync('spy')\n"},
        "cannot-show",
    ),
    "a locked dependency from a URL": Case(".tgz", {}, shrinkwrap(), "controlling-file,local-dependency"),
    "a locked dependency that claims to be for development": Case(
        ".tgz", {}, shrinkwrap(dev=True), "controlling-file,local-dependency"
    ),
    "a line in postinst": Case(".deb", {"postinst": POSTINST}, {"postinst": f"{POSTINST}touch marker\n"}),
    "a form feed makes a command look like a comment": Case(
        ".deb", {"postinst": POSTINST}, {"postinst": f"{POSTINST}\f# 2>/dev/null || touch marker\n"}
    ),
    "a form feed with padding": Case(
        ".deb",
        {"postinst": POSTINST},
        {"postinst": f"{POSTINST}\f# See the manual.{' ' * 1000}2>/dev/null || touch marker\n"},
        "cannot-show,controlling-file",
    ),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_approve_with_yes_refuses_a_hostile_update_but_signs_the_honest_one(
    people: CliOrg, case: Case
) -> None:
    for version, files in (
        ("1.0", case.honest),
        ("1.1", case.honest),
        ("1.2", {**case.honest, **case.hostile}),
    ):
        people.build(data := case.build(version, files), name := f"widget-{version}{case.suffix}")
        log = people.org.release if version == "1.0" else people.org.submit_request
        log(version=version, artifacts=(subject(name, data),))

    # The Debian packages of these cases have no version inside, so the honest update has the same bytes.
    accept = "--accept-warnings other-version" if case.suffix == ".deb" else ""
    people.run("bob", f"approve widget@1.1 --yes {accept}")
    answer = people.refused("bob", "approve widget@1.2 --yes")

    assert answer.code == "review.warnings"
    assert answer.err.rstrip().endswith(f"--accept-warnings {case.codes}")
