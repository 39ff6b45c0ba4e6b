# SPDX-License-Identifier: Apache-2.0
"""Determines what Python and pip run and download for a wheel or a source distribution."""

import configparser
import re
import tomllib
from collections.abc import Iterator
from functools import partial
from io import StringIO
from typing import Final

from signer_agent.inspection.installers.execution_hooks import AS_PLUGIN, ExecutionHook, as_object
from signer_agent.inspection.inventory import Inventory

_INSTALLED: Final = r"(?:[^/]*\.data/(?:purelib|platlib)/|[^/]*\.data/data/.*/site-packages/)?"
_AT_START: Final = re.compile(
    _INSTALLED + r"(?:[^/]+\.(?:pth|start)|(?:site|user)customize(?:/__init__)?\.[^/]+)"
)
_IMPORT_LINE: Final = re.compile(r"^import[ \t]", re.MULTILINE)
_METADATA: Final = re.compile(r"(?:[^/]+\.dist-info/)?(?:METADATA|PKG-INFO)")
_MAX_MANIFEST_CHARS: Final = 30_000  # Both parsers can take quadratic time on malicious input.
_FROM_SOURCE: Final = "when the package is installed from source"
_source_install_hook: Final = partial(ExecutionHook, when=_FROM_SOURCE, is_install_script=True)
_BUILD_HOOK: Final = re.compile(
    r"tool\.(?:setuptools\.cmdclass|hatch\..*hooks\.custom|pdm\.build\.custom-hook|poetry\.build)"
)
_PLAIN_BACKEND: Final = re.compile(
    r"build-backend = (?:setuptools\.build_meta|hatchling\.build|flit_core\.buildapi)"
)
"""Matches build settings that only select a backend which runs none of the package's code by default."""
_MAX_REFERENCES: Final = 20  # The number of interpolations, such as %(name)s, in setup.cfg.
_MAX_HOOK_DEPTH: Final = 7
_MAX_PLACE_CHARS: Final = 100
_SETUP_REQUIRES: Final = re.compile(r"(?:install|setup)_requires[ \t]*=[ \t]*[\[(]([^\])]*)")
# pip reads metadata with Python's email parser, which accepts any case, folded lines, and any line ending.
_REQUIRES: Final = re.compile(r"^Requires-Dist:(.*(?:\n[ \t].*)*)", re.MULTILINE | re.IGNORECASE)
_LINE_END: Final = re.compile(r"\r\n?")
_FOR_EXTRA: Final = re.compile(r"[^;@]*;(?!.*\bor\b)(?:.* and)? ?extra ?== ?([\"'])[A-Za-z0-9][\w.-]*\1")
_REQUIREMENT: Final = re.compile(r"^([\w.-]+)\s*(?:\[[^\]]*\])?(.*)")
_WHEEL_ROOT: Final = re.compile(r"^[^/]*\.data/(?:purelib|platlib|data/lib/python[^/]+(?:/site-packages)?)/")
_ANYWHERE: Final = re.compile(r"[^/]*\.data/data/(?!share/|bin/|Scripts/)(.+)", re.DOTALL)
"""Matches data files that can go anywhere in an environment, where links can lead to its modules."""
_SCRIPT: Final = re.compile(r"[^/]*\.data/(?:scripts|data/(?:bin|Scripts))/")
_ENTRY_POINTS: Final = re.compile(r"[^/]+\.(?:dist|egg)-info/entry_points\.txt")
_RISKY: Final = re.compile(
    r"^[ \t]*((?:from|import)[ \t]+"
    r"(?:os|subprocess|socket|ssl|http|urllib|requests|ctypes|base64|codecs|zlib|marshal|pickle)\b.*)"
    r"|((?<![\w.])(?:exec|eval|compile|__import__)\(.*|cmdclass|\bos\.(?:system|popen|exec|spawn)|subprocess\.\w+)",
    re.MULTILINE,
)
"""Matches the lines that a malicious setup.py typically needs. Other lines change too often to report."""


