# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit notices if the coordinator builds an entry wrongly.

``test_every_rule.py`` covers what the coordinator must refuse. These tests take one entry of each kind from
an honest log, and remove, alter, or add one part at a time. What goes unnoticed must be listed as harmless.
"""

from collections.abc import Callable, Iterator
from typing import Any, Final

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from tests.auditor.broken_rules.logs import audit
from tests.harness.in_memory_org import ROOT, InMemoryOrg, witnessed_log
from tests.harness.keys import secret
from tests.kernel.results import FOREIGN

pytestmark = pytest.mark.slow

EXTRA_SIGNATURE: Final = {"keyid": "sha256:" + "f" * 64, "sig": encode_base64(bytes(64))}
"""This key ID sorts last, so an envelope that ends with this signature is well formed."""
UNUSED_LINKS: Final = {"add ceremony", "add previous"}
"""These are digests, which no verifier reads in an entry that belongs to no ceremony."""


def alter(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield copies of a JSON value that each differ in one part, with a description of the difference."""
    if isinstance(value, dict):
        yield f"add {path}extra", {**value, "extra": 1}
        for name, child in value.items():
            yield f"remove {path}{name}", {other: value[other] for other in value if other != name}
            for what, altered in alter(child, f"{path}{name}."):
                yield what, {**value, name: altered}
    elif isinstance(value, list):
        if path.endswith("signatures."):
            yield f"add {path}extra", [*value, EXTRA_SIGNATURE]
        for index, child in enumerate(value):
            yield f"remove {path}{index}", value[:index] + value[index + 1 :]
            for what, altered in alter(child, f"{path}{index}."):
                yield what, [*value[:index], altered, *value[index + 1 :]]
    elif isinstance(value, str):
        middle = len(value) // 2
        other = "1" if value[middle] == "0" else "0"
        yield f"alter {path.rstrip('.')}", value[:middle] + other + value[middle + 1 :]


def alter_entry(entry: Entry) -> Iterator[tuple[str, bytes]]:
    fields = entry.to_json()
    for what, altered in alter(fields):
        if what != "alter at":  # The coordinator chooses the dates. See ``test_backdated_entries.py``.
            yield what, canonical_json(altered)

    optional: dict[str, Any] = {"ceremony": FOREIGN, "previous": FOREIGN, "body": {"extra": 1}}
    for name, value in optional.items():
        if name not in fields:
            yield f"add {name}", canonical_json({**fields, name: value})


def find_violations(org: InMemoryOrg, entries: tuple[bytes, ...]) -> list[str]:
    """Audit the organization with these entries in its current log, under a valid checkpoint."""
    tree, _ = Frontier().extend(map(leaf_hash, entries))
    checkpoint = Checkpoint(org.state.policy.log.origin, tree.size, tree.root())
    page = replace(org.page(), entries=entries, checkpoint=sign_checkpoint(checkpoint, secret(org.log_key)))
    try:
        found = audit([*org.ended_logs, page], at=org.now)
    except QuorumsealError as error:
        return [error.code]
    return [violation.code for violation in found.violations]


def renew(org: InMemoryOrg) -> None:
    org.change(root=ROOT)
    org.change()


def replace_root(org: InMemoryOrg) -> None:
    org.change(root=ROOT)
    org.change(root=ROOT)


def start_new_log(org: InMemoryOrg) -> None:
    org.release()
    org.release(action="revoke")
    org.change(root=ROOT)
    org.change(log=witnessed_log(origin="acme/2"))


def cancel(org: InMemoryOrg) -> None:
    org.cancel(org.submit_request(), "rita")


KINDS: Final[dict[str, tuple[Callable[[InMemoryOrg], object], EntryType, set[str]]]] = {
    "first policy": (lambda _: None, EntryType.POLICY, UNUSED_LINKS),
    "renewal": (renew, EntryType.POLICY, UNUSED_LINKS),
    "new root": (replace_root, EntryType.POLICY, UNUSED_LINKS),
    "new log": (start_new_log, EntryType.POLICY, UNUSED_LINKS),
    "request": (InMemoryOrg.submit_request, EntryType.STATEMENT, set()),
    "approval": (InMemoryOrg.release, EntryType.STATEMENT, set()),
    "commit": (InMemoryOrg.release, EntryType.COMMIT, set()),
    "abort": (cancel, EntryType.ABORT, set()),
    "status": (InMemoryOrg.release, EntryType.STATUS, UNUSED_LINKS),
    "cosignature": (InMemoryOrg.release, EntryType.NOTE, set()),
    "veto": (InMemoryOrg.veto, EntryType.NOTE, set()),
    "key block": (lambda org: org.block("dan", "dan"), EntryType.NOTE, set()),
}
"""For each kind of entry: a story, the type of its last such entry, and the harmless alterations."""


@pytest.mark.parametrize("kind", KINDS)
def test_the_audit_notices_every_alteration_of_an_entry_that_is_not_harmless(kind: str) -> None:
    story, entry_type, harmless = KINDS[kind]
    org = InMemoryOrg()
    story(org)
    of_type = [stored for stored in org.store.entries if stored.entry.type is entry_type]
    last = of_type[-1]
    earlier = org.page().entries[: last.position - org.state.first]
    # The log ends at this entry, so the audit may report that the entries after it are missing.
    unaltered = find_violations(org, (*earlier, last.data))
    assert set(unaltered) <= {"status", "withheld"}

    unnoticed = set()
    for what, data in alter_entry(last.entry):
        if find_violations(org, (*earlier, data)) in (unaltered, []):
            unnoticed.add(what)

    assert unnoticed == harmless


def test_a_first_policy_without_a_status_entry_is_a_violation() -> None:
    org = InMemoryOrg()
    assert find_violations(org, org.page().entries[:1]) == ["status"]
