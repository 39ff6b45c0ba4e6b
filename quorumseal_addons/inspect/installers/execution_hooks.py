# SPDX-License-Identifier: Apache-2.0
"""What runs although no person calls it; each kind of package finds its own."""

import json
import re
from typing import Final

from quorumseal.frozen import Frozen

AT_INSTALLATION: Final = "on every computer that installs it"
AS_PLUGIN: Final = "inside other programs, as their plug-in"

# In linear time, as each expression here: texts are hostile.
_NUMBER: Final = re.compile(
    r"((?:\bchmod\b|\bstatoverride\b|\binstall[ \t]|:x:\d).*"
    r"|://[^\s\"']+|(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}(?![\d.]))"
    r"|(?<![0-9a-f])[a-f]*+\d[0-9a-f]*+"
)
_LIST: Final = re.compile(r"\w+=\"[\w.+-][\w./+=-]*+(?:, [\w./+=-]++)++\"")
"""A shell variable with names between commas, which no shell can run."""


class ExecutionHook(Frozen):
    """Something in an artifact that makes code run by itself."""

    place: str
    """Where it is written: a file or a setting, by the name that it keeps from release to release."""
    when: str
    command: str = ""
    """What runs, in one line from the artifact."""
    script: str = ""
    """More text that runs with it."""
    is_on_request: bool = False
    """Whether it runs only if something else asks for it, such as a program that looks for plug-ins."""

    @property
    def shown(self) -> str:
        return f"{self.place}: {self.command}" if self.command else self.place


def drop_numbers(text: str) -> str:
    """Return a text without versions, dates and hashes, which differ in each release.

    Addresses stay, and so do the rights that a script gives to files, and the numbers of users.
    """
    return _NUMBER.sub(lambda found: found[1] or "", text)


def find_new_lines(old: str, new: str) -> tuple[str, ...]:
    """Return the lines of a script that the older one has not, apart from numbers and comments."""
    known = {drop_numbers(line.strip()) for line in old.splitlines()}
    lines = [
        line for line in map(str.strip, new.splitlines()) if line and (line[0] != "#" or line[:2] == "#!")
    ]
    return tuple(line for line in lines if drop_numbers(line) not in known and not _LIST.fullmatch(line))


def read_object(text: str) -> dict[str, object]:
    """Return the JSON object in a text as package managers read it; an empty one if there is none."""
    try:
        return as_object(json.loads(text.removeprefix("\ufeff")))  # npm reads past a byte order mark
    except (ValueError, RecursionError):
        return {}


def as_object(value: object) -> dict[str, object]:
    return value if isinstance(value, dict) else {}
