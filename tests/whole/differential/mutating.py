# SPDX-License-Identifier: Apache-2.0
"""Seeded changes of statements, entries, proofs, spelling and options."""

import base64
import copy
import json
import re
import unicodedata
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from random import Random
from typing import Any, TypeAlias

from quorumseal.value import replace
from tests.second_verifier.authenticators import key_id
from tests.second_verifier.strict_json import canonical_json
from tests.stage.authenticators import Passkey, SecurityKey
from tests.stage.organisation import NOW
from tests.whole.differential.chance import random_policy_change
from tests.whole.differential.courses import Case
from tests.whole.differential.forging import MARKS, NAMES, ODD_SIGNING, Forger, known_keys, take_apart
from tests.whole.differential.pages import random_pages
from tests.whole.differential.waiving import random_waivers

Place: TypeAlias = tuple[Any, Any]
"""An object or list, and a key or index in it."""

_INSTANT = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")
_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
STEPS = (1, 999, 1000, 59_999, 60_000, 119_999, 120_000, 120_001, 600_000, 3_600_000, 86_400_000, 604_800_000)


def make_mutant(scenes: Sequence[Case], seed: int) -> tuple[str, Case]:
    """Return the seed's change in words, and the changed case."""
    random = Random(seed)
    scene = random.choice(scenes)
    name, change = random.choices(CHANGES, weights=[weight for _, _, weight in KINDS])[0]
    if name == "witnesses":
        scene = next((each for each in scenes if each.name == "witnessed"), scene)
    return f"{scene.name}: {name}", change(random, scene, scenes)


# Deep changes: the content is signed, chained and logged again


def fields_and_items(value: Any) -> Iterator[Place]:
    match value:
        case dict():
            for name, item in value.items():
                if name not in MARKS or name in ("$payload", "$bundle", "$text"):
                    yield value, name
                    yield from fields_and_items(item)
        case list():
            for number, item in enumerate(value):
                yield value, number
                yield from fields_and_items(item)


def _deep(change: Callable[[Random, Any], None], *, links: bool | None = None) -> Callable[..., Case]:
    def mutate(random: Random, scene: Case, _others: Sequence[Case]) -> Case:
        bundle = take_apart(json.loads(scene.bundle))
        status = take_apart(json.loads(scene.status)) if scene.status else None
        whole = {"bundle": bundle, "status": status}
        target = whole if status is not None and random.random() < 0.5 else bundle
        for _ in range(random.choice((1, 1, 1, 2))):
            change(random, target)
        linked = random.random() < 0.7 if links is None else links
        return Forger(signs=random.random() < 0.9, links=linked).scene(scene, bundle, whole.get("status"))

    return mutate


def _packed(place: Place) -> bool:
    parent, name = place
    return name in MARKS or (isinstance(parent[name], dict) and "$old" in parent[name])


def _pick(random: Random, value: Any, fits: Callable[[Any], bool]) -> Place | None:
    found = [place for place in fields_and_items(value) if not _packed(place) and fits(place[0][place[1]])]
    return random.choice(found) if found else None


def _scalar(random: Random, whole: Any) -> None:
    place = _pick(random, whole, lambda value: not isinstance(value, (dict, list)))
    if place is None:
        return
    parent, name = place
    parent[name] = other_value(random, parent[name], whole)


def _interesting(random: Random, whole: Any) -> None:
    """Change a time, number or name: rules depend on these."""

    def fits(value: Any) -> bool:
        short = isinstance(value, str) and len(value) < 32 and not value.startswith("MC")
        return type(value) is int or short

    place = _pick(random, whole, fits)
    if place is not None:
        parent, name = place
        parent[name] = other_value(random, parent[name], whole)


