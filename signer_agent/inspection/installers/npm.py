# SPDX-License-Identifier: Apache-2.0
"""Determines what npm runs and downloads for a package, and whether a VS Code extension starts by itself."""

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import partial
from posixpath import normpath
from typing import Final

from signer_agent.inspection.installers.execution_hooks import (
    AT_INSTALLATION,
    ExecutionHook,
    as_object,
    read_object,
)
from signer_agent.inspection.inventory import Inventory

PUBLICATION: Final = "npm-package"
"""The code of the finding whose details are the result of ``describe_publication``."""
_MANIFEST: Final = re.compile(r"((?:.*/)?node_modules/(?:@[^/]+/)?[^/]+/|)package\.json")
_install_hook: Final = partial(ExecutionHook, when=AT_INSTALLATION, is_install_script=True)
_INSTALL_SCRIPTS: Final = ("preinstall", "install", "postinstall")
_DEPENDENCY_KEYS: Final = ("peerDependencies", "dependencies", "optionalDependencies")
_ALIAS: Final = re.compile(r"npm:(@?[^@]++)@?(.*)", re.DOTALL | re.IGNORECASE)
_URL_OR_REPOSITORY: Final = re.compile(r"\w[\w+.@-]*[:/]")
_NOT_A_VERSION: Final = re.compile(r"^\.|[/\\:]|\.(?:tgz|tar.gz|tar)$", re.IGNORECASE)
"""Matches everything that npm-package-arg does not look up in the registry as a version, range, or tag."""
_ROUTINE_PUBLISH_SETTING: Final = re.compile(
    r"""publishConfig\.(?: access:\ "\w+" | tag:\ "[\w.-]+" | provenance:\ (?:true|false) )""",
    re.VERBOSE,
)
_REFUSED_SETTING: Final = re.compile(r"tag: |publishConfig(?!\.(?:access|provenance): )")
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
    """Return each package.json that is empty or invalid, or whose dependencies are not a JSON object.

    npm accepts other forms of dependency lists and derives package names from them, which we do not imitate.
    """
    return tuple(
        f"{directory}package.json"
        for directory, manifest in _manifests(inventory)
        if not manifest
        or any(manifest.get(part) and not as_object(manifest[part]) for part in _DEPENDENCY_KEYS)
    )


def find_execution_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield the install scripts and node-gyp builds of all bundled packages, and editor startup events."""
    for directory, manifest in _manifests(inventory):
        scripts = as_object(manifest.get("scripts"))
        for name in _INSTALL_SCRIPTS:
            if command := scripts.get(name):
                others = "\n".join(_find_called_scripts(str(command), scripts))
                yield _install_hook(place=directory + name, command=str(command), script=others)
        if f"{directory}binding.gyp" in inventory.files:
            # npm runs node-gyp by default unless the package has a non-empty install or preinstall script.
            is_called = scripts.get("preinstall") or scripts.get("install")
            yield _install_hook(
                place=f"{directory}binding.gyp",
                command="" if is_called else "node-gyp rebuild",
                script=inventory.texts.get(f"{directory}binding.gyp", ""),  # This file can contain commands.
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

    ``publishConfig`` can contain any npm option. For example, a proxy that is set in ``publishConfig``
    receives the publishing token. ``dist`` and keys with a leading underscore are normally written by the
    registry, and installers trust them.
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


def describe_publication(inventory: Inventory) -> tuple[str, ...]:
    """Return the name, the version, and the other settings that ``npm publish`` takes from a package.

    The result is empty if there is no package.json. The settings ``access`` and ``provenance`` are omitted,
    because the publisher's npm target can accept them. It refuses a package that has any other setting.
    """
    if not (manifest := read_object(inventory.texts.get("package.json", "{}"))):
        return ()
    settings = list_publish_settings(inventory) | list_install_settings(inventory)
    taken = (setting for setting in settings if _REFUSED_SETTING.match(setting))
    return find_package_name(inventory), str(manifest.get("version", "")), *sorted(taken)


def list_install_settings(inventory: Inventory) -> set[str]:
    """Return the other settings in package.json that affect where, whether, or how npm installs a package."""
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    settings = {_describe_setting(key, manifest[key]) for key in _INSTALL_SETTINGS if key in manifest}
    audience = ("publishConfig.access: ", "publishConfig.tag: ")  # These decide who gets the package.
    return settings | {
        setting for setting in list_publish_settings(inventory) if setting.startswith(audience)
    }


def find_package_name(inventory: Inventory) -> str:
    """Return the name under which npm publishes the package, or an empty string if it has none."""
    return str(read_object(inventory.texts.get("package.json", "{}")).get("name", ""))


def _describe_setting(key: str, value: object) -> str:
    return f"{key}: {json.dumps(value, sort_keys=True)}"


def find_platform_packages(inventory: Inventory) -> set[str]:
    """Return the scoped optional dependencies that have exactly the same version as the package itself.

    A package ships its platform-specific binaries as optional dependencies with the package's version. A
    new platform package in an npm scope that is already in use needs no warning, because an attacker who can
    publish in that scope could change an existing package instead.
    """
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    parts = as_object(manifest.get("optionalDependencies")).items()
    return {name for name, version in parts if name.startswith("@") and version == manifest.get("version")}


def _find_called_scripts(command: str, scripts: Mapping[str, object]) -> Iterator[str]:
    """Yield the scripts that a command calls, as in ``npm run build``. A wildcard selects all scripts."""
    pending, called = [command], set[str]()
    while pending:
        for word in set(re.findall(r"[\w:.*-]+", pending.pop())):
            takes_all = ":*" in word and len(called) < len(scripts)
            for name in list(scripts) if takes_all else (word, f"pre{word}", f"post{word}"):
                if name in scripts and name not in called:
                    called.add(name)
                    pending.append(str(scripts[name]))
                    yield str(scripts[name])


def list_dependencies(inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield each dependency that npm downloads or that is bundled in the package, with its version or URL."""
    registry = find_registry(inventory)
    locked = list(_list_locked(inventory))
    yield from ((name, "") for name, address in locked if address in ("", registry))
    for directory, manifest in _manifests(inventory):
        if directory:
            yield directory.rpartition("node_modules/")[2].rstrip("/"), "(bundled)"
            continue
        peers = as_object(manifest.get("peerDependenciesMeta")).items()
        optional = {name for name, meta in peers if as_object(meta).get("optional")}
        for (
            part
        ) in _DEPENDENCY_KEYS:  # If several sections list a package, npm uses the last one in this order.
            for name, version in as_object(manifest.get(part)).items():
                alias = _ALIAS.fullmatch(str(version))
                if part != "peerDependencies" or name not in optional:
                    yield (alias[1], f"{alias[2]} as {name}") if alias else (name, _mark_path(str(version)))
    yield from ((name, address) for name, address in locked if address not in ("", registry))


