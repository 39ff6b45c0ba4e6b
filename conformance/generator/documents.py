# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for the fields and types of documents (section 2) and for value encodings (section 5)."""

from typing import Final

from conformance.generator.edits import Edit, alter, drop, put
from conformance.generator.organization import ELSEWHERE, SMALLEST, rewritten
from conformance.generator.scene import (
    ACCEPTED,
    BUNDLE,
    PREPARED,
    SMALL,
    SMALL_RELEASE,
    STATUS,
    TICK,
    TRUST,
    Scene,
    Table,
    under,
)
from quorumseal.frozen import format_timestamp
from tests.harness.documents import DAY, START, names, subject
from tests.harness.keys import key

MAX_SECONDS: Final = 31_622_400
LISTED: Final = SMALL_RELEASE.status()


def _root(field: str, value: object) -> Scene:
    return under(rewritten(root=put(f"predicate.{field}", value), of=SMALLEST)).release("alice")


def _policy(field: str, value: object) -> Scene:
    return under(rewritten(policy=put(f"predicate.{field}", value), of=SMALLEST)).release("alice")


def _request(edit: Edit) -> Scene:
    return SMALL.release("alice", edit=edit)


def _approval(field: str, value: object) -> Scene:
    return SMALL.ask().approve("alice", edit=put(f"predicate.{field}", value)).commit()


def _bundle(edit: Edit) -> Scene:
    return SMALL_RELEASE.edit(BUNDLE, edit)


def _name(name: str) -> Scene:
    return _root("organisation", name)


def _version(version: str) -> Scene:
    return SMALL.release("alice", version=version)


def _instant(instant: str) -> Scene:
    return _approval("signed_at", instant)


def _artifact(name: str) -> Scene:
    return SMALL.release("alice", artifacts=(subject(), subject(name, b"")))


def _origin(origin: str) -> Scene:
    witnesses = [witness.to_json() for witness in SMALLEST.policy.log.witnesses]
    return _policy("log.witnesses", [*witnesses, {"name": origin, "key": key("bob").to_json()}])


def _address(address: str) -> Scene:
    return SMALL_RELEASE.trusting(status_url=address).option("--offline")


def _keys(count: int) -> list[object]:
    return [key(label).to_json() for label in ("alice", *(f"alice/{number}" for number in range(1, count)))]


def _spare_rule(roles: int = 1, threshold: int = 1) -> Scene:
    (release,) = (rule.to_json() for rule in SMALLEST.policy.rules)
    quorum = [{"role": f"role{number}", "threshold": threshold, "checks": []} for number in range(roles)]
    return _policy("rules", [release, {**release, "action": "revoke", "quorum": quorum}])


