# SPDX-License-Identifier: Apache-2.0
"""What ``doctor`` finds in an agent's home or a coordinator's folder."""

import stat
from pathlib import Path

from quorumseal.cli.explanations import explain_to_member
from quorumseal.record.marks import Mark
from quorumseal.refusal import Refusal
from quorumseal.terminal.foreign_text import as_word
from quorumseal.value import Value


class Diagnosis(Value):
    """One thing that was tried, in words that are safe to show."""

    mark: Mark
    says: str
    """A sentence without its full stop."""
    next_step: str = ""
    command: str = ""


def fine(says: str) -> Diagnosis:
    return Diagnosis(mark=Mark.FACT, says=says)


def warning(says: str, next_step: str, command: str = "") -> Diagnosis:
    return Diagnosis(mark=Mark.WARNING, says=says, next_step=next_step, command=command)


def wrong(says: str, next_step: str, command: str = "") -> Diagnosis:
    return Diagnosis(mark=Mark.ALARM, says=says, next_step=next_step, command=command)


def refused(refusal: Refusal) -> Diagnosis:
    explained = explain_to_member(refusal)
    return wrong(explained.reason, explained.next_step, explained.command)


def judge_secret(path: Path) -> Diagnosis:
    """Say whether everybody on this machine can read a file; a group may be a service's."""
    name = as_word(str(path))
    try:
        mode = path.stat().st_mode
    except OSError as error:
        return wrong(f"{name} cannot be read: {error.strerror}", "Put it back, or correct the settings.")
    if mode & stat.S_IRWXO:
        return warning(f"Other users of this machine can read {name}", "Close it", f"chmod o= {name}")
    return fine(f"{as_word(path.name)} is closed to other users")
