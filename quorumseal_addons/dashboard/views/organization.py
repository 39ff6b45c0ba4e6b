# SPDX-License-Identifier: Apache-2.0
"""People and rules, and how they came to be."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.governance.policy_config import EVERYONE, witness_owner
from quorumseal.governance.policy_context import owners_in
from quorumseal.governance.policy_diff import compare_policies
from quorumseal.policy_text.changes import change_text
from quorumseal.policy_text.formatting import all_of, key_text, rule_text
from quorumseal.policy_text.summary import Line, describe_settings
from quorumseal.record.severity import Severity
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.policies import LoggedPolicy, all_policies
from quorumseal.rules.state import LogState
from quorumseal_addons.dashboard.views.audit_notes import AuditNote

MAX_CHANGES: Final = 50


class Member(Frozen):
    """A person or a machine."""

    name: str
    roles: tuple[str, ...]
    also: tuple[str, ...]
    held: tuple[tuple[str, bool], ...]
    """Each key in words, and whether it is blocked."""


class OrganizationView:
    """The policy in force."""

    def __init__(self, state: LogState, history: LogHistory) -> None:
        self._state, self.expires = state, state.policy.expires
        self.changes = list(note_policies(history))[::-1][:MAX_CHANGES]

    def members(self) -> Iterator[Member]:
        policy = self._state.policy
        posts = {
            "machine": {signer.name for signer in policy.signers if signer.machine},
            "root": {signer.name for signer in self._state.root.signers},
            "witness": {witness_owner(witness.name) for witness in policy.log.witnesses},
        }
        for signer in policy.signers:
            yield Member(
                name=signer.name,
                roles=tuple(sorted(signer.roles - {EVERYONE})),
                also=tuple(post for post, names in posts.items() if signer.name in names),
                held=tuple((key_text(key), key.id in self._state.blocked) for key in signer.keys),
            )

    def rules(self) -> Iterator[tuple[str, list[Line]]]:
        """Yield products with their rules."""
        rules = self._state.policy.rules
        for products in dict.fromkeys(rule.products for rule in rules):
            theirs = (rule for rule in rules if rule.products == products)
            yield all_of(products), [(str(rule.action), rule_text(rule)) for rule in theirs]

    def settings(self) -> list[Line]:
        return list(describe_settings(self._state.root, self._state.policy))


def note_policies(history: LogHistory) -> Iterator[AuditNote]:
    """Yield each policy, the oldest first; one that weakens anything is a warning."""
    policies, owners = all_policies(history), owners_in(history)
    first = policies[0]
    yield AuditNote(
        at=first.entry.at, mark=Severity.FACT, says=f"{_signers(first)} founded {first.root.organisation}"
    )
    for old, new in pairwise(policies):
        found = compare_policies(old.root, old.policy, new.root, new.policy, owners)
        is_new_log = old.policy.log.origin != new.policy.log.origin
        yield AuditNote(
            at=new.entry.at,
            mark=Severity.WARNING if is_new_log or any(change.weakens for change in found) else Severity.FACT,
            says=f"{_signers(new)} {'started a new log' if is_new_log else 'changed the policy'}",
            details=tuple("Needs attention: " * change.weakens + change_text(change) for change in found),
        )


def _signers(logged: LoggedPolicy) -> str:
    return all_of({listed.signer.name for listed in logged.root.signers_of(logged.signed.policy)})
