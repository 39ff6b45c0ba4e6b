# SPDX-License-Identifier: Apache-2.0
"""What Debian's installer runs and fetches."""

import re
from collections.abc import Iterator
from typing import Final

from quorumseal_addons.inspect.contents.inventory import ArchiveFormat, Inventory, has_contents
from quorumseal_addons.inspect.installers.execution_hooks import ExecutionHook
from quorumseal_addons.inspect.installers.linux_system import ON_REQUEST, find_start_time

_SCRIPTS: Final = ("preinst", "postinst", "prerm", "postrm", "config")
_VALUE: Final = r"(.*(?:\n[ \t].*)*)"
_FLAGS: Final = re.MULTILINE | re.IGNORECASE
_NEEDS: Final = re.compile(rf"^(?:Pre-Depends|Depends|Recommends):{_VALUE}", _FLAGS)
_REPLACES: Final = re.compile(rf"^Replaces:{_VALUE}", _FLAGS)
_COMMAND: Final = re.compile(r"(?:usr/(?:local/)?)?s?bin/[^/]+")
_LIBRARY_VERSION: Final = re.compile(r"(?<![\d.])[\d.]++[a-z]?(?:t64)?(?=-|$)")


def find_autostarts(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield maintainer scripts, and the files that the system runs or obeys by itself."""
    for name in _SCRIPTS:
        if (text := inventory.texts.get(f"DEBIAN/{name}")) is not None:
            when = "as administrator, when it is installed or removed"
            yield ExecutionHook(place=name, when=when, script=text)
    if inventory.format is ArchiveFormat.DEBIAN:
        yield from find_started_files(inventory, inventory.texts.get("DEBIAN/postinst", ""))


def find_started_files(inventory: Inventory, postinst: str = "") -> Iterator[ExecutionHook]:
    """Yield the files that a system runs or obeys by itself.  A service starts if ``postinst`` names it."""
    in_container = inventory.format is ArchiveFormat.IMAGE
    words = set(re.findall(r"[\w-]+", postinst))
    for name, file in inventory.files.items():
        as_directory = (
            [f"{name}/x"] if file.link else []
        )  # a link can replace a whole directory, as etc/cron.d
        times = (find_start_time(each, in_container=in_container) for each in (name, *as_directory))
        if when := next(filter(None, times), ""):
            service = re.match(r"[\w-]*", name.rpartition("/")[2])
            waits = when == ON_REQUEST and service is not None and service[0] not in words
            text = inventory.texts.get(name, file.link)
            script = "" if "\0" in text else text  # a program: people can't read how it changed
            yield ExecutionHook(place=name, when=when, script=script, is_on_request=waits)


def find_needed_packages(inventory: Inventory) -> dict[str, str]:
    """Return the packages that apt fetches, without the numbers in names of libraries."""
    return _list_packages(inventory, _NEEDS)


def find_replaced_packages(inventory: Inventory) -> set[str]:
    """Return the packages whose files this one may overwrite."""
    return set(_list_packages(inventory, _REPLACES))


def _list_packages(inventory: Inventory, field: re.Pattern[str]) -> dict[str, str]:
    listed = ",".join(field.findall(inventory.texts.get("DEBIAN/control", ""))).split(",")
    names = (each.split("|")[0].strip().partition(" ") for each in listed)
    return {_LIBRARY_VERSION.sub("", name): version for name, _, version in names if name}


def list_followed_links(old: Inventory, new: Inventory) -> Iterator[str]:
    """Yield the links of the previous release that dpkg keeps during an upgrade, instead of replacing them.

    It does so where the new release has a directory, whose files then go where the link leads, or a conffile.
    """
    if new.format is not ArchiveFormat.DEBIAN:
        return
    entries, conffiles = sorted([*new.files, *new.directories]), new.texts.get("DEBIAN/conffiles", "")
    for name, file in old.files.items():
        if file.link:
            is_conffile = name in new.files and new.files[name].link != file.link and name in conffiles
            if is_conffile or name in new.directories or has_contents(name, entries):
                yield f"{name} -> {file.link}"


def find_commands(inventory: Inventory) -> set[str]:
    """Return the commands by their places: one may go before a command of the system, which dpkg runs."""
    if inventory.format is not ArchiveFormat.DEBIAN:
        return set()
    return set(filter(_COMMAND.fullmatch, inventory.files))
