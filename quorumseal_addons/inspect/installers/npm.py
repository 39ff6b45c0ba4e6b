# SPDX-License-Identifier: Apache-2.0
"""What npm runs and fetches when it installs a package, and what editors start of an extension."""

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from posixpath import normpath
from typing import Final

from quorumseal_addons.inspect.contents.inventory import Inventory
from quorumseal_addons.inspect.installers.execution_hooks import (
    AT_INSTALLATION,
    ExecutionHook,
    as_object,
    read_object,
)

_MANIFEST: Final = re.compile(r"((?:.*/)?node_modules/(?:@[^/]+/)?[^/]+/|)package\.json")
_INSTALL_SCRIPTS: Final = ("preinstall", "install", "postinstall")
_NEEDED: Final = ("peerDependencies", "dependencies", "optionalDependencies")
_ALIAS: Final = re.compile(r"npm:(@?[^@]++)@?(.*)", re.DOTALL)
_ROUTINE_PUBLISH_SETTING: Final = re.compile(
    r"""publishConfig\.(?: access:\ "\w+" | tag:\ "[\w.-]+" | provenance:\ (?:true|false)
    | registry:\ "https://registry\.npmjs\.org/?" )""",
    re.VERBOSE,
)
_INSTALL_SETTINGS: Final = (
    *("acceptDependencies", "bundleDependencies", "bundledDependencies", "config", "cpu", "deprecated"),
    *("directories", "gypfile", "libc", "man", "os", "tag", "workspaces"),
)
"""The keys of package.json that npm acts on, and that have no finding of their own."""


def _manifests(inventory: Inventory) -> Iterator[tuple[str, dict[str, object]]]:
    """Yield the directory and manifest of the package, and of each package bundled with it."""
    for name, text in inventory.texts.items():
        if found := _MANIFEST.fullmatch(name):
            yield found[1], read_object(text)


def find_unreadable_manifests(inventory: Inventory) -> tuple[str, ...]:
    """Return those that are no objects, or list packages otherwise than by name: npm makes names up."""
    return tuple(
        f"{directory}package.json"
        for directory, manifest in _manifests(inventory)
        if not manifest or any(manifest.get(part) and not as_object(manifest[part]) for part in _NEEDED)
    )


def find_autostarts(inventory: Inventory) -> Iterator[ExecutionHook]:
    for directory, manifest in _manifests(inventory):
        scripts = as_object(manifest.get("scripts"))
        for name in _INSTALL_SCRIPTS:
            if command := scripts.get(name):
                others = "\n".join(_find_called_scripts(str(command), scripts))
                yield ExecutionHook(
                    place=directory + name, when=AT_INSTALLATION, command=str(command), script=others
                )
        if f"{directory}binding.gyp" in inventory.files:
            is_called = scripts.get("preinstall") or scripts.get("install")  # an empty one calls nothing
            yield ExecutionHook(
                place=f"{directory}binding.gyp",
                when=AT_INSTALLATION,
                command="" if is_called else "node-gyp rebuild",
                script=inventory.texts.get(f"{directory}binding.gyp", ""),  # it can have commands of its own
            )
    extension = read_object(inventory.texts.get("extension/package.json", "{}"))
    events = extension.get("activationEvents")
    for event in events if isinstance(events, list) else ():
        if event in ("*", "onStartupFinished"):
            yield ExecutionHook(
                place=event, when="whenever the editor starts", command=str(extension.get("main"))
            )


def list_publish_settings(inventory: Inventory) -> set[str]:
    """Return the settings in package.json that ``npm publish`` obeys or passes on to the registry.

    ``publishConfig`` can hold any npm option.  For example, a proxy there receives the publishing token.
    ``dist`` and keys with a leading underscore are normally written by the registry, and installers trust
    them.
    """
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    config = manifest.get("publishConfig")
    settings = {f"publishConfig.{key}": value for key, value in as_object(config).items()}
    settings |= {key: value for key, value in manifest.items() if key == "dist" or key.startswith("_")}
    if config and not isinstance(config, dict):
        settings["publishConfig"] = config
    return {_describe_setting(key, value) for key, value in settings.items()}


def is_routine_publish_setting(setting: str) -> bool:
    """Return whether a setting is known to leave the destination and the credentials of npm unchanged."""
    return _ROUTINE_PUBLISH_SETTING.fullmatch(setting) is not None


def list_install_settings(inventory: Inventory) -> set[str]:
    """Return the other settings in package.json that decide where, whether, or how npm installs it."""
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    return {_describe_setting(key, manifest[key]) for key in _INSTALL_SETTINGS if key in manifest}


