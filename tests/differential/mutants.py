# SPDX-License-Identifier: Apache-2.0
"""Derives a mutated test case from a seed, which selects a story, one or two parts, and the changes."""

from collections import Counter
from functools import cache, partial
from random import Random
from typing import Any, Final

from quorumseal.frozen import Frozen, replace
from tests.differential.byte_mutations import JSON, NOTE, damage, respell
from tests.differential.document_forger import Forger
from tests.differential.json_mutations import (
    FieldValuePool,
    Json,
    change_plausibly,
    change_text,
    change_wildly,
)
from tests.differential.keys import honest_pen, odd_pen
from tests.differential.scenarios import ARTIFACTS, HYBRID_LABELS, POST_QUANTUM, STORIES
from tests.differential.second_keys import change_lines, change_second_signature, odd_second_key

_DOCUMENTS: Final = {
    "root": 5,
    "policy": 14,
    "request": 8,
    "decision": 5,
    "entry": 5,
    "outcome": 3,
    "many-outcomes": 8,
    "status": 4,
    "statement": 2,
    "envelope": 2,
    "proof": 1,
    "bundle": 3,
    "status-file": 2,
    "trust": 3,
}
PLACES: Final = {
    **_DOCUMENTS,
    "payload": 3,
    "long-status-payload": 4,
    "checkpoint": 1,
    "note": 3,
    "bundle-bytes": 2,
    "status-file-bytes": 1,
    "trust-bytes": 3,
    "story": 9,
    "cast": 7,
    "signers": 2,
    "cosigners": 4,
    "seconds": 1,
    "revoked-key": 1,
    "keys": 12,
    "unknown-key": 3,
    "hybrid-keys": 9,
    "second-keys": 5,
    "second-signature": 7,
    "hybrid-lines": 8,
    "mldsa-seconds": 2,
    "mldsa-message": 1,
    "statuses": 1,
    "time": 5,
    "question": 6,
}
"""With their weights."""
_STORY_WEIGHTS: Final = [
    (3 if code in ("", POST_QUANTUM) else 1) / len(story.removeprefix("hybrid ").split())
    for story, code in STORIES.items()
]
"""Short stories are cheap, and in one that is refused anyway the error may hide the change."""
_STEPS: Final = sorted({step for story in STORIES for step in story.split()})
_SIGNERS: Final = ("alice", "bob", "bob/phone", "bob/2", "carol", "carol/phone", "rita", "ci", "scanner")
_OTHER_KEYS: Final = ("alice/root", "bob/root", "carol/root", "log", "alice/witness", "release-key")
_FAR_TIMES: Final = ("0001-01-02T00:00:00Z", "1970-01-01T00:00:00Z", "9999-12-31T23:59:59Z")
_MARKS: Final = (" (1)", "(123)", "(1234)", "()", "  (1)", "(\u0661)", ".part", ".tmp", ".part.tmp", ".tmp\n")


class Mutant(Frozen):
    """A test case, and the places in which it differs from the unchanged story."""

    story: str
    places: tuple[str, ...]
    case: Json


def make_mutant(seed: int) -> Mutant:
    chance = Random(seed)
    places = chance.choices([*PLACES], [*PLACES.values()], k=chance.choice((1, 1, 1, 2)))
    while True:
        [story] = chance.choices([*STORIES], _STORY_WEIGHTS)
        honest, turns = play_honestly(story)
        if turns[places[0]]:
            due = {place: chance.randrange(turns[place] or 1) for place in places}
            meddler = _Meddler(due, _kin_by_story()[story], chance)
            case = Forger(meddler).play(story)
            # New ML-DSA signatures alone also make a case differ, but do not make it a mutant.
            if meddler.has_changed and case != honest:
                return Mutant(story=story, places=tuple(places), case=case)


@cache
def play_honestly(story: str) -> tuple[Json, Counter[str]]:
    """Return the unchanged test case for a story, and how often each mutable place occurs in it."""
    turns = Counter[str]()

    def count(place: str, part: Any) -> Any:
        turns[place] += 1
        return part

    return Forger(count).play(story), turns


@cache
def _kin_by_story() -> dict[str, FieldValuePool]:
    by_field: dict[str, list[Any]] = {}

    def learn(kin: FieldValuePool, place: str, part: Any) -> Any:
        if place in _DOCUMENTS:
            kin.learn(place, part)
        return part

    found = {story: FieldValuePool(by_field) for story in STORIES}
    for story, kin in found.items():
        Forger(partial(learn, kin)).play(story)
    return found


class _Meddler:
    """Mutates the selected occurrence of a place while the forger builds the documents."""

    def __init__(self, turns: dict[str, int], kin: FieldValuePool, chance: Random) -> None:
        self._turns = turns
        self._kin = kin
        self._chance = chance
        self._seen = Counter[str]()
        self.has_changed = False

    def __call__(self, place: str, part: Any) -> Any:
        is_due = self._turns.get(place) == self._seen[place]
        self._seen[place] += 1
        if not is_due:
            return part
        changed = _change(place, part, self._kin, self._chance)
        self.has_changed |= repr(changed) != repr(part)  # Python considers 1 equal to True.
        return changed


