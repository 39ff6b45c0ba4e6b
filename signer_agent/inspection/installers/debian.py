# SPDX-License-Identifier: Apache-2.0
"""Determines what dpkg and apt run, download, and overwrite when they install a Debian package."""

import re
from collections.abc import Iterator
from typing import Final

from signer_agent.inspection.installers.execution_hooks import ExecutionHook
from signer_agent.inspection.installers.linux_system import (
    ON_REQUEST,
    WITH_EVERY_INSTALLATION,
    find_trigger,
)
from signer_agent.inspection.inventory import ArchiveFormat, Inventory, has_contents

_SCRIPTS: Final = ("preinst", "postinst", "prerm", "postrm", "config")
_VALUE: Final = r"(.*(?:\n[ \t].*)*)"
_FLAGS: Final = re.MULTILINE | re.IGNORECASE
_DEPENDS: Final = re.compile(rf"^(?:Pre-Depends|Depends|Recommends):{_VALUE}", _FLAGS)
_REPLACES: Final = re.compile(rf"^Replaces:{_VALUE}", _FLAGS)
_COMMAND: Final = re.compile(r"(?:usr/(?:local/)?)?s?bin/[^/]+")
_LIBRARY_VERSION: Final = re.compile(r"(?<![\d.])[\d.]++[a-z]?(?:t64)?(?=-|$)")


def find_execution_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield the maintainer scripts, and the installed files that the system acts on automatically."""
    for name in _SCRIPTS:
        if (text := inventory.texts.get(f"DEBIAN/{name}")) is not None:
            when = "as root when the package is installed or removed"
            yield ExecutionHook(place=name, when=when, is_install_script=True, script=text)
    if inventory.format is ArchiveFormat.DEBIAN:
        yield from _find_system_hooks(inventory, inventory.texts.get("DEBIAN/postinst", ""))


def _find_system_hooks(inventory: Inventory, postinst: str) -> Iterator[ExecutionHook]:
    """Yield a hook for each file that Linux acts on automatically, such as a cron job or a systemd unit.

    A service is assumed to start automatically only if the ``postinst`` script mentions its name.
    """
    words = set(re.findall(r"[\w-]+", postinst))
    for name, file in inventory.files.items():
        # A link can replace a whole directory, such as etc/cron.d, so test a path inside the link as well.
        as_directory = [f"{name}/x"] if file.link else []
        times = (find_trigger(path) for path in (name, *as_directory))
        if when := next(filter(None, times), ""):
            service = re.match(r"[\w-]*", name.rpartition("/")[2])
            waits = when == ON_REQUEST and service is not None and service[0] not in words
            text = inventory.texts.get(name, file.link)
            script = "" if "\0" in text else text  # A binary has no lines that could be compared.
            at_install = when == WITH_EVERY_INSTALLATION
            yield ExecutionHook(
                place=name, when=when, is_install_script=at_install, script=script, is_on_request=waits
            )


def find_dependencies(inventory: Inventory) -> dict[str, str]:
    """Return the dependencies that apt installs. Version numbers are removed from the names of libraries."""
    return _list_packages(inventory, _DEPENDS)


def find_replaced_packages(inventory: Inventory) -> set[str]:
    """Return the packages in the ``Replaces`` field, whose files this package may overwrite."""
    return set(_list_packages(inventory, _REPLACES))


def _list_packages(inventory: Inventory, field: re.Pattern[str]) -> dict[str, str]:
    listed = ",".join(field.findall(inventory.texts.get("DEBIAN/control", ""))).split(",")
    names = (entry.split("|")[0].strip().partition(" ") for entry in listed)
    return {_LIBRARY_VERSION.sub("", name): version for name, _, version in names if name}


def list_followed_links(old: Inventory, new: Inventory) -> Iterator[str]:
    """Yield the links of the previous release that dpkg keeps during an upgrade, instead of replacing them.

    dpkg keeps a link where the new release has a directory or a conffile. dpkg then writes the new files to
    the link's target, which is not the location that the diff shows.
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
    """Return the full paths of the installed commands, which could shadow system commands that dpkg runs."""
    if inventory.format is not ArchiveFormat.DEBIAN:
        return set()
    return set(filter(_COMMAND.fullmatch, inventory.files))
