# SPDX-License-Identifier: Apache-2.0
"""Changes every field of a root and a policy, and checks that the text on screen changes or a check fails."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.policy import Policy, ReleaseKey, Root
from quorumseal.messages.formatting import expiry_text
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.proposal_checks import check_change, check_first_policy
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.proposals import Proposal
from tests.harness.documents import START, names
from tests.harness.keys import key
from tests.policy.harness import (
    apply_edit,
    context_of,
    draft_edit,
    first_proposal,
    org_from_file,
    with_policy,
)

pytestmark = [pytest.mark.slow, pytest.mark.exploration]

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


def test_initial_signers_see_every_first_policy_field_except_the_log_key_and_origin() -> None:
    def screen(proposal: Proposal) -> object:
        roots = [
            check_first_policy(proposal, "acme", name, (key(name), key(f"{name}/witness")), at=START)
            for name in ("alice", "ci")
        ]
        return describe_policy(roots[0], proposal.policy), expiry_text(proposal.policy.expires)

    honest, unseen, seen = screen(first_proposal()), set[str](), set[str]()
    for path, proposal in mutated(first_proposal()):
        with suppress(QuorumsealError):
            (unseen if screen(proposal) == honest else seen).add(path)
    assert unseen == {"policy.log.key.public", "policy.log.origin"}, "these are the coordinator's own"
    assert {"policy.notes.drill", "policy.rules.quorum.threshold", "root.quorum.threshold"} <= seen


def test_every_changed_policy_field_is_either_displayed_or_refused() -> None:
    org = org_from_file()
    org.change(release_keys=(ReleaseKey(key=key("release"), products=names("gadget")),))
    apply_edit(org, revoke=names("dan"))
    state, honest = org.state, draft_edit(org, renew_root=True)
    assert honest.root is not None

    def screen(proposal: Proposal) -> list[str]:
        """Compare the sentences and not the facts, so that a fact that a template omits is also caught."""
        changes = compare_policies(state.root, state.policy, proposal.root or state.root, proposal.policy)
        return [change_text(change) for change in changes]

    said, unsaid, taken = screen(honest), set[str](), set[str]()
    for path, proposal in mutated(honest):
        if screen(proposal) == said:
            unsaid.add(path)
            with suppress(QuorumsealError):
                check_change(proposal, context_of(org), at=org.now)
                taken.add(path)
    assert taken == set()
    # Auditors see the differences without the checks. These fields link to the past, which witnesses verify.
    assert unsaid - taken == {"policy.history", "policy.root", "policy.seen", "root.previous"}
