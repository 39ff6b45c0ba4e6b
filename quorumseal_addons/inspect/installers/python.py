# SPDX-License-Identifier: Apache-2.0
"""What Python and pip run and fetch, of wheels and of source distributions."""

import re
import tomllib
from collections.abc import Iterator
from typing import Final

from quorumseal_addons.inspect.contents.inventory import Inventory
from quorumseal_addons.inspect.installers.execution_hooks import AS_PLUGIN, ExecutionHook, as_object

_INSTALLED: Final = r"(?:[^/]*\.data/(?:purelib|platlib)/|[^/]*\.data/data/.*/site-packages/)?"
_AT_START: Final = re.compile(
    _INSTALLED + r"(?:[^/]+\.(?:pth|start)|(?:site|user)customize(?:/__init__)?\.[^/]+)"
)
_IMPORT_LINE: Final = re.compile(r"^import[ \t]", re.MULTILINE)
_METADATA: Final = re.compile(r"(?:[^/]+\.dist-info/)?(?:METADATA|PKG-INFO)")
_MAX_TOML_CHARS: Final = 30_000  # tomllib takes quadratic time
_FROM_SOURCE: Final = "where it is installed from source"
_BUILD_HOOK: Final = re.compile(
    r"tool\.(?:setuptools\.cmdclass|hatch\..*hooks\.custom|pdm\.build\.custom-hook|poetry\.build)"
)
_MAX_HOOK_DEPTH: Final = 7
_MAX_PLACE_CHARS: Final = 100
_SETTINGS_HOOK: Final = re.compile(
    r"^(cmdclass|command[-_]packages)[ \t]*[=:](.*(?:\n[ \t].*)*)", re.MULTILINE
)
_SETTINGS_REQUIRE: Final = re.compile(
    r"^(?:install|setup)_requires[ \t]*[=:](.*(?:\n[ \t].*)*)", re.MULTILINE
)
_SETUP_REQUIRES: Final = re.compile(r"(?:install|setup)_requires[ \t]*=[ \t]*[\[(]([^\])]*)")
# As Python's reader of mails does, which pip uses: in any case, in several lines, with any line end.
_REQUIRES: Final = re.compile(r"^Requires-Dist:(.*(?:\n[ \t].*)*)", re.MULTILINE | re.IGNORECASE)
_LINE_END: Final = re.compile(r"\r\n?")
_FOR_EXTRA: Final = re.compile(r"[^;@]*;(?!.*\bor\b)(?:.* and)? ?extra ?== ?([\"'])[A-Za-z0-9][\w.-]*\1")
_REQUIREMENT: Final = re.compile(r"^([\w.-]+)\s*(?:\[[^\]]*\])?(.*)")
_WHEEL_ROOT: Final = re.compile(r"^[^/]*\.data/(?:purelib|platlib|data/lib/python[^/]+(?:/site-packages)?)/")
_ANYWHERE: Final = re.compile(r"[^/]*\.data/data/(?!share/|bin/|Scripts/)(.+)", re.DOTALL)
"""Files for any place of an environment: links lead from there to its modules."""
_SCRIPT: Final = re.compile(r"[^/]*\.data/(?:scripts|data/(?:bin|Scripts))/")
_ENTRY_POINTS: Final = re.compile(r"[^/]+\.(?:dist|egg)-info/entry_points\.txt")
_RISKY: Final = re.compile(
    r"^[ \t]*((?:from|import)[ \t]+"
    r"(?:os|subprocess|socket|ssl|http|urllib|requests|ctypes|base64|codecs|zlib|marshal|pickle)\b.*)"
    r"|((?<![\w.])(?:exec|eval|compile|__import__)\(.*|cmdclass|\bos\.(?:system|popen|exec|spawn)|subprocess\.\w+)",
    re.MULTILINE,
)
"""What a setup.py needs to do harm; others of its lines change in many releases."""


def find_autostarts(inventory: Inventory) -> Iterator[ExecutionHook]:
    for name in inventory.files:
        text = inventory.texts.get(name, "")
        if _AT_START.fullmatch(name) or (name.endswith(".pth") and _IMPORT_LINE.search(text)):
            yield ExecutionHook(place=name, when="whenever Python starts", command=text.strip())
    if (source := inventory.texts.get("setup.py")) is not None:
        script = "\n".join(sorted(filter(None, map("".join, _RISKY.findall(source)))))
        yield ExecutionHook(place="setup.py", when=_FROM_SOURCE, script=script)
    yield from _find_build_hooks(inventory)
    if settings := "\n".join(_list_build_settings(inventory)):
        yield ExecutionHook(place="build settings", when=_FROM_SOURCE, script=settings, is_on_request=True)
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


