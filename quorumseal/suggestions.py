# SPDX-License-Identifier: Apache-2.0
"""Finds the "Did you mean" suggestion for a mistyped command, option, product, signer, or role.

Users tend to accept a suggestion without checking it, so a wrong suggestion is worse than none. This module
therefore suggests only known synonyms and near-identical spellings. A synonym is never accepted as an alias.
"""

from collections.abc import Collection
from difflib import SequenceMatcher
from typing import Final

_MIN_SIMILARITY: Final = 0.8
_SYNONYMS: Final = {
    "start": "request",
    "status": "show",
    "veto": "reject",
    "demo": "try",
    "ask": "query",
    "--folder": "--data-dir",
    "--why": "--reason",
}


def find_suggestion(unknown: str, choices: Collection[str]) -> str | None:
    """Return the choice that the user probably meant to type instead of ``unknown``, or None."""
    synonym = _SYNONYMS.get(unknown)
    if synonym in choices:
        return synonym

    scores = {choice: _similarity(_normalize(unknown), _normalize(choice)) for choice in sorted(choices)}
    best = max(scores, key=scores.__getitem__, default=None)
    if best and scores[best] >= _MIN_SIMILARITY:
        return best
    return None


def did_you_mean(unknown: str, choices: Collection[str]) -> str:
    """Return a question such as ``Did you mean widget? `` to put before an error's next step, or else "".

    The choices are displayed without escaping, so they must be validated names. There is no question if
    ``unknown`` is itself a choice, because the error then has another cause.
    """
    if unknown in choices:
        return ""
    meant = find_suggestion(unknown, choices)
    return f"Did you mean {meant}? " if meant else ""


def _normalize(name: str) -> str:
    return name.lower().lstrip("-")


def _similarity(typed: str, choice: str) -> float:
    shorter, longer = sorted((typed, choice), key=len)
    # A prefix can reverse the meaning, as in "unblock", "disapprove", and "no-passphrase".
    has_prefix = longer.endswith(shorter) and len(longer) > len(shorter) + 1
    is_negated = typed.startswith("no-") != choice.startswith("no-")
    if has_prefix or is_negated:
        return 0

    is_swapped = sorted(typed) == sorted(choice)
    return 1 if is_swapped else SequenceMatcher(None, typed, choice).ratio()
