# SPDX-License-Identifier: Apache-2.0
"""Defines ``ExecutionHook``, and helpers for comparing scripts and reading package metadata."""

import json
import re
from typing import Final

from quorumseal.frozen import Frozen

AT_INSTALLATION: Final = "whenever the package is installed"
AS_PLUGIN: Final = "as a plugin inside other programs"

# The input is untrusted, so every regular expression here must run in linear time to prevent ReDoS.
_NUMBER: Final = re.compile(
    r"((?:\bchmod\b|\bstatoverride\b|\binstall[ \t]|:x:\d).*"
    r"|://[^\s\"']+|(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}(?![\d.]))"
    r"|(?<![0-9a-f])[a-f]*+\d[0-9a-f]*+"
)
_LIST: Final = re.compile(r"\w+=\"[\w.+-][\w./+=-]*+(?:, [\w./+=-]++)++\"")
"""Matches the assignment of a comma-separated list of names to a shell variable, which executes nothing."""


class ExecutionHook(Frozen):
    """Something in an artifact that runs code without being called by the user, such as an install script."""

    place: str
    """The file or setting that declares the hook. This name identifies the hook across releases."""
    when: str
    """A phrase that completes "New code that runs ..." in a finding."""
    is_install_script: bool = False
    """Whether the hook runs when a package is installed.

    Unless ``is_on_request`` is set, a new hook is reported with the code ``install-script`` if the hook runs
    during installation, and with the code ``autostart`` otherwise.
    """
    command: str = ""
    """The command that the hook runs, as written in the artifact."""
    script: str = ""
    """Additional code that the hook runs, which is compared line by line."""
    is_on_request: bool = False
    """Whether the hook runs only if something else activates it, such as a program that loads plugins."""

    @property
    def shown(self) -> str:
        """The hook's location and command, as they are quoted in a finding."""
        return f"{self.place}: {self.command}" if self.command else self.place


def drop_numbers(text: str) -> str:
    """Remove version numbers, dates, and hashes from a text, because they differ in every release.

    Numbers that matter for security are preserved: those in URLs, IP addresses, file modes, and user IDs.
    """
    return _NUMBER.sub(lambda found: found[1] or "", text)


def find_new_lines(old: str, new: str) -> tuple[str, ...]:
    """Return the lines that were added to a script, ignoring comments and changes to numbers only."""
    known = {drop_numbers(line.strip()) for line in old.splitlines()}
    stripped = map(str.strip, new.splitlines())
    lines = [line for line in stripped if line and (line[0] != "#" or line[:2] == "#!")]
    return tuple(line for line in lines if drop_numbers(line) not in known and not _LIST.fullmatch(line))


def read_object(text: str) -> dict[str, object]:
    """Parse a JSON object as leniently as package managers do. Invalid input gives an empty dictionary."""
    try:
        return as_object(json.loads(text.removeprefix("\ufeff")))  # npm ignores a byte order mark.
    except (ValueError, RecursionError):
        return {}


def as_object(value: object) -> dict[str, object]:
    """Return ``value`` if it is a dictionary, and otherwise an empty dictionary."""
    return value if isinstance(value, dict) else {}
