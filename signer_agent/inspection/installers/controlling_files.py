# SPDX-License-Identifier: Apache-2.0
"""Reports how the controlling files of an artifact differ from those of its previous version.

Each changed file gets its own finding. The first detail is the file's name, and the others are the lines that
changed. This code matches untrusted text, so it runs only in the sandbox.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from quorumseal.record.severity import Severity
from signer_agent.inspection.installers import npm
from signer_agent.inspection.installers.exemptions import compare_text
from signer_agent.inspection.installers.tables import (
    AT_INSTALLATION,
    AT_PYTHON_START,
    DEBIAN,
    MANIFEST,
    NPM,
    SOURCE_DISTRIBUTION,
    WHEEL,
    Row,
    find_controlling_files,
    list_tables,
)
from signer_agent.inspection.inventory import Inventory, Obstacle, Versions
from signer_agent.inspection.observations import (
    Detail,
    Observation,
    observe,
    observe_new,
)

CONTROLLING_FILE: Final = "controlling-file"
_NODE_SUFFIXES: Final = ("", ".js", "/index.js", "/package.json")


def compare_controlling_files(old: Inventory, new: Inventory, versions: Versions) -> Iterator[Observation]:
    """Yield a finding for each controlling file that was added, changed, or removed, and for new paths."""
    before = find_controlling_files(old)
    now = find_controlling_files(new)
    old_manifests = _read_manifests(old, before)
    manifests = _read_manifests(new, now)
    if unread := [name for name, manifest in manifests.items() if not manifest]:
        message = "Cannot read these files, so the scripts and dependencies that they declare are unknown"
        yield observe(Severity.CRITICAL, "unread-files", message, unread)
    scripts = []
    for name, manifest in manifests.items():
        known = npm.list_install_scripts(old_manifests.get(name, {}))
        for script, command in npm.list_install_scripts(manifest).items():
            scripts.append(command)
            if script not in known:
                yield _describe_new_code(AT_INSTALLATION, [name, Detail(f"{script}: {command}", sign="+")])
    for name in sorted(before.keys() | now.keys(), key=lambda name: (name.count("/"), name)):
        row = now.get(name) or before[name]
        if name not in before and row.runs:
            yield _describe_new_code(row.runs, [name, *compare_text("", new.texts.get(name, ""))])
        elif changes := _list_changes(
            name, row, old if name in before else None, new if name in now else None
        ):
            yield _describe_change(changes)
    tables = [*list_tables(new)]
    if DEBIAN in tables:
        scripts += (new.texts.get(name, "") for name, row in now.items() if row.runs)
    for name in sorted((_list_named_files(scripts, old) | _list_named_files(scripts, new)) - now.keys()):
        if old.files.get(name) != new.files.get(name):
            yield _describe_change([Detail(name, note="named in an install script")])
    # npm runs more of a local dependency's scripts, and we cannot tell which files it consists of.
    local = [line for manifest in manifests.values() for line in npm.list_local_dependencies(manifest)]
    # A shrinkwrap can make any dependency local, and npm reads it differently from other JSON parsers.
    local += (name for name in now if NPM in tables and name.casefold() == "npm-shrinkwrap.json")
    if local:
        yield observe(
            Severity.WARNING,
            "local-dependency",
            "Dependencies that may be local files, whose scripts were not compared",
            local,
        )
    if (NPM in tables or SOURCE_DISTRIBUTION in tables) and (links := [*_list_links(old, new)]):
        yield observe(
            Severity.WARNING,
            "package-link",
            "Links, which installers skip or resolve in different ways",
            links,
        )
    yield from _report_new_paths(old, new, manifests.values(), versions)
    if scripts or SOURCE_DISTRIBUTION in tables:
        runner = "An install script" if scripts else "Building this package from source"
        yield observe(Severity.FACT, "runs-any-file", f"{runner} can run any file in the package")


def _read_manifests(inventory: Inventory, rows: Mapping[str, Row]) -> dict[str, npm.Manifest]:
    names = (name for name, row in rows.items() if row is MANIFEST)
    return {name: npm.read_manifest(inventory.texts.get(name, "")) for name in names}


def _describe_change(details: Iterable[Detail]) -> Observation:
    things = "files that control the installation"
    return observe_new(Severity.WARNING, CONTROLLING_FILE, things, details, adjective="New or changed")


def _describe_new_code(when: str, details: Iterable[Detail | str]) -> Observation:
    code = "autostart" if when == AT_PYTHON_START else "install-script"
    return observe_new(Severity.CRITICAL, code, f"code that runs automatically {when}", details)


def _list_changes(name: str, row: Row, old: Inventory | None, new: Inventory | None) -> list[Detail]:
    """Return a controlling file's name and changed lines, or an empty list if all its changes are exempt."""
    if new is None:
        return [Detail(name, note="removed")]
    file = new.files[name]
    text = new.texts.get(name)
    old_text = old.texts.get(name) if old else ""
    if file.link:  # An installer follows the link to a file that may have changed.
        return [Detail(name, note=f"a link to {file.link}, which was not compared")]
    was = old.files[name] if old else None
    if was and was.is_installed_like(file):
        return []
    if text is None or old_text is None or file.obstacle is Obstacle.BINARY:
        return [Detail(name, note="its lines were not compared, so use the diff")]
    lines = row.compare(old_text, text)
    if was is None:
        return [Detail(name, is_new_file=True), *lines]
    if was.mode != file.mode:
        return [Detail(name, note=f"mode {file.mode}, previously {was.mode}"), *lines]
    return [Detail(name), *lines] if lines or file.obstacle is Obstacle.STRAY_BYTES else []


def _list_links(old: Inventory, new: Inventory) -> Iterator[str]:
    """Yield changed symbolic links and all hard links, for which the spelling of the target is not known."""
    for name, file in new.files.items():
        if "link" in file.mode or (file.link and file != old.files.get(name)):
            yield name


def _list_named_files(scripts: Iterable[str], inventory: Inventory) -> set[str]:
    """Return the text files and links that a script names. The approval names a changed binary anyway."""
    words = {word.removeprefix("./").strip("/") for word in re.findall(r"[\w@./-]+", "\n".join(scripts))}
    paths = {word + suffix for word in words for suffix in _NODE_SUFFIXES} & inventory.files.keys()
    return {path for path in paths if inventory.files[path].has_lines or inventory.files[path].link}


def _report_new_paths(
    old: Inventory, new: Inventory, manifests: Iterable[npm.Manifest], versions: Versions
) -> Iterator[Observation]:
    """Report new names under which a file can replace another package's file, or land on the ``PATH``."""
    directories = (npm.find_command_directory(manifest) for manifest in manifests)
    commands = [re.escape(directory) + ".*" for directory in directories if directory is not None]
    patterns = [table.paths for table in list_tables(new) if table.paths]
    if commands:
        patterns.append(re.compile(f"(?:.*/)?(?:{'|'.join(commands)})", re.IGNORECASE | re.DOTALL))
    for pattern in patterns:
        known, now = ({found[0] for found in map(pattern.match, side.files) if found} for side in (old, new))
        added = sorted(path for path in now - known if versions.previous_name(path) not in known)
        if added and pattern is WHEEL.paths:
            yield observe_new(
                Severity.WARNING, "new-module", "top-level modules or files outside the package", added
            )
        elif added:
            yield observe_new(
                Severity.WARNING, "new-path", "paths where other software may pick up a file", added
            )