def other_value(random: Random, value: Any, whole: Any) -> Any:
    """Return another value, mostly a plausible one."""
    if random.random() < 0.07:
        return random.choice(
            (None, True, 0, -1, "", [], {}, "x" * 300, 2**53, "a\u0301", "\u202e", "con", "../x")
        )
    match value:
        case bool():
            return not value
        case int():
            return random.choice((value + 1, value - 1, 0, 1, 2, 3, value * 2, 64, 65, 2**53 - 1))
        case str() if _INSTANT.fullmatch(value):
            if random.random() < 0.3:
                return _another(random, whole, _INSTANT.fullmatch) or value
            return move_instant(value, random.choice((-1, 1)) * random.choice(STEPS))
        case str() if _DIGEST.fullmatch(value):
            return _another(random, whole, _DIGEST.fullmatch) or value
        case str() if value in NAMES:
            return random.choice(NAMES)
        case str() if len(value) < 64:
            return (
                _another(random, whole, lambda text: len(text) < 64 and not _INSTANT.fullmatch(text)) or value
            )
        case str():
            at = random.randrange(len(value))
            return value[:at] + random.choice("Aa0/-") + value[at + 1 :]
    return value


def move_instant(instant: str, milliseconds: int) -> str:
    at = datetime.fromisoformat(instant) + timedelta(milliseconds=milliseconds)
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _another(random: Random, whole: Any, fits: Callable[[str], object]) -> str | None:
    texts = [p[n] for p, n in fields_and_items(whole) if isinstance(p[n], str)]
    found = sorted({text for text in texts if fits(text)})
    return random.choice(found) if found else None


def _without(random: Random, whole: Any) -> None:
    found = [(p, n) for p, n in fields_and_items(whole) if isinstance(n, str) and n not in MARKS]
    parent, name = random.choice(found)
    del parent[name]


def _more(random: Random, whole: Any) -> None:
    found = [p[n] for p, n in fields_and_items(whole) if isinstance(p[n], dict) and "$payload" not in p[n]]
    optional = (
        "extra",
        "ticket",
        "not_after",
        "why",
        "on_behalf_of",
        "supersedes",
        "reason",
        "lead",
        "witness",
        "v",
        "timestamp",
    )
    values: tuple[Any, ...] = (
        "x",
        0,
        None,
        "2026-11-20T14:30:00.000Z",
        "sha256:" + "a" * 64,
        "alice",
        [],
        {},
    )
    random.choice(found)[random.choice(optional)] = random.choice(values)


def _list(random: Random, whole: Any) -> None:
    found = [p[n] for p, n in fields_and_items(whole) if isinstance(p[n], list) and p[n]]
    if found:
        shuffle_list(random, random.choice(found))


def shuffle_list(random: Random, items: list[Any]) -> None:
    """Remove, repeat or exchange items."""
    one, two = random.randrange(len(items)), random.randrange(len(items))
    match random.randrange(3):
        case 0:
            del items[one]
        case 1:
            items.insert(two, copy.deepcopy(items[one]))
        case _:
            items[one], items[two] = items[two], items[one]


def _entries(random: Random, whole: Any) -> None:
    found = [p[n] for p, n in fields_and_items(whole) if n == "entries" and p[n]]
    if not found:
        return
    entries = random.choice(found)
    if random.random() < 0.2:
        del entries[random.randrange(len(entries)) :]
    elif random.random() < 0.25:
        other = random.choice(found)
        if other:
            entries.insert(random.randrange(len(entries) + 1), copy.deepcopy(random.choice(other)))
    else:
        shuffle_list(random, entries)


def _times(random: Random, whole: Any) -> None:
    """Move the log's times, and perhaps the signers', from one entry on."""
    entries = random.choice([p[n] for p, n in fields_and_items(whole) if n == "entries" and p[n]])
    start, step = random.randrange(len(entries)), random.choice((-1, 1)) * random.choice(STEPS)
    signed_too = random.random() < 0.6
    for entry in entries[start:]:
        if not isinstance(entry, dict) or not _INSTANT.fullmatch(str(entry.get("at"))):
            continue
        entry["at"] = move_instant(entry["at"], step)
        for parent, name in fields_and_items(entry["body"]):
            if name == "signed_at" and signed_too and _INSTANT.fullmatch(str(parent[name])):
                parent[name] = move_instant(parent[name], step)