def find_needed_packages(inventory: Inventory) -> dict[str, str]:
    """Return the packages that pip fetches: to use this one, and to build it from source."""
    lines = [
        line
        for name, text in inventory.texts.items()
        if _METADATA.fullmatch(name)
        for line in _REQUIRES.findall(_LINE_END.sub("\n", text).partition("\n\n")[0])
    ]
    project = _read_project(inventory)  # pip asks the build what it needs, with or without PKG-INFO
    for value in (
        as_object(project.get("build-system")).get("requires"),
        as_object(project.get("project")).get("dependencies"),
    ):
        lines += _list_texts(value)
    for block in _SETTINGS_REQUIRE.findall(inventory.texts.get("setup.cfg", "")):
        lines += block.splitlines()
    for block in _SETUP_REQUIRES.findall(inventory.texts.get("setup.py", "")):
        lines += re.findall(r"[\"']([^\"']+)", block)
    found = list(filter(None, (_REQUIREMENT.match(line.strip()) for line in lines)))
    found.sort(key=lambda match: "@" in match[2])  # of two lines about one package, pip obeys an address
    return {_name_requirement(each[1], each[2]): each[2].strip(" ()") for each in found}


def _name_requirement(name: str, rest: str) -> str:
    """Name apart what is plainly for an extra, so that it is new again once everybody gets it."""
    return re.sub(r"[-_.]+", "-", name).lower() + (" (optional)" if _FOR_EXTRA.fullmatch(rest) else "")


def _read_project(inventory: Inventory) -> dict[str, object]:
    text = inventory.texts.get("pyproject.toml", "")
    if len(text) > _MAX_TOML_CHARS:
        return {"build-system": {"requires": ["pyproject.toml-is-too-large-to-read"]}}
    try:
        return tomllib.loads(text)
    except (ValueError, RecursionError):
        return {}


def _list_texts(value: object) -> list[str]:
    """Return the texts directly in a value; hostile ones nest too deeply to be written."""
    parts = value if isinstance(value, list) else [value, *as_object(value).values()]
    return [part for part in parts if isinstance(part, str)]


def _find_build_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield the settings by which a build runs code of the source distribution, besides its setup.py."""
    project = _read_project(inventory)
    build = as_object(project.get("build-system"))
    if directory := " ".join(_list_texts(build.get("backend-path"))):
        module = " ".join(_list_texts(build.get("build-backend"))).partition(":")[0].replace(".", "/")
        yield ExecutionHook(place="build-backend", when=_FROM_SOURCE, command=f"{directory}/{module}.py")
    waiting: list[tuple[str, object]] = [("tool", project.get("tool"))]
    while waiting:
        place, value = waiting.pop()
        if _BUILD_HOOK.fullmatch(place):
            command = " ".join(_list_texts(value)) or "hatch_build.py"
            yield ExecutionHook(place=place, when=_FROM_SOURCE, command=command)
        elif place.count(".") < _MAX_HOOK_DEPTH:
            waiting += ((f"{place}.{name}", each) for name, each in as_object(value).items())
    for name, value in _SETTINGS_HOOK.findall(inventory.texts.get("setup.cfg", "")):
        yield ExecutionHook(place=f"setup.cfg: {name}", when=_FROM_SOURCE, command=" ".join(value.split()))


def _list_build_settings(inventory: Inventory) -> Iterator[str]:
    """Yield all that the build's backend is told, since many of its settings make it import a file."""
    project = _read_project(inventory)
    backends = _list_texts(as_object(project.get("build-system")).get("build-backend"))
    yield from (f"build-backend = {backend}" for backend in backends)
    yield from (f"dynamic = {text}" for text in _list_texts(as_object(project.get("project")).get("dynamic")))
    # The table of hatchling is "hatch", that of pdm.backend "pdm".
    own = (backends or ["setuptools"])[0][:3]
    waiting = [(name, each) for name, each in as_object(project.get("tool")).items() if name.startswith(own)]
    while waiting:
        place, value = waiting.pop()
        if isinstance(value, dict):
            waiting += ((f"{place}.{name}"[-_MAX_PLACE_CHARS:], each) for name, each in value.items())
        elif isinstance(value, list):
            waiting += ((place, each) for each in value)
        else:
            yield f"{place} = {value}"
    yield from (line.strip() for line in inventory.texts.get("setup.cfg", "").splitlines() if "attr:" in line)


def find_commands(inventory: Inventory) -> set[str]:
    """Return the names of commands that pip puts on the search path."""
    scripts = {name.rpartition("/")[2] for name in inventory.files if _SCRIPT.match(name)}
    return scripts | {name for group, name, _ in _entry_points(inventory) if group.endswith("_scripts")}


def find_top_modules(inventory: Inventory) -> set[str]:
    """Return what a wheel puts beside all other packages, where it may replace one of them."""
    if not any(_METADATA.fullmatch(name) and "/" in name for name in inventory.files):
        return set()
    names = [_WHEEL_ROOT.sub("", name, 1) for name in inventory.files]
    tops = {name.partition("/")[0] for name in names}
    modules = {name for name in tops if not re.search(r"\.(?:dist-info|data|libs|pth)$|__mypyc", name)}
    return modules | {found[1] for found in map(_ANYWHERE.fullmatch, names) if found}