def _change(place: str, part: Any, kin: FieldValuePool, chance: Random) -> Any:
    match place:
        case _ if place in _DOCUMENTS:
            is_wild = chance.random() < 0.4
            return change_wildly(part, kin, chance) if is_wild else change_plausibly(place, part, kin, chance)
        case "mldsa-message":
            return damage(part, chance)
        case _ if isinstance(part, bytes):
            ways = NOTE if place in ("checkpoint", "note") else JSON
            return damage(part, chance) if chance.random() < 0.3 else respell(part, ways, chance)
        case "story":
            return _insert(part, chance.choices([*_STEPS, *["status"] * 4], k=chance.randint(1, 4)), chance)
        case "cast":
            more = [chance.choice(("", "", "-")) + choice for choice in chance.choices(_SIGNERS, k=2)]
            by = chance.choice((part[0], part[0], chance.choice(_SIGNERS)))
            kept = [member for member in part[1:] if chance.random() < 0.8]
            return [by, *_insert(kept, more[: chance.randint(0, 2)], chance)]
        case "signers":
            return _insert(part[chance.randint(0, 1) :], [chance.choice(_SIGNERS + _OTHER_KEYS)], chance)
        case "cosigners":
            laptops = ("alice", "bob", "carol", "mallory")
            times = (part[0][0][1], kin.near_a_limit(chance))
            lines = [(laptop, chance.choice(times)) for laptop in chance.sample(laptops * 2, 6)]
            return [[*dict.fromkeys(lines[start::3])] for start in range(chance.randint(1, 3))]
        case "seconds":
            return chance.choice((0, 253_402_300_799, 253_402_300_800, 2**63 - 1, 2**63, 2**64 - 1))
        case "revoked-key":
            return chance.choice((*_SIGNERS, *_OTHER_KEYS, "alice/witness", "carol/witness"))
        case "keys":
            label = chance.choice(("bob", "bob", "bob", "carol", "rita", "bob/root", "log", "alice/witness"))
            return {label: odd_pen(label, chance)}
        case "unknown-key":
            pen = honest_pen(label := chance.choice(HYBRID_LABELS))
            return {label: replace(pen, listed=pen.listed | {"scheme": "future-scheme"})}
        case "hybrid-keys":
            classical = chance.sample(part, chance.randint(0, 3))
            passkeys = chance.sample(("bob/phone", "carol/phone"), chance.randint(0, 2))
            return (*(label for label in part if label not in classical), *passkeys)
        case "second-keys":
            label = chance.choice((*HYBRID_LABELS, "alice/witness", "alice/witness", "release-key"))
            return {label: odd_second_key(label, chance)}
        case "second-signature":
            signature, message, second_key = part
            return change_second_signature(signature, message, second_key, chance), message, second_key
        case "hybrid-lines":
            return change_lines(part, chance)
        case "mldsa-seconds":
            seconds = (*part, *part, part[0] - 1, part[0] + 1, 0, 253_402_300_800, 2**63, 2**64 - 1)
            return chance.sample(seconds, chance.randint(1, 3))
        case "statuses":
            return _insert(part, play_honestly(chance.choice([*STORIES]))[0]["statuses"], chance)
        case "time":
            return chance.choice(_FAR_TIMES) if chance.random() < 0.1 else kin.near_a_limit(chance)
        case "question":
            return _ask_otherwise(part, chance)
    raise ValueError(place)


def _insert(items: list[Any], more: list[Any], chance: Random) -> list[Any]:
    for extra in more:
        at = chance.randint(0, len(items))
        items = [*items[:at], extra, *items[at:]]
    return items


def _ask_otherwise(question: Json, chance: Random) -> Json:
    in_directory = chance.random() < 0.3
    indexes = chance.sample((0, 0, 1, 1, 2), chance.randint(0, 2))
    files = [_any_file(index, in_directory, chance) for index in indexes]
    others = {
        "product": chance.choice(("", "gadget", "Widget")),
        "version": chance.choice(("1.0", "1.0.0", "0.9")),
        "allow_break_glass": False,
    }
    named = {name: value for name, value in others.items() if chance.random() < 0.25}
    return {**question, **named, "files": files or question["files"], "renamed": chance.random() < 0.5}


def _any_file(index: int, in_directory: bool, chance: Random) -> Json:
    name = ARTIFACTS[index].name
    mark = chance.choice(_MARKS)
    others = (
        name + mark,
        name.replace(".", f"{mark}.", 1),
        name.rpartition("/")[2],
        change_text(name, chance),
    )
    path = chance.choice(("", "", "", "/", "dist/", "mac/", "x")) + chance.choice((name, name, *others))
    content = ARTIFACTS[index if chance.random() < 0.8 else chance.randrange(len(ARTIFACTS))]
    return {"path": path, "sha256": content.digest.sha256.hex(), "in_directory": in_directory}