def _signer(random: Random, whole: Any) -> None:
    """Change the signer or the key."""
    found = [p[n] for p, n in fields_and_items(whole) if isinstance(p[n], dict) and "$signers" in p[n]]
    envelope = random.choice(found)
    predicate = envelope["$payload"].get("predicate", {})
    name = random.choice(NAMES)
    by = random.choice(list(known_keys())) if random.random() < 0.5 else _key_of(whole, name)
    envelope["$by"] = [by or random.choice(list(known_keys()))]
    envelope["$signers"] = envelope["$by"]
    if isinstance(predicate, dict) and "signer" in predicate and random.random() < 0.8:
        predicate["signer"] = name


def _authenticator(random: Random, whole: Any) -> None:
    """Let an authenticator sign without a touch, on another page, or in a frame of one."""
    found = [p[n] for p, n in fields_and_items(whole) if isinstance(p[n], dict) and "$signers" in p[n]]
    for envelope in found:
        first, *founders = envelope["$signers"]
        if isinstance(known_keys().get(first), Passkey | SecurityKey) and not founders:
            envelope["$by"] = [f"{first} {random.choice(sorted(ODD_SIGNING))}"]
            if random.random() < 0.7:
                break


def _key_of(whole: Any, name: str) -> str | None:
    for parent, where in fields_and_items(whole):
        signer = parent[where]
        if isinstance(signer, dict) and signer.get("name") == name and signer.get("keys"):
            try:
                key = signer["keys"][0]
                return key_id(key["scheme"], base64.b64decode(key["spki"]), key.get("application"))
            except (KeyError, ValueError, TypeError):
                return None
    return None


def _policy(random: Random, whole: Any) -> None:
    """Change the first policy, which is then pinned and signed."""
    versions = [p[n] for p, n in fields_and_items(whole) if n == "policies" and p[n]]
    version = random.choice(versions)[0]
    if not isinstance(version, dict) or "$payload" not in version:
        return
    change = random.choice((_scalar, _interesting, _interesting, _list, _without, _more))
    change(random, version["$payload"])


def _decision(random: Random, whole: Any) -> None:
    """Change a signed statement."""
    found = [p[n] for p, n in fields_and_items(whole) if isinstance(p[n], dict) and "$payload" in p[n]]
    envelope = random.choice([item for item in found if "governance" not in str(item["$payload"])] or found)
    change = random.choice((_scalar, _interesting, _interesting, _list, _without, _more))
    change(random, envelope["$payload"])


# Surface changes: an attacker without keys changes the published bytes


def _surface(change: Callable[[Random, Any], None]) -> Callable[..., Case]:
    def mutate(random: Random, scene: Case, _others: Sequence[Case]) -> Case:
        value = json.loads(scene.bundle)
        change(random, value)
        return replace(scene, bundle=canonical_json(value))

    return mutate


def _part_of(random: Random, value: Any) -> Any:
    every = list(value["parts"])
    for version in value["policies"][1:]:
        every += [version["change"]]
    return random.choice(every)


def _entry_text(random: Random, value: Any) -> None:
    entries = _part_of(random, value)["entries"]
    if not entries:
        return
    if random.random() < 0.5:
        shuffle_list(random, entries)
        return
    at = random.randrange(len(entries))
    entries[at] = respell(random, entries[at])


def _spellings(note: str) -> tuple[str, ...]:
    return (
        note[:-1],
        note + note.split("\n")[-2] + "\n",
        note.replace("\n\n", "\n"),
        note.replace("—", "-"),
        note + "— other.example AAAAAAAAAAAA\n",
        note.replace("\n", "\r\n"),
        note.replace("\n\n", "\nmore\n\n"),
    )


