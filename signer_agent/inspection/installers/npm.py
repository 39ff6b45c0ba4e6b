# SPDX-License-Identifier: Apache-2.0
"""Compares the settings in package.json, and lists those that npm runs or that ``npm publish`` obeys.

Tools rewrite this file freely, so it is compared by its keys and not by its lines. A key that is not known to
be harmless is always compared.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final

from signer_agent.inspection.installers.exemptions import Line, list_differences
from signer_agent.inspection.observations import Detail

type Manifest = Mapping[str, object]

PUBLICATION: Final = "npm-package"
"""The code of the finding whose details are the result of ``describe_publication``."""
PRIVATE: Final = "private: true"
_INSTALL_SCRIPTS: Final = ("preinstall", "install", "postinstall")
_IGNORED_KEYS: Final = frozenset(
    {
        *("version", "description", "keywords", "homepage", "bugs", "repository", "funding", "gitHead"),
        *("license", "author", "contributors", "maintainers", "files", "devDependencies", "packageManager"),
        *("module", "browser", "sideEffects", "types", "typings", "typesVersions"),
    }
)
"""The keys that do not affect how a packed dependency is installed. The diff still shows them."""
_KEYS_FOR_SCRIPTS: Final = frozenset({"scripts", "main", "exports", "imports", "type"})
"""The keys that matter only if there is an install script, which can call scripts or load the package."""
_DEPENDENCY_KEYS: Final = ("dependencies", "optionalDependencies", "peerDependencies")
_KEYS_WITH_RANGES: Final = (*_DEPENDENCY_KEYS, "engines")
_COMPARATOR: Final = (
    r"(?:[~^=]|[<>]=? ?)?(?>\d{1,9}\.\d{1,9}\.\d{1,9}(?:-[a-z\d-]++(?>(?:\.[a-z\d-]++)*))?"
    r"|\d{1,9}\.\d{1,9}(?:\.[x*])?|(?:\d{1,9}|[x*])(?:\.[x*]){0,2})"
)
_PLAIN_RANGE: Final = re.compile(
    rf"(?!.*\.(?:tgz|tar)|.{{200}}){_COMPARATOR}(?>(?:(?: ?\|\| ?| - | ){_COMPARATOR})*)", re.ASCII
)
"""Matches a range such as ``^1.2.0`` or ``19.0.0-rc.1``. npm takes anything else for a tag, a URL, or a file,
including ``1.x.0`` and ``1.0.0-a.tgz``."""
_REMOTE_SOURCE: Final = re.compile(
    r"[\w-]*|v[\d.]+|(?:npm|github|https?|git|git\+https|git\+ssh):.*", re.ASCII
)
"""Matches a tag, an alias, or a URL."""
_ROUTINE_PUBLISH_SETTING: Final = re.compile(
    r"""publishConfig\.(?: access:\ "\w+" | tag:\ "[\w.-]+" | provenance:\ (?:true|false) )""",
    re.VERBOSE,
)


def read_manifest(text: str) -> Manifest:
    """Parse package.json. The result is empty if the text is not a JSON object."""
    try:  # npm ignores a byte order mark. It refuses constants such as NaN, and so does ``int``.
        return _as_object(json.loads(text.removeprefix("\ufeff"), parse_constant=int))
    except ValueError, RecursionError:
        return {}


def _as_object(value: object) -> Manifest:
    return value if isinstance(value, dict) else {}


def _describe(key: str, value: object) -> str:
    return f"{key}: {json.dumps(value)}"


def list_install_scripts(manifest: Manifest) -> dict[str, str]:
    """Return the commands that npm runs when it installs the package, by the name of the script."""
    scripts = _as_object(manifest.get("scripts"))
    return {name: str(scripts[name]) for name in _INSTALL_SCRIPTS if scripts.get(name)}


def compare_manifests(old_text: str, new_text: str) -> list[Detail]:
    """Return the settings that differ, except new install scripts, which have their own critical finding."""
    old = read_manifest(old_text)
    new = read_manifest(new_text)
    old_scripts = list_install_scripts(old)
    new_scripts = list_install_scripts(new)

    ignored = _IGNORED_KEYS
    if not old_scripts and not new_scripts:
        ignored = _IGNORED_KEYS | _KEYS_FOR_SCRIPTS
    reported = {f"scripts.{name}" for name in new_scripts.keys() - old_scripts.keys()}

    before = sorted(line for key, line in _list_settings(old, ignored) if key not in reported)
    after = sorted(line for key, line in _list_settings(new, ignored) if key not in reported)
    return list_differences(before, after)


def _list_settings(manifest: Manifest, ignored: frozenset[str]) -> Iterator[tuple[str, Line]]:
    """Yield a key and a line for each setting, and for each entry of a setting that is an object."""
    for key, setting in manifest.items():
        if key in ignored:
            continue
        if setting == {} and key in ("scripts", *_KEYS_WITH_RANGES):
            continue

        if entries := _as_object(setting):
            for name, value in entries.items():
                is_free = key in _KEYS_WITH_RANGES and is_plain_range(value)
                yield _read_setting((key, name), value, is_free=is_free)
        else:
            yield _read_setting((key,), setting, is_free=False)


def _read_setting(path: tuple[str, ...], value: object, *, is_free: bool) -> tuple[str, Line]:
    """Return a setting's dotted name and its line. A free value is shown, but is not compared."""
    name = ".".join(json.dumps(part) if "." in part else part for part in path)
    compared = json.dumps([path] if is_free else [path, value])
    return name, Line(compared, _describe(name, value), _bypasses_registry(path[0], value))