def find_execution_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield the files that Python runs at startup, the code that runs in a build, and plugin entry points."""
    for name in inventory.files:
        text = inventory.texts.get(name, "")
        if _AT_START.fullmatch(name) or (name.endswith(".pth") and _IMPORT_LINE.search(text)):
            yield ExecutionHook(place=name, when="whenever Python starts", command=text.strip())
    if (source := inventory.texts.get("setup.py")) is not None:
        script = "\n".join(sorted(filter(None, map("".join, _RISKY.findall(source)))))
        yield _source_install_hook(place="setup.py", script=script)
    yield from _find_build_hooks(inventory)
    settings = "\n".join(_list_build_settings(inventory))
    # Hatch also reads hatch.toml, where an attacker could declare a hook that pyproject.toml does not show.
    if settings and (not _PLAIN_BACKEND.fullmatch(settings) or "hatch.toml" in inventory.files):
        yield _source_install_hook(place="build settings", script=settings, is_on_request=True)
    for group, name, target in _entry_points(inventory):
        if group not in ("console_scripts", "gui_scripts"):
            yield ExecutionHook(place=f"{group}: {name} = {target}", when=AS_PLUGIN, is_on_request=True)


def _entry_points(inventory: Inventory) -> Iterator[tuple[str, str, str]]:
    for path, text in inventory.texts.items():
        if not _ENTRY_POINTS.fullmatch(path):
            continue
        group = ""
        for line in map(str.strip, text.splitlines()):
            if line.startswith("["):
                group = line.strip("[] ")
            elif "=" in line and line[0] != "#":
                name, _, target = line.partition("=")
                yield group, name.strip(), target.strip()


def find_dependencies(inventory: Inventory) -> dict[str, str]:
    """Return the runtime and build dependencies that pip downloads, each with its version or URL."""
    metadata_texts = (text for name, text in inventory.texts.items() if _METADATA.fullmatch(name))
    headers = (_LINE_END.sub("\n", text).partition("\n\n")[0] for text in metadata_texts)
    lines = [line for header in headers for line in _REQUIRES.findall(header)]
    project = _read_project(inventory)  # pip gets dependencies from the build, even if there is a PKG-INFO.
    for value in (
        as_object(project.get("build-system")).get("requires"),
        as_object(project.get("project")).get("dependencies"),
    ):
        lines += _list_texts(value)
    for _, block in _list_setup_options(inventory, "install_requires", "setup_requires"):
        lines += block.splitlines() if "\n" in block else block.split(";")
    for block in _SETUP_REQUIRES.findall(inventory.texts.get("setup.py", "")):
        lines += re.findall(r"[\"']([^\"']+)", block)
    found = list(filter(None, (_REQUIREMENT.match(line.strip()) for line in lines)))
    found.sort(key=lambda match: "@" in match[2])  # If a package is listed twice, pip prefers the URL.
    return {_name_requirement(match[1], match[2]): match[2].strip(" ()") for match in found}


def _name_requirement(name: str, rest: str) -> str:
    """Normalize a dependency's name. An extra gets a suffix, so it counts as new if it becomes mandatory."""
    return re.sub(r"[-_.]+", "-", name).lower() + (" (optional)" if _FOR_EXTRA.fullmatch(rest) else "")


def find_unreadable_manifests(inventory: Inventory) -> Iterator[str]:
    """Yield pyproject.toml and setup.cfg if they are too large or cannot be parsed.

    An installer may still accept such a file, so an attacker could use padding or newer syntax to hide a
    setting that runs code.
    """
    for name, parse in (("pyproject.toml", _parse_project), ("setup.cfg", _parse_setup_options)):
        if parse(inventory.texts.get(name, "")) is None:
            yield name


def _parse_project(text: str) -> dict[str, object] | None:
    try:
        return tomllib.loads(text) if len(text) <= _MAX_MANIFEST_CHARS else None
    except (ValueError, RecursionError):
        return None


def _read_project(inventory: Inventory) -> dict[str, object]:
    return _parse_project(inventory.texts.get("pyproject.toml", "")) or {}