def _proof(random: Random, scene: Case, scenes: Sequence[Case]) -> Case:
    """Change proofs or checkpoints, or take them from another bundle."""
    value, donor = json.loads(scene.bundle), json.loads(random.choice(scenes).bundle)
    mine, theirs = _part_of(random, value), _part_of(random, donor)
    name = random.choice(
        ("index", "inclusion", "checkpoint", "consistency", "entries", "policies", "parts", "note", "node")
    )
    match name:
        case "policies" | "parts":
            value[name] = donor[name]
        case "note" if "checkpoint" in mine:
            mine["checkpoint"] = random.choice(_spellings(mine["checkpoint"]))
        case "node" if mine.get("inclusion"):
            at = random.randrange(len(mine["inclusion"]))
            mine["inclusion"][at] = random.choice(
                (mine["inclusion"][at][::-1], mine["inclusion"][at].upper(), "00" * 32)
            )
        case _ if name in theirs:
            mine[name] = theirs[name]
        case _:
            mine.pop(name, None)
    return replace(scene, bundle=canonical_json(value))


def _bytes(random: Random, scene: Case, _others: Sequence[Case]) -> Case:
    data = bytearray(scene.bundle)
    at = random.randrange(len(data))
    match random.randrange(4):
        case 0:
            data[at] ^= 1 << random.randrange(8)
        case 1:
            del data[at : at + random.choice((1, 1, 7, 100))]
        case 2:
            data[at:at] = bytes([random.randrange(256)])
        case _:
            data[at] = random.choice(b'0123456789abcdefABC"\\{}[],: ')
    return replace(scene, bundle=bytes(data))


def respell(random: Random, text: str) -> str:
    """Return the same or nearly the same JSON in another spelling."""
    letters = [at for at, c in enumerate(text) if c.isalpha()]
    digits = [at for at, c in enumerate(text) if c.isdigit()]
    at, digit = random.choice(letters or [0]), random.choice(digits or [0])
    match random.randrange(12):
        case 0:
            return "\ufeff" + text
        case 1:
            return text + random.choice((" ", "\n", "{}", "\x00", "null"))
        case 2:
            return text.replace(":", ": ", 1)
        case 3:
            return text[:at] + f"\\u{ord(text[at]):04x}" + text[at + 1 :]
        case 4:
            return re.sub(
                r'("[a-z_]+":)("[^"\\]*"|\d+|null)', r"\1\2,\1\2", text, count=random.choice((1, 2, 3))
            )
        case 5:
            return re.sub(
                r":(\d+)([,}])", random.choice((r":\1.0\2", r":\1e0\2", r":-\1\2", r":0\1\2")), text, count=1
            )
        case 6:
            return text[:at] + unicodedata.normalize("NFD", "é") + text[at:]
        case 7:
            return (
                text[:at]
                + random.choice(("\\ud800", "\\udc00", "\\ud83d\\ude00", "\u200b", "\\n", "\\/"))
                + text[at:]
            )
        case 8:
            return text.replace("{", "[" * 40 + "]" * 40 + "{", 1)
        case 9:
            return re.sub(r'("[a-z_]+":[^,{}\[\]]+),("[a-z_]+":[^,{}\[\]]+)', r"\2,\1", text, count=1)
        case 10:
            return text[:digit] + random.choice(("٣", "9" * 30, "1.5", "NaN", "-0")) + text[digit + 1 :]
        case _:
            return text.replace(
                '"format":0',
                random.choice(
                    ('"format":1', '"format":0.0', '"format":-0', '"format":"0"', '"format":false')
                ),
                1,
            )


def _spelling(random: Random, scene: Case, _others: Sequence[Case]) -> Case:
    return replace(scene, bundle=respell(random, scene.bundle.decode()).encode("utf-8", "surrogatepass"))


# Changes of the options and the trust file


