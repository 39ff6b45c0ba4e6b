# SPDX-License-Identifier: Apache-2.0
"""Finds the "Did you mean" suggestion for an unknown command or option.

Users tend to accept a suggestion without checking it, so a wrong suggestion is worse than none. This module
therefore suggests only known synonyms and near-identical spellings. A synonym is never accepted as an alias.
"""

from collections.abc import Collection
from difflib import SequenceMatcher
from typing import Final

from quorumseal.cli.command_table import COMMANDS

_MIN_SIMILARITY: Final = 0.8
_SYNONYMS: Final = {
    "start": "request",
    "status": "show",
    "veto": "reject",
    "demo": "try",
    "ask": "query",
    "hand-on": "reshare",
    "--again": "--reapprove",
    "--allow-drill": "--allow-demo",
    "--by": "--script",
    "--despite": "--accept-warnings",
    "--folder": "--data-dir",
    "--needed": "--threshold",
    "--only-ask": "--no-approve",
    "--signed-copies": "--platform-signed",
    "--why": "--reason",
}


def find_suggestion(unknown: str, choices: Collection[str]) -> str | None:
    """Return the choice that the user probably meant to type instead of ``unknown``, or None."""
    if (synonym := _SYNONYMS.get(unknown)) in choices:
        return synonym
    scores = {choice: _similarity(unknown.lstrip("-").lower(), choice.lstrip("-")) for choice in choices}
    best = max(scores, key=scores.__getitem__)
    return best if scores[best] >= _MIN_SIMILARITY else None


def find_command_without_group(unknown: str) -> str | None:
    """Return the only command whose second word is ``unknown``, such as ``coordinator init`` for ``init``."""
    matches = [name for name in COMMANDS if name.split()[1:] == [unknown]]
    return matches[0] if len(matches) == 1 else None


def _similarity(typed: str, choice: str) -> float:
    shorter, longer = sorted((typed, choice), key=len)
    # A prefix can reverse the meaning, as in "unblock", "disapprove", and "no-passphrase".
    has_prefix = longer.endswith(shorter) and len(longer) > len(shorter) + 1
    if has_prefix or typed.startswith("no-") != choice.startswith("no-"):
        return 0
    return 1 if sorted(typed) == sorted(choice) else SequenceMatcher(None, typed, choice).ratio()