def _mark_path(source: str) -> str:
    """Add the ``file:`` that npm implies in ``.lib`` or ``lib.tgz``, which could pass for a version."""
    is_path = _NOT_A_VERSION.search(source) and not _URL_OR_REPOSITORY.match(source)
    return f"file:{source}" if is_path else source


def find_registry(inventory: Inventory) -> str:
    """Return the registry that the lock file uses for most packages, or ``""`` if there is none."""
    registries = Counter(address for _, address in _list_locked(inventory) if address.endswith("/"))
    return max(registries, key=registries.__getitem__, default="")


def _list_locked(inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield each package in npm-shrinkwrap.json with its registry, or with its full URL if it has none."""
    pending = [read_object(inventory.texts.get("npm-shrinkwrap.json", "{}"))]
    while pending:
        lock = pending.pop()
        for part in ("packages", "dependencies"):  # Version 1 of the format has nested "dependencies".
            for path, entry in as_object(lock.get(part)).items():
                if not path or not isinstance(entry, dict) or entry.get("dev"):
                    continue
                pending.append(entry)
                name = str(entry.get("name", path.rpartition("node_modules/")[2]))
                address = str(entry.get("resolved", ""))
                registry, found, file = address.rpartition(f"{name}/-/")
                yield name, registry if found and "/" not in file else address


def find_entry_points(inventory: Inventory) -> set[str]:
    """Return the files that Node.js runs when the package is imported or one of its commands is used."""
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    exported = manifest.get("exports")
    parts = [manifest.get(name) for name in ("main", "module", "browser")]
    parts += [as_object(exported).get(".", exported), [path for _, path in _list_commands(inventory)]]
    found = set[str]()
    while parts:
        part = parts.pop()
        if isinstance(part, dict):
            parts += [value for name, value in part.items() if not str(name).startswith(("./", "types"))]
        elif isinstance(part, list):
            parts += part
        elif isinstance(part, str):
            path = normpath(part).strip("/")
            names = (path, f"{path}.js", f"{path}.node", f"{path}/index.js", f"{path}/index.node")
            found.update([name for name in names if name in inventory.files][:1])
    return found


def find_commands(inventory: Inventory) -> set[str]:
    """Return the names of the commands that npm installs on the ``PATH``."""
    return {_clean_path(name).rpartition("/")[2] for name, _ in _list_commands(inventory)} - {""}


def _list_commands(inventory: Inventory) -> list[tuple[str, str]]:
    """Return the declared name and the file of each command in ``bin`` or ``directories.bin``."""
    manifest = read_object(inventory.texts.get("package.json", "{}"))
    declared = manifest.get("bin")
    if isinstance(declared, str):
        declared = {str(manifest.get("name", "")): declared}
    elif isinstance(declared, list):
        declared = {path: path for path in declared if isinstance(path, str)}
    commands = [(name, _clean_path(str(path))) for name, path in as_object(declared).items()]
    # npm can discard invalid entries and fall back to the directory, so only a valid entry overrides it.
    is_overridden = any(
        re.fullmatch(r"[\w@][\w/-]*", name) and isinstance(path, str) and _clean_path(path) in inventory.files
        for name, path in as_object(declared).items()
    )
    directory = as_object(manifest.get("directories")).get("bin")
    if directory and isinstance(directory, str) and not is_overridden:
        inside = f"{_clean_path(directory)}/".lstrip("/")
        commands += [(name, name) for name in inventory.files if _clean_path(name).startswith(inside)]
    return commands


def _clean_path(path: str) -> str:
    """Resolve a path inside the package as npm does, which treats a backslash or a colon as a slash."""
    return normpath("/" + re.sub(r"[\\:]", "/", path)).lstrip("/")