def _terms(random: Random, scene: Case, scenes: Sequence[Case]) -> Case:
    days = (timedelta(milliseconds=step) for step in (0, *STEPS, 172_800_000, 259_200_000))
    instants = [NOW + random.choice((-1, 1)) * day for day in days]
    match random.randrange(5):
        case 0 | 1:
            return replace(scene, now=random.choice(instants))
        case 2:
            return replace(
                scene,
                allow_provisional=random.random() < 0.5,
                allow_unlogged=random.random() < 0.5,
                allow_drill=random.random() < 0.5,
            )
        case 3:
            name = random.choice((*scene.digests, "renamed.tar.gz", "other/widget.tar.gz"))
            digest = random.choice((*scene.digests.values(), "sha256:" + "0" * 64))
            return replace(scene, digests=random.choice(({name: digest}, {}, scene.digests | {"x": digest})))
        case _:
            return replace(scene, status=random.choice(scenes).status)


def _trust(random: Random, scene: Case, scenes: Sequence[Case]) -> Case:
    value = json.loads(scene.trust)
    match random.randrange(5):
        case 0:
            _scalar(random, value)
        case 1:
            value["status_required"] = True
        case 2:
            value["minimum_version"] = random.choice((1, 2, 3, 4))
            value["minimum_policy"] = value["policy"]
        case 3:
            value["status_max_age_seconds"] = random.choice((1, 3600, 86_400, 604_800))
        case _:
            value = json.loads(random.choice(scenes).trust)
    return replace(scene, trust=canonical_json(value))


def _witness(random: Random, whole: Any) -> None:
    """Change cosignatures."""
    found = [p[n] for p, n in fields_and_items(whole) if n == "witnessed" and p[n]]
    if not found:
        _policy(random, whole)
        return
    items = random.choice(found)
    item = random.choice(items)
    if random.random() < 0.3 or not isinstance(item, dict):
        shuffle_list(random, items)
        return
    lines = str(item["checkpoint"]).split("\n")
    at = random.randrange(4, len(lines) - 1) if len(lines) > 5 else 0
    match random.randrange(4):
        case 0:
            del lines[at]
        case 1:
            lines.insert(at, lines[-2])
        case 2:
            lines[1] = str(random.randrange(20))
        case _ if lines[at].count(" ") == 2:
            blob = bytearray(base64.b64decode(lines[at].split(" ")[2]))
            if len(blob) == 76:
                time = (
                    int.from_bytes(blob[4:12], "big") + random.choice((-1, 1)) * random.choice(STEPS) // 1000
                )
                blob[4:12] = random.choice((time % 2**64, 0, 253_402_300_800, 2**64 - 1)).to_bytes(8, "big")
            lines[at] = " ".join([*lines[at].split(" ")[:2], base64.b64encode(blob).decode()])
    item["checkpoint"] = "\n".join(lines)


KINDS: Sequence[tuple[str, Callable[..., Case], int]] = (
    ("a value", _deep(_scalar), 10),
    ("a time, number or name", _deep(_interesting), 14),
    ("a field left out", _deep(_without), 5),
    ("a field more", _deep(_more), 5),
    ("a list", _deep(_list), 8),
    ("entries", _deep(_entries), 9),
    ("times", _deep(_times, links=True), 9),
    ("a signer", _deep(_signer), 7),
    ("the policy", _deep(_policy, links=True), 12),
    ("a statement", _deep(_decision, links=True), 12),
    ("witnesses", _deep(_witness, links=True), 4),
    ("entries as text", _surface(_entry_text), 5),
    ("proofs", _proof, 7),
    ("bytes", _bytes, 5),
    ("spelling", _spelling, 5),
    ("options", _terms, 6),
    ("the trust file", _trust, 4),
    ("another policy change", random_policy_change, 8),
    ("other waivers", random_waivers, 4),
    ("other keys on other pages", random_pages, 6),
    ("a signature of an authenticator", _deep(_authenticator, links=True), 4),
)
CHANGES = [(name, change) for name, change, _ in KINDS]