def _parse_setup_options(text: str) -> list[tuple[str, str, str]] | None:
    """Return the section, name, and value of each option as setuptools reads it, or None if that fails."""
    if len(text) > _MAX_MANIFEST_CHARS:
        return None
    parser = configparser.ConfigParser()
    parser.optionxform = str  # type: ignore[method-assign, assignment]
    try:
        parser.read_file(StringIO(text, newline=None))
        # Each reference can lead to all the others, so nested references can expand exponentially.
        if text.count("%(") > _MAX_REFERENCES:
            return None
        return [(section, *option) for section in parser.sections() for option in parser.items(section)]
    except (configparser.Error, AttributeError):  # Some invalid continuation lines cause an AttributeError.
        return None


def _list_setup_options(inventory: Inventory, *names: str) -> Iterator[tuple[str, str]]:
    """Yield the place and value of the named options in any section of setup.cfg, or of all its options."""
    for section, name, value in _parse_setup_options(inventory.texts.get("setup.cfg", "")) or ():
        if not names or name.lower().replace("-", "_") in names:
            yield f"[{section}] {name}", value


def _list_texts(value: object) -> list[str]:
    """Return the strings at the top level of a value. A malicious value can be nested too deeply to print."""
    parts = value if isinstance(value, list) else [value, *as_object(value).values()]
    return [part for part in parts if isinstance(part, str)]


def _find_build_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield the settings, other than setup.py, that make a build run code from the source distribution."""
    project = _read_project(inventory)
    build = as_object(project.get("build-system"))
    if directories := _list_texts(build.get("backend-path")):
        directory = " ".join(path or "." for path in directories)
        module = " ".join(_list_texts(build.get("build-backend"))).partition(":")[0].replace(".", "/")
        yield _source_install_hook(place="build-backend", command=f"{directory}/{module}.py")
    pending: list[tuple[str, object]] = [("tool", project.get("tool"))]
    while pending:
        place, value = pending.pop()
        if _BUILD_HOOK.fullmatch(place):
            command = " ".join(_list_texts(value)) or "hatch_build.py"
            yield _source_install_hook(place=place, command=command)
        elif place.count(".") < _MAX_HOOK_DEPTH:
            pending += ((f"{place}.{name}", child) for name, child in as_object(value).items())
    for name, value in _list_setup_options(inventory, "cmdclass", "command_packages"):
        yield _source_install_hook(place=f"setup.cfg: {name}", command=" ".join(value.split()))


def _list_build_settings(inventory: Inventory) -> Iterator[str]:
    """Yield all settings of the build backend, because many of them can make the backend import a file."""
    project = _read_project(inventory)
    backends = _list_texts(as_object(project.get("build-system")).get("build-backend"))
    yield from (f"build-backend = {backend}" for backend in backends)
    yield from (f"dynamic = {text}" for text in _list_texts(as_object(project.get("project")).get("dynamic")))
    # Match the backend's table by its first letters: hatchling uses "hatch", and pdm.backend uses "pdm".
    own = (backends or ["setuptools"])[0][:3]
    pending = [(name, item) for name, item in as_object(project.get("tool")).items() if name.startswith(own)]
    while pending:
        place, value = pending.pop()
        if isinstance(value, dict):
            pending += ((f"{place}.{name}"[-_MAX_PLACE_CHARS:], item) for name, item in value.items())
        elif isinstance(value, list):
            pending += ((place, item) for item in value)
        else:
            yield f"{place} = {value}"
    options = _list_setup_options(inventory)
    yield from (f"{name} = {' '.join(value.split())}" for name, value in options if "attr:" in value)


def find_commands(inventory: Inventory) -> set[str]:
    """Return the names of the commands that pip installs on the ``PATH``."""
    scripts = {name.rpartition("/")[2] for name in inventory.files if _SCRIPT.match(name)}
    return scripts | {name for group, name, _ in _entry_points(inventory) if group.endswith("_scripts")}


def find_top_modules(inventory: Inventory) -> set[str]:
    """Return the top-level modules that a wheel installs, which could replace those of other packages."""
    if not any(_METADATA.fullmatch(name) and "/" in name for name in inventory.files):
        return set()
    names = [_WHEEL_ROOT.sub("", name, 1) for name in inventory.files]
    tops = {name.partition("/")[0] for name in names}
    modules = {name for name in tops if not re.search(r"\.(?:dist-info|data|libs|pth)$|__mypyc", name)}
    return modules | {found[1] for found in map(_ANYWHERE.fullmatch, names) if found}
