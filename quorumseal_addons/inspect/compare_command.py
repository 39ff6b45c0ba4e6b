# SPDX-License-Identifier: Apache-2.0
"""``quorumseal compare``."""

import os
import re
import sys
import time
from argparse import ArgumentParser
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quorumseal.cli.options import CommandOptions, DiffOptions, add_diff_options
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import plain
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.layout import look_of
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import as_name, shell_quote
from quorumseal_addons.inspect.contents.sandboxed_reader import compare_inventories, read_inventory
from quorumseal_addons.inspect.contents.source_files import read_source_files
from quorumseal_addons.inspect.findings_screen import draw_unsigned_findings
from quorumseal_addons.inspect.sandbox import list_sandbox_findings

ABOUT: Final = """\
Show what is new in an artifact since the release before, the worst first. It
reads npm, Python, Java and Debian packages, other archives, and container
images. Exit code 3 means that something needs an explanation; 0 does not mean
that it is harmless.

  quorumseal compare widget-1.0.tgz widget-1.1.tgz --source v1.1
  quorumseal compare widget-1.0.tgz widget-1.1.tgz --diff"""

_NOT_CLEARED: Final = "No known sign of attack. No program judged what the code does."
_MAX_SECONDS: Final = 900


class Options(CommandOptions, DiffOptions):
    """The options of ``quorumseal compare``."""

    old: str | None
    new: str


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("old", nargs="?", metavar="OLD", help="the artifact before; without it, everything counts as new")
    add("new", metavar="NEW", help="a file, or an image as REGISTRY/NAME:TAG")
    add_diff_options(parser)


def run(options: Options) -> int:
    names = [name for name in (options.old, options.new) if name is not None]
    images, until = [*filter(_is_image, names)], time.monotonic() + _MAX_SECONDS
    wants_diff = options.diff or options.html
    if images and (images != names or options.repository or wants_diff):
        reason = "An image in a registry is compared only with another one there, and not line by line"
        command = "skopeo copy docker://IMAGE docker-archive:FILE"
        raise UserFacingError("usage.arguments", reason, "Save it as a file:", command=command)
    if wants_diff:
        return _show_change(names, options, until)
    findings = _compare_images(names, until) if images else _compare_files(names, options.repository, until)
    findings = sorted([*findings, *list_sandbox_findings()], key=lambda finding: finding.mark.rank)
    warnings = [each for each in findings if each.is_warning]
    if options.json:
        print_json({"needs_explanation": bool(warnings), "findings": plain(findings)})
    else:
        screen = Screen(sys.stdout)
        screen.say(*_describe(warnings, as_name(Path(options.new).name)))
        draw_unsigned_findings(screen, findings)
        screen.command("See every name:", _again(options, "--json"))
        if not images:
            screen.command("Read the change:", _again(options, "--diff"))
    return ExitCode.REFUSED if warnings else ExitCode.DONE


def _again(options: Options, option: str) -> str:
    return " ".join(["quorumseal compare", option, *map(shell_quote, options.typed[1:])])


def _show_change(paths: Sequence[str], options: Options, until: float) -> int:
    from quorumseal.addon_api.diffs import DiffFormat, show_diff
    from quorumseal_addons.inspect.diff.packages import read_files
    from quorumseal_addons.inspect.diff.screen import draw_in_form

    change = read_files(
        paths, read_source_files(options.repository) if options.repository else None, until=until
    )
    form = DiffFormat.asked(as_page=options.html, as_json=options.json)
    stream = sys.stderr if options.json else sys.stdout
    if form is DiffFormat.PAGE:
        Screen(stream).say(*_describe(change.warnings, as_name(Path(paths[-1]).name)))
    shown = show_diff(draw_in_form(change, form, look_of(stream, os.environ)), form, stream)
    if options.json:
        print_json(
            {"needs_explanation": bool(change.warnings), "findings": plain(change.findings), "diff": shown}
        )
    elif form is DiffFormat.SCREEN:
        Screen(stream).command("In a browser:", _again(options, "--html"))
    return ExitCode.REFUSED if change.warnings else ExitCode.DONE


def _is_image(name: str) -> bool:
    """Whether an argument names an image in a registry: no such file, and a tag or digest."""
    return re.search(r"\w[:@]\w[^/]*$", name) is not None and not os.path.exists(name)  # noqa: PTH110


def _compare_images(names: Sequence[str], until: float) -> list[Finding]:
    from quorumseal_addons.images.reference import read_reference
    from quorumseal_addons.inspect.contents.inventory_cache import InventoryCache
    from quorumseal_addons.inspect.contents.registry_images import ImageReader, find_image_changes, open_image

    *before, new = (open_image(read_reference(name), None, until) for name in names)
    return find_image_changes(before[0] if before else None, new, ImageReader(InventoryCache(), until))


def _compare_files(paths: Sequence[str], source: str | None, until: float) -> list[Finding]:
    files = read_source_files(source) if source else None
    *before, new = (
        read_inventory(path, Path(path).name, until=until, with_git_digests=files is not None)
        for path in paths
    )
    return compare_inventories(before[0] if before else None, new, until=until, source=files)


def _describe(warnings: Sequence[Finding], name: str) -> tuple[Severity, str]:
    if not warnings:
        return Severity.UNKNOWN, _NOT_CLEARED
    return warnings[0].mark, f"{count_text(len(warnings), 'warning')} about {name}"
