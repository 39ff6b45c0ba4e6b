# SPDX-License-Identifier: Apache-2.0
"""Prepares the page that shows the organization's signers and rules."""

from collections.abc import Iterator

from quorumseal.frozen import Frozen
from quorumseal.messages.formatting import all_of, key_text, rule_text
from quorumseal.messages.policy_summary import Line, describe_settings
from quorumseal.policy.root_roles import protected_roles
from quorumseal.replay.log_state import LogState
from quorumseal.replay.stops import witness_owner
from quorumseal.statements.policy_settings import EVERYONE


class Member(Frozen):
    """A row in the table of signers, for either a person or a machine signer."""

    name: str
    roles: tuple[str, ...]
    duties: tuple[str, ...]
    """Labels for what the signer is apart from their roles, such as ``witness``."""
    listed_keys: tuple[tuple[str, bool], ...]
    """A description of each key, and whether that key is blocked."""


class OrganizationView:
    """The active policy, arranged for the people template."""

    def __init__(self, state: LogState) -> None:
        self._state = state
        self.expires = state.policy.expires

    def members(self) -> Iterator[Member]:
        """Yield a row for each signer in the policy."""
        policy = self._state.policy
        names_by_duty = {
            "machine signer": {signer.name for signer in policy.signers if signer.machine},
            "administrator": {signer.name for signer in self._state.root.signers},
            "witness": {witness_owner(witness.name) for witness in policy.log.witnesses},
        }
        for role, names in protected_roles(self._state.root).items():
            names_by_duty[f"signs policy changes for {role}"] = set(names)

        for signer in policy.signers:
            yield Member(
                name=signer.name,
                roles=tuple(sorted(signer.roles - {EVERYONE})),
                duties=tuple(duty for duty, names in names_by_duty.items() if signer.name in names),
                listed_keys=tuple((key_text(key), key.id in self._state.blocked) for key in signer.keys),
            )

    def rules(self) -> Iterator[tuple[str, list[Line]]]:
        """Yield the names of each group of products, together with descriptions of that group's rules."""
        rules = self._state.policy.rules
        for products in dict.fromkeys(rule.products for rule in rules):
            matching = (rule for rule in rules if rule.products == products)
            yield all_of(products), [(str(rule.action), rule_text(rule)) for rule in matching]

    def settings(self) -> list[Line]:
        """Return descriptions of the policy settings that apply to all products."""
        return list(describe_settings(self._state.root, self._state.policy))