def find_package_name(inventory: Inventory) -> str:
    """Return the name under which npm publishes the package; empty if it has none."""
    return str(read_object(inventory.texts.get("package.json", "{}")).get("name", ""))


def _describe_setting(key: str, value: object) -> str:
    return f"{key}: {json.dumps(value, sort_keys=True)}"


def find_parts(inventory: Inventory) -> set[str]:
    """Return the packages that carry this one's programs: in one scope, each in exactly its version.

    An attacker who can publish there could change those that it already needs.
    """
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    parts = as_object(manifest.get("optionalDependencies")).items()
    return {name for name, version in parts if name.startswith("@") and version == manifest.get("version")}


def _find_called_scripts(command: str, scripts: Mapping[str, object]) -> Iterator[str]:
    """Yield the scripts that a command runs, as in ``npm run build``; all of them for ``run-s build:*``."""
    waiting, called = [command], set[str]()
    while waiting:
        for word in set(re.findall(r"[\w:.*-]+", waiting.pop())):
            takes_all = ":*" in word and len(called) < len(scripts)
            for name in list(scripts) if takes_all else (word, f"pre{word}", f"post{word}"):
                if name in scripts and name not in called:
                    called.add(name)
                    waiting.append(str(scripts[name]))
                    yield str(scripts[name])


def list_needed_packages(inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield the packages that npm fetches or unpacks with this one, and which version or address."""
    registry = find_registry(inventory)
    locked = list(_list_locked(inventory))
    yield from ((name, "") for name, address in locked if address in ("", registry))
    for directory, manifest in _manifests(inventory):
        if directory:
            yield directory.rpartition("node_modules/")[2].rstrip("/"), "(bundled)"
            continue
        peers = as_object(manifest.get("peerDependenciesMeta")).items()
        optional = {name for name, meta in peers if as_object(meta).get("optional")}
        for part in _NEEDED:  # npm takes the last
            for name, version in as_object(manifest.get(part)).items():
                alias = _ALIAS.fullmatch(str(version))
                if part != "peerDependencies" or name not in optional:
                    yield (alias[1], f"{alias[2]} as {name}") if alias else (name, str(version))
    yield from ((name, address) for name, address in locked if address not in ("", registry))


def find_registry(inventory: Inventory) -> str:
    """Return from where npm fetches most packages that the lock file names; nothing without one."""
    registries = Counter(address for _, address in _list_locked(inventory) if address.endswith("/"))
    return max(registries, key=registries.__getitem__, default="")


def _list_locked(inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield each package of the lock file that npm obeys, with its registry, or else its whole address."""
    waiting = [read_object(inventory.texts.get("npm-shrinkwrap.json", "{}"))]
    while waiting:
        lock = waiting.pop()
        for part in ("packages", "dependencies"):  # the second in its first form, which nests them
            for path, entry in as_object(lock.get(part)).items():
                if not path or not isinstance(entry, dict) or entry.get("dev"):
                    continue
                waiting.append(entry)
                name = str(entry.get("name", path.rpartition("node_modules/")[2]))
                address = str(entry.get("resolved", ""))
                registry, found, file = address.rpartition(f"{name}/-/")
                yield name, registry if found and "/" not in file else address


def find_first_files(inventory: Inventory) -> set[str]:
    """Return the files that run when a program loads the package, as Node.js finds them, or its commands."""
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    exported = manifest.get("exports")
    parts = [manifest.get(name) for name in ("main", "module", "browser")]
    parts += [as_object(exported).get(".", exported), [*as_object(manifest.get("bin")).values()]]
    found = set[str]()
    while parts:
        part = parts.pop()
        if isinstance(part, dict):
            parts += [each for name, each in part.items() if not str(name).startswith(("./", "types"))]
        elif isinstance(part, list):
            parts += part
        elif isinstance(part, str):
            path = normpath(part).strip("/")
            names = (path, f"{path}.js", f"{path}.node", f"{path}/index.js", f"{path}/index.node")
            found.update([name for name in names if name in inventory.files][:1])
    return found


def find_commands(inventory: Inventory) -> set[str]:
    """Return the names of commands that npm puts on the search path."""
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    commands = manifest.get("bin")
    if isinstance(commands, str):
        return {str(manifest.get("name", "")).rpartition("/")[2]}
    directory = as_object(manifest.get("directories")).get("bin")
    if commands or not isinstance(directory, str):
        return set(as_object(commands))
    inside = normpath(directory).strip("./") + "/"
    return {name.rpartition("/")[2] for name in inventory.files if name.startswith(inside)}
