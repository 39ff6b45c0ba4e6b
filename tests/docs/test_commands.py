# SPDX-License-Identifier: Apache-2.0
"""Every command in the documentation exists and has the options that the page gives it.

The other tests in this directory run the guides. This test also covers the commands that they cannot run, for
example because a command needs a device or a cloud account, and the commands that are mentioned in prose.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from docs.tools.shell_files import arguments_of
from quorumseal.cli.command_table import COMMANDS, GROUPS
from tests.docs.guide import DOCS

ROOT = DOCS.parent
PAGES = [ROOT / "README.md", *(page for page in sorted(DOCS.rglob("*.md")) if page.parent.name != "adr")]
COMMAND = re.compile(
    r"(?:^ *(?:\$ |- |(?:- )?run: )?|`|: {2})quorumseal ((?:[a-z]|--)[^`\n|;&>#]*)", re.MULTILINE
)
QUOTED = re.compile(r"'[^']*'|\"[^\"]*\"|\$\(.*")


def find_mistakes(text: str) -> Iterator[str]:
    """Yield each command in a page that does not exist, or that has an option that does not exist."""
    for line in COMMAND.findall(re.sub(r"\\\n", " ", text)):
        words = QUOTED.sub("", line).split()
        name = next((name for name in COMMANDS if words[: len(name.split())] == name.split()), None)
        if name is None:
            is_group = words[0] in GROUPS and words[1:] in ([], ["--help"])
            if not is_group and words not in (["--help"], ["--version"]):
                yield line
            continue
        known = {option for action in arguments_of(name) for option in action.option_strings} | {"--help"}
        if {word.partition("=")[0] for word in words if re.match("--[a-z]", word)} - known:
            yield line


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_a_page_uses_only_commands_and_options_that_exist(page: Path) -> None:
    assert [*find_mistakes(page.read_text())] == []


def test_the_documentation_checker_detects_an_unknown_command_or_option() -> None:
    page = "Run `quorumseal start`.\n$ quorumseal reject \\\n  --why x\n`quorumseal policy sign --yes`"
    assert [line.split()[0] for line in find_mistakes(page)] == ["start", "reject"]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_no_page_is_only_a_title(page: Path) -> None:
    assert len(page.read_text().strip().splitlines()) > 1
