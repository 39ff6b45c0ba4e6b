# SPDX-License-Identifier: Apache-2.0
"""Saves the files of a release and of the previous release, so that another tool can compare them.

This module's tests are in ``tests/signer_agent/inspection/test_review.py``.
"""

import shutil
from collections.abc import Sequence
from pathlib import Path

from quorumseal.record.severity import Severity
from quorumseal.system.files import on_os_error
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote
from signer_agent.inspection.inspector_runner import LocalFile
from signer_agent.releases.command_context import CommandContext
from signer_agent.review.diff import copy_both_versions
from signer_agent.review.evidence import sanitize_file_name
from signer_agent.review.review import Review


def save_versions(context: CommandContext, review: Review, directory: str) -> None:
    """Save verified copies under ``old`` and ``new`` in a new directory. Archives are never unpacked."""
    problem = f"Cannot save the files in {shell_quote(directory)}"
    with (
        copy_both_versions(context, review) as inputs,
        on_os_error(problem, "Specify a directory that does not exist yet."),
    ):
        Path(directory).mkdir(mode=0o700)
        if inputs.baseline:
            _save_files(context.screen, inputs.baseline.artifacts, Path(directory, "old"))
        _save_files(context.screen, inputs.artifacts, Path(directory, "new"))


def _save_files(screen: Screen, files: Sequence[LocalFile], directory: Path) -> None:
    directory.mkdir()
    saved = 0
    for number, file in enumerate(files, start=1):
        if file.path:
            shutil.move(file.path, directory / sanitize_file_name(number, file.name))
            saved += 1
        else:
            name = quote_untrusted_name(file.name)
            screen.say(Severity.UNKNOWN, f"Not saved, because no matching file is available: {name}")

    screen.say(Severity.FACT, f"Saved {count_text(saved, 'file')} in {shell_quote(str(directory))}.")