def _bypasses_registry(key: str, source: object) -> bool:
    """Return whether a setting gives a dependency a URL or a path instead of a version or an alias."""
    if not key.lower().endswith("dependencies") or not isinstance(source, str):
        return False
    is_alias = source.lower().startswith("npm:")
    return not is_alias and (":" in source or "/" in source)


def is_plain_range(value: object) -> bool:
    """Return whether npm looks a dependency up in the registry by this range, and under its own name."""
    return isinstance(value, str) and bool(_PLAIN_RANGE.fullmatch(value))


def list_local_dependencies(manifest: Manifest) -> Iterator[str]:
    """Yield each dependency that npm might install from a directory or a tarball inside the package."""
    for key in _DEPENDENCY_KEYS:
        dependencies = manifest.get(key)
        if dependencies and not isinstance(dependencies, dict):  # npm also reads a list or a string.
            yield _describe(key, dependencies)

        for name, source in _as_object(dependencies).items():
            if not (is_plain_range(source) or _REMOTE_SOURCE.fullmatch(str(source))):
                yield _describe(f"{key}.{name}", source)


def find_command_directory(manifest: Manifest) -> str | None:
    """Return the prefix of the files that ``directories.bin`` puts on the ``PATH``, if that is set.

    The prefix is empty unless the setting is a plain directory name, so that every file counts.
    """
    directory = _as_object(manifest.get("directories")).get("bin")
    if directory is None:
        return None

    plain = re.fullmatch(r"(?:\./)?([\w-]+)/?", str(directory), re.ASCII)
    return f"{plain[1]}/" if plain else ""


def _list_publish_settings(manifest: Manifest) -> set[str]:
    """Return the settings that ``npm publish`` obeys or passes on to the registry.

    ``publishConfig`` can contain any npm option. For example, a proxy that is set in ``publishConfig``
    receives the publishing token. ``dist`` and keys with a leading underscore are normally written by the
    registry, and installers trust them.
    """
    config = manifest.get("publishConfig")
    settings = {f"publishConfig.{key}": value for key, value in _as_object(config).items()}
    settings |= {key: value for key, value in manifest.items() if key == "dist" or key.startswith("_")}
    if config and not isinstance(config, dict):
        settings["publishConfig"] = config
    return {_describe(key, value) for key, value in settings.items()}


def list_unusual_publish_settings(manifest: Manifest) -> set[str]:
    """Return the settings that are not known to leave the destination and the token of npm unchanged."""
    settings = _list_publish_settings(manifest)
    return {setting for setting in settings if not _ROUTINE_PUBLISH_SETTING.fullmatch(setting)}


def describe_publication(manifest: Manifest) -> tuple[str, ...]:
    """Return the name, the version, and the other settings that ``npm publish`` takes from a package.

    The settings ``access`` and ``provenance`` are omitted, because the publisher's npm target can accept
    them. It refuses a package that has any other setting.
    """
    refused = re.compile(r"publishConfig(?!\.(?:access|provenance): )")
    settings = [setting for setting in _list_publish_settings(manifest) if refused.match(setting)]
    if "tag" in manifest:
        settings.append(_describe("tag", manifest["tag"]))
    if manifest.get("private"):
        settings.append(PRIVATE)

    name = str(manifest.get("name", ""))
    version = str(manifest.get("version", ""))
    return name, version, *sorted(settings)