CASES: Final[Table] = {
    ("documents", ACCEPTED): {
        "A root has notes": _root("notes", {"anything": [None, 1]}),
        "A policy's notes bind no verifier": _policy("notes", {"max_open_requests": 0}),
        "A request's deadline binds no verifier": _request(
            put("predicate.notes", {"deadline": format_timestamp(START - DAY)})
        ),
        "A commit's body is not read": SMALL.ask().approve("alice").commit(body={"anything": True}),
        "A signer has 8 keys": _policy("signers.0.keys", _keys(8)),
        "A quorum has 10 needs of 64 seats": _spare_rule(10, 64),
        "A request is open for 90 days": SMALL.release("alice", expires=START + 90 * DAY),
        "The consumer allows the greatest age": SMALL_RELEASE.trusting(max_signed_age_seconds=MAX_SECONDS),
        "The trust file has its own name for the organisation": SMALL_RELEASE.trusting(organisation="vendor"),
    },
    ("documents", "format.unknown"): {
        "The bundle is of another version": _bundle(put("_type", "https://quorumseal.dev/bundle/v2")),
        "The bundle has no type": _bundle(drop("_type")),
        "The bundle is a list": _bundle(lambda data: b"[%b]" % data),
        "The bundle is a status file": SMALL_RELEASE.having({BUNDLE: LISTED.files[STATUS]}),
        "The status file is a bundle": SMALL_RELEASE.having_status(SMALL_RELEASE.files[BUNDLE]),
        "The trust file is of another version": SMALL_RELEASE.trusting(
            _type="https://quorumseal.dev/trust/v2"
        ),
        "A statement is of another in-toto version": _request(
            put("_type", "https://in-toto.io/Statement/v0.1")
        ),
        "A request is of another version": _request(
            put("predicateType", "https://quorumseal.dev/request/v2")
        ),
        "The root stands in the place of the policy": _bundle(
            put("policy", SMALLEST.signed.roots[0].to_json())
        ),
    },
    ("documents", "format.malformed"): {
        "The bundle has an unknown field": _bundle(put("more", 1)),
        "The bundle's notes are null": _bundle(put("notes", None)),
        "The bundle's notes are a text": _bundle(put("notes", "text")),
        "The bundle has no root": _bundle(put("roots", [])),
        "The bundle has one entry": _bundle(alter("entries", lambda entries: entries[:1])),
        "The bundle has no proof": _bundle(put("proofs", [])),
        "The bundle has 33 proofs": _bundle(alter("proofs", lambda one: one * 33)),
        "A proof's index is negative": _bundle(put("proofs.0.index", -1)),
        "A proof has 65 hashes": _bundle(put("proofs.0.inclusion", ["0" * 64] * 65)),
        "An entry has an unknown field": _bundle(put("entries.-1.more", 1)),
        "An entry has an unknown type": _bundle(put("entries.-1.type", "conclusion")),
        "A statement's entry has no body": SMALL.ask().approve("alice").write("statement").commit(),
        "An in-toto statement has an unknown field": _request(put("more", 1)),
        "A root has an unknown field": _root("expires", format_timestamp(START + DAY)),
        "A root's previous is null": _root("previous", None),
        "A root has no quorum": _root("quorum", []),
        "A root's threshold is 0": _root("quorum.0.threshold", 0),
        "A root's threshold is true": _root("quorum.0.threshold", True),
        "A policy has a field twice in different case": _policy("Rules", []),
        "A signer's machine is a number": _policy("signers.0.machine", 0),
        "A signer has 9 keys": _policy("signers.0.keys", _keys(9)),
        "A key has an unknown field": _policy("signers.0.keys.0.id", ELSEWHERE),
        "A rule has no quorum": _spare_rule(roles=0),
        "A rule's threshold is 0": _spare_rule(threshold=0),
        "A rule's threshold is 65": _spare_rule(threshold=65),
        "A quorum has 11 needs": _spare_rule(roles=11),
        "The witnesses' threshold is 0": _policy("log.threshold", 0),
        "The witnesses' threshold is 33": _policy("log.threshold", 33),
        "A request lacks a field": _request(drop("predicate.waivers")),
        "A request has an unknown action": _request(put("predicate.action", "publish")),
        "A request expires as it is signed": SMALL.release(
            "alice", signed_at=START + TICK, expires=START + TICK
        ),
        "A request is open for more than 90 days": SMALL.release("alice", expires=START + 90 * DAY + TICK),
        "A release has no artifact": SMALL.release("alice", artifacts=()),
        "Two artifacts have one name": SMALL.release("alice", artifacts=(subject(), subject())),
        "A break-glass lifts a hold": PREPARED.release(action="break-glass", lifts=names(ELSEWHERE)).option(
            "--allow-break-glass"
        ),
        "An approval has an unknown field": _approval("waivers", []),
        "A status has an unknown field": LISTED.sign_status(put("predicate.more", 1)),
        "The status file has notes": LISTED.edit(STATUS, put("notes", {})),
        "The trust file has an unknown field": SMALL_RELEASE.trusting(status_requierd=True),
        "The trust file lacks a field": SMALL_RELEASE.edit(TRUST, drop("status_required")),
        "The consumer allows too great an age": SMALL_RELEASE.trusting(
            max_signed_age_seconds=MAX_SECONDS + 1
        ),
    },
    ("values", ACCEPTED): {
        "A name has 64 characters": _name("a._-" * 15 + "0123"),
        "A name has one character": _name("0"),
        "A version has 64 characters": _version("V._+-" * 12 + "012-"),
        "An origin has 128 characters": _origin("A._/:~-0" * 16),
        "An address has 2,048 characters": _address("https://acme.example/".ljust(2048, "~")),
        "An instant is the first of 2000": _instant("2000-01-01T00:00:00.000Z"),
        "An instant is the last of 2999": _instant("2999-12-31T23:59:59.999Z"),
        "An instant is on a leap day": _instant("2024-02-29T00:00:00.000Z"),
        "An artifact's name has 512 bytes": _artifact("é" * 256),
        "An artifact's name means something to a shell": _artifact("-rf $(id)/.../<a&b>\u00a0\u2028"),
        "Two artifacts' names differ only in composition": SMALL.release(
            "alice", artifacts=(subject(), subject("\u00e9"), subject("e\u0301"))
        ),
        "A set is in the order of bytes": _approval("checks", ["a-b", "a.b", "a10", "a9", "a_b"]),
    },
    ("values", "format.malformed"): {
        "A hash is in upper case": _bundle(alter("proofs.0.inclusion.0", str.upper)),
        "A hash is too short": _bundle(alter("proofs.0.inclusion.0", lambda text: text[2:])),
        "A digest lacks its prefix": _policy("seen", "0" * 64),
        "A name is empty": _name(""),
        "A name has 65 characters": _name("a" * 65),
        "A name has a capital": _name("Acme"),
        "A name ends in a full stop": _name("acme."),
        "A name ends in a line feed": _name("acme\n"),
        "A name has a Cyrillic letter": _name("\u0430cme"),
        "A version has 65 characters": _version("1" * 65),
        "A version begins with a hyphen": _version("-1"),
        "A version has an at sign": _version("1@2"),
        "An origin has 129 characters": _origin("a" * 129),
        "An origin has a plus": _origin("a+b"),
        "An address has a space": _address("https://acme.example/a b"),
        "An address has 2,049 characters": _address("https://acme.example/".ljust(2049, "~")),
        "An instant has no milliseconds": _instant("2027-01-04T09:00:00Z"),
        "An instant has a comma": _instant("2027-01-04T09:00:00,000Z"),
        "An instant has an offset": _instant("2027-01-04T09:00:00.000+00:00"),
        "An instant is of 1999": _instant("1999-12-31T23:59:59.999Z"),
        "An instant is of 3000": _instant("3000-01-01T00:00:00.000Z"),
        "An instant is on no real day": _instant("2100-02-29T00:00:00.000Z"),
        "An instant is at hour 24": _instant("2027-01-03T24:00:00.000Z"),
        "An instant is a leap second": _instant("2016-12-31T23:59:60.000Z"),
        "An artifact's name has 513 bytes": _artifact("é" * 256 + "a"),
        "An artifact's name is absolute": _artifact("/etc/passwd"),
        "An artifact's name ends in a slash": _artifact("docs/"),
        "An artifact's name has one dot as a part": _artifact("./a"),
        "An artifact's name has two dots as a part": _artifact("a/../b"),
        "An artifact's name has a backslash": _artifact("a\\b"),
        "An artifact's name has U+001F": _artifact("a\x1f"),
        "An artifact's name has U+007F": _artifact("a\x7f"),
        "An artifact's name has U+009F": _artifact("a\x9f"),
        "A set is out of order": _approval("checks", ["tests", "scan"]),
        "A set has a repetition": _approval("checks", ["scan", "scan"]),
    },
}
