# SPDX-License-Identifier: Apache-2.0
"""What a container image runs, and as which user."""

import re
import shlex
from collections.abc import Iterator
from typing import Final

from quorumseal_addons.inspect.contents.inventory import Format, Inventory
from quorumseal_addons.inspect.installers.autostart import Autostart
from quorumseal_addons.inspect.installers.debian import find_started_files

_LOADS_CODE: Final = re.compile(
    r"LD_\w+|GCONV_PATH|BASH_ENV|ENV|PROMPT_COMMAND|\w*(?:_OPTIONS|OPTS?|STARTUP\w*|PROFILER\w*)"
    r"|(?:PYTHON|PERL5?|RUBY|NODE_|CLASS)(?:PATH|LIB|HOME|DB)|GIT_(?:SSH|EXEC|CONFIG|ASKPASS|PROXY)\w*|\w*(?:PROXY|INDEX_URL|REGISTRY|VERIFY\w*|REJECT_UNAUTHORIZED)",
    re.IGNORECASE,
)
"""Variables that make programs load other code, or fetch from elsewhere."""


def _variables(inventory: Inventory) -> dict[str, str]:
    try:
        words = shlex.split(inventory.settings.get("Env", ""))
    except ValueError:
        words = []
    return {name: value for name, _, value in (word.partition("=") for word in words)}


def find_autostarts(inventory: Inventory) -> Iterator[Autostart]:
    settings = inventory.settings
    starts = " ".join(filter(None, (settings.get("Entrypoint"), settings.get("Cmd"))))
    for place, when, command in (
        ("the first program", "when the container starts", starts),
        ("Healthcheck", "again and again while it runs", settings.get("Healthcheck")),
        ("OnBuild", "when other images are built from it", settings.get("OnBuild")),
    ):
        if command:
            yield Autostart(place=place, when=when, command=command)
    for name, value in _variables(inventory).items():
        if _LOADS_CODE.fullmatch(name):
            yield Autostart(place=name, when="inside the programs in it", command=value)

    if inventory.format is Format.IMAGE:
        yield from find_started_files(inventory)


def is_root(inventory: Inventory) -> bool:
    user = inventory.settings.get("User", "").partition(":")[0]
    return user.lstrip("+-0") in ("", "root")  # to Docker, +0 and 000 are numbers, too


def find_settings(inventory: Inventory) -> dict[str, str]:
    """Return the settings that start nothing by themselves."""
    elsewhere = ("Entrypoint", "Cmd", "Env", "Healthcheck", "OnBuild", "User")
    settings = {name: value for name, value in inventory.settings.items() if name not in elsewhere}
    return settings | {
        name: value for name, value in _variables(inventory).items() if not _LOADS_CODE.fullmatch(name)
    }
