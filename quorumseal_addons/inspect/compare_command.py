# SPDX-License-Identifier: Apache-2.0
"""``quorumseal compare``."""

import os
import re
import sys
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quorumseal.cli.refusals import Exit, ExplainedError
from quorumseal.record.findings import MAX_QUOTES, Finding
from quorumseal.record.marks import Mark
from quorumseal.terminal.foreign_text import as_name, as_word, visible
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.words import count_text
from quorumseal.value import plain
from quorumseal_addons.inspect.contents.reader import compare_inventories, read_inventory
from quorumseal_addons.inspect.contents.source_files import read_source_files

ABOUT: Final = """\
Show what is new in an artifact since the release before, the worst first. It
reads npm, Python, Java and Debian packages, other archives, and container
images. Exit code 3 means that something needs an explanation; 0 does not mean
that it is harmless.

  quorumseal compare widget-1.0.tgz widget-1.1.tgz --source v1.1"""

_NOT_CLEARED: Final = "No known sign of attack. No program judged what the code does."
_MAX_SECONDS: Final = 900
_MAX_SHOWN_FINDINGS: Final = 20
_MAX_QUOTED_LINES: Final = 4


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("old", nargs="?", metavar="OLD", help="the artifact before; without it, everything counts as new")
    add("new", metavar="NEW", help="a file, or an image as REGISTRY/NAME:TAG")
    add("--source", metavar="DIR|COMMIT", help="also say what this git repository, or commit, lacks")


def run(arguments: Namespace) -> int:
    names = [name for name in (arguments.old, arguments.new) if name is not None]
    images, until = [*filter(_is_image, names)], time.monotonic() + _MAX_SECONDS
    if images and (images != names or arguments.source):
        reason = "An image in a registry is compared only with another one there"
        command = "skopeo copy docker://IMAGE docker-archive:FILE"
        raise ExplainedError("usage.arguments", reason, "Save it as a file:", command=command)
    findings = _compare_images(names, until) if images else _compare_files(names, arguments.source, until)
    warnings = [each for each in findings if each.is_warning]
    if arguments.json:
        print_json({"needs_explanation": bool(warnings), "findings": plain(findings)})
    else:
        screen = Screen(sys.stdout)
        screen.say(*_describe(warnings, as_name(Path(arguments.new).name)))
        _draw(screen, findings)
        screen.command("See every name:", " ".join(["quorumseal", *map(as_word, arguments.typed), "--json"]))
    return Exit.REFUSED if warnings else Exit.DONE


def _is_image(name: str) -> bool:
    """Whether an argument names an image in a registry: no such file, and a tag or digest."""
    return re.search(r"\w[:@]\w[^/]*$", name) is not None and not os.path.exists(name)  # noqa: PTH110


def _compare_images(names: Sequence[str], until: float) -> list[Finding]:
    from quorumseal_addons.images.reference import read_reference
    from quorumseal_addons.inspect.contents.memory import InventoryMemory
    from quorumseal_addons.inspect.contents.registry_images import ImageReader, find_image_changes, open_image

    *before, new = (open_image(read_reference(name), until) for name in names)
    return find_image_changes(before[0] if before else None, new, ImageReader(InventoryMemory(), until))


def _compare_files(paths: Sequence[str], source: str | None, until: float) -> list[Finding]:
    files = read_source_files(source) if source else None
    *before, new = (
        read_inventory(path, Path(path).name, until=until, with_git_digests=files is not None)
        for path in paths
    )
    return compare_inventories(before[0] if before else None, new, until=until, source=files)


def _describe(warnings: Sequence[Finding], name: str) -> tuple[Mark, str]:
    if not warnings:
        return Mark.UNKNOWN, _NOT_CLEARED
    return warnings[0].mark, f"{count_text(len(warnings), 'warning')} about {name}"


def _draw(screen: Screen, findings: Sequence[Finding]) -> None:
    for finding in findings[:_MAX_SHOWN_FINDINGS]:
        screen.say(finding.mark, visible(finding.says), indent=GAP)
        for quote in finding.quotes[:MAX_QUOTES]:
            screen.quote(" ".join(quote.split()), indent=GAP * 2, max_lines=_MAX_QUOTED_LINES)
        if more := finding.quotes[MAX_QUOTES:]:
            screen.add(f"and {len(more):,} more", indent=GAP)
    if rest := findings[_MAX_SHOWN_FINDINGS:]:
        screen.say(rest[0].mark, f"and {len(rest):,} more", indent=GAP)
