# SPDX-License-Identifier: Apache-2.0
"""Determines which code in a jar Java runs automatically, and which other jars it depends on."""

import re
from collections.abc import Iterator
from typing import Final

from signer_agent.inspection.installers.execution_hooks import AS_PLUGIN, ExecutionHook
from signer_agent.inspection.inventory import Inventory

_AGENTS: Final = ("Premain-Class", "Agent-Class", "Launcher-Agent-Class")
_PROCESSOR: Final = "javax.annotation.processing.Processor"
_MAX_DEPENDENCY_CHARS: Final = 2_000
_JAR: Final = re.compile(r"(?:.*/)?([^/]+?)(?:-\d[^/]*)?\.[jwe]ar")


def _manifest(inventory: Inventory) -> dict[str, str]:
    """Return the manifest's fields with lowercase keys. Java ignores case in keys and in the file name."""
    texts = (text for path, text in inventory.texts.items() if path.upper() == "META-INF/MANIFEST.MF")
    text = re.sub(r"(?:\r\n|\r|\n) ", "", next(texts, ""))  # Join the continuation lines.
    lines = (line.partition(":") for line in text.splitlines())
    return {name.strip().lower(): value.strip() for name, _, value in lines}


def find_execution_hooks(inventory: Inventory) -> Iterator[ExecutionHook]:
    """Yield a jar's Java agents, main class, annotation processors, and service providers."""
    manifest = _manifest(inventory)
    for name in _AGENTS:
        if command := manifest.get(name.lower()):
            yield ExecutionHook(place=name, when="as a Java agent inside other programs", command=command)
    if command := manifest.get("main-class"):
        yield ExecutionHook(place="Main-Class", when="when the jar is started", command=command)
    for path, text in inventory.texts.items():
        if not path.startswith(("META-INF/services/", "META-INF/spring")):
            continue
        service = path.removeprefix("META-INF/").removeprefix("services/")
        is_processor = service == _PROCESSOR
        for line in text.splitlines():
            if name := line.partition("#")[0].strip(" \t,\\"):
                when = "when programs that use the jar are compiled" if is_processor else AS_PLUGIN
                yield ExecutionHook(place=f"{service}: {name}", when=when, is_on_request=not is_processor)


def find_dependencies(inventory: Inventory) -> dict[str, str]:
    """Return the jar's Maven dependencies, the entries of its ``Class-Path``, and the jars nested in it."""
    needed = dict.fromkeys(_manifest(inventory).get("class-path", "").split(), "")
    for path in inventory.files:
        if path.endswith("ar") and (found := _JAR.fullmatch(path)):
            needed[found[1]] = f"({path})"
    for path, text in inventory.texts.items():
        for part in text.split("<dependency>")[1:] if path.endswith("/pom.xml") else ():
            block = part.partition("</dependency>")[0][:_MAX_DEPENDENCY_CHARS]
            group, artifact = (re.search(rf"<{tag}>([^<]+)<", block) for tag in ("groupId", "artifactId"))
            if group and artifact and not re.search(r"<scope>\s*test|<optional>\s*true", block):
                needed[f"{group[1].strip()}:{artifact[1].strip()}"] = ""
    return needed
