# SPDX-License-Identifier: Apache-2.0
"""The first ``policy.toml`` of a team, and the proposals that a coordinator drafts."""

from collections.abc import Mapping, Sequence, Set
from datetime import datetime

from quorumseal.governance.commented_file import write_plan
from quorumseal.governance.defaults import suggest_plan
from quorumseal.governance.drafts import Keyring, Past, draft, keyring_of
from quorumseal.governance.mistakes import mistake
from quorumseal.governance.plan import Plan, plan_of
from quorumseal.governance.policy_file import read_plan
from quorumseal.governance.workability import check_plan
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import MAX_SIGNATURES
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.rules.history import History
from quorumseal.rules.proposals import Enrolment, Proposal
from quorumseal.rules.state import LogState, outcomes_of
from quorumseal.value import replace


def suggest_policy_file(
    organisation: str, products: Sequence[str], roles_of: Mapping[str, Set[str]], *, drill: bool = False
) -> str:
    """Return a ``policy.toml`` with the defaults for these people."""
    for name in (organisation, *products, *roles_of, *(role for each in roles_of.values() for role in each)):
        check_name(name)
    return write_plan(suggest_plan(organisation, products, roles_of, drill=drill))


def read_founders(policy_file: str) -> tuple[str, tuple[str, ...]]:
    """Return the organisation and whom to invite; refuse a file with which nobody could work."""
    plan = _read_first_plan(policy_file)
    return plan.organisation, tuple(name for name in plan.roles_of if name not in plan.without_keys)


def draft_founding(
    policy_file: str, enrolments: Sequence[Enrolment], *, origin: str, log_key: Key, at: datetime
) -> Proposal:
    """Draft the first root and policy.  Of two enrolments under one name, the later one counts."""
    keyring = Keyring(
        signing={each.name: (each.key,) for each in enrolments if each.key is not None},
        agents={each.name: each.agent_key for each in enrolments if each.key is not None},
        origin=origin,
        log_key=log_key,
    )
    return draft(_read_first_plan(policy_file), keyring, Past(), at=at)


def draft_log_change(
    state: LogState, history: History, *, origin: str, log_key: Key, at: datetime
) -> Proposal:
    """Draft the present policy with another key for the log; with another origin, it starts a new log."""
    policy = state.policy
    past = Past(
        root=state.root,
        history=policy.lineage,
        seen=state.ledger.head,
        inherited=() if origin == policy.log.origin else outcomes_of(state, history),
    )
    keyring = replace(keyring_of(policy), origin=origin, log_key=log_key)
    return draft(plan_of(state.root, policy), keyring, past, at=at)


def _read_first_plan(policy_file: str) -> Plan:
    plan = read_plan(policy_file)
    check_plan(plan, is_founding=True)
    if len(plan.root) > MAX_SIGNATURES:
        raise mistake(f"All members of the first root sign it, so it has room for {MAX_SIGNATURES}")
    return plan
