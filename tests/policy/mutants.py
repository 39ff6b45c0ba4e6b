# SPDX-License-Identifier: Apache-2.0
"""Generates the proposals that differ from a given proposal in one field of its root or its policy."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.policy import Policy, Root
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.proposals import Proposal
from tests.harness.keys import key
from tests.policy.harness import (
    with_policy,
)

_ALIKE = ("bob", "carol", "dan", "pat", "rita", "acme/bob", "acme/carol", "acme/dan", "acme/rita")
"""These signers are not mutated, because the mutants of alice and ci cover the same cases."""
_HIDDEN: JsonValue = {"x": 1}
_TEXTS = (
    *("mallory", "dan", "security", "everyone", "hold", "acme/mallory", "acme/ci", digest_of(b"other")),
    *(
        "2027-09-01T00:00:00.000Z",
        "2027-06-01",
        "10:00",
        "5d",
        "sunday",
        "Europe/Lisbon",
        key("mallory").public,
    ),
)
_NEW_ITEMS: tuple[Any, ...] = (
    *_TEXTS,
    key("mallory").to_json(),
    {"name": "mallory", "machine": True, "roles": ["security"], "keys": [key("mallory").to_json()]},
    {"name": "dan", "machine": False, "roles": ["root"], "keys": [key("dan").to_json()]},
    {"name": "acme/ci", "key": key("ci/witness").to_json()},
    {"name": "alice", "key": key("mallory").to_json()},
    {"key": key("mallory").to_json(), "products": ["widget"]},
    {"id": key("mallory").id, "good_until": digest_of(b"")},
    {"role": "managers", "threshold": 1, "checks": []},
)


def mutants(value: JsonValue, path: str = "") -> Iterator[tuple[str, JsonValue]]:
    if isinstance(value, dict):
        yield from ((f"{path}.{name}", {**value, name: _HIDDEN}) for name in ("notes", "hidden"))
        for name, item in value.items():
            yield from ((where, {**value, name: new}) for where, new in mutants(item, f"{path}.{name}"))
    elif isinstance(value, list):
        yield from ((path, [*value, new]) for new in _NEW_ITEMS)
        for index, item in enumerate(value):
            if isinstance(item, dict) and item.get("name") in _ALIKE:
                continue
            yield path, [*value[:index], *value[index + 1 :]]
            yield from (
                (where, [*value[:index], new, *value[index + 1 :]]) for where, new in mutants(item, path)
            )
    elif isinstance(value, int):
        yield from (
            (path, new) for new in ([not value] if isinstance(value, bool) else [value - 1, value + 1])
        )
    else:
        yield from ((path, new) for new in _TEXTS if new != value)


def mutated(proposal: Proposal) -> Iterator[tuple[str, Proposal]]:
    assert proposal.root is not None
    for path, value in mutants(proposal.policy.to_json(), "policy"):
        with suppress(QuorumsealError):
            if (payload := write_payload(Policy.read(FieldReader(value)))) != proposal.policy_payload:
                yield path, replace(proposal, policy_payload=payload)
    for path, value in mutants(proposal.root.to_json(), "root"):
        with suppress(QuorumsealError):
            if (payload := write_payload(Root.read(FieldReader(value)))) != proposal.root_payload:
                yield path, with_policy(replace(proposal, root_payload=payload), root=digest_of(payload))
