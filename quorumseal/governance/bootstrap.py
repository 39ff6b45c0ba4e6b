# SPDX-License-Identifier: Apache-2.0
"""The first ``policy.toml`` of a team, and the proposals that a coordinator drafts."""

from collections.abc import Mapping, Sequence, Set
from datetime import datetime, timedelta
from typing import Final

from quorumseal.frozen import replace
from quorumseal.governance.defaults import suggest_plan
from quorumseal.governance.drafts import DraftBase, Keyring, draft, usual_expiry
from quorumseal.governance.policy_config import PolicyConfig
from quorumseal.governance.policy_file_reader import read_policy_config
from quorumseal.governance.policy_file_writer import write_policy_config
from quorumseal.governance.satisfiability import check_plan
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key
from quorumseal.proofs.strict_json.values import check_log_origin, check_name
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import require_readable
from quorumseal.rules.policies import read_root
from quorumseal.rules.proposals import Enrollment, Proposal
from quorumseal.rules.state import LogState, outcomes_of

MIN_LIFE_LEFT: Final = timedelta(days=7)
"""A draft renews a policy that could end before it is signed: no expired one is adopted."""


def suggest_policy_file(
    organisation: str, products: Sequence[str], roles_of: Mapping[str, Set[str]], *, demo: bool = False
) -> str:
    """Return a ``policy.toml`` with the defaults for these people."""
    for name in (organisation, *products, *roles_of, *(role for each in roles_of.values() for role in each)):
        check_name(name)
    return write_policy_config(suggest_plan(organisation, products, roles_of, demo=demo))


def read_founders(policy_file: str, file_name: str = "policy.toml") -> tuple[str, tuple[str, ...]]:
    """Return the organization and whom to invite; refuse a file with which nobody could work."""
    config = _read_first_plan(policy_file, file_name)
    for name in config.roles_of:
        check_log_origin(f"{config.organisation}/{name}")  # that of a witness
    return config.organisation, tuple(name for name in config.roles_of if name not in config.without_keys)


def draft_founding(
    policy_file: str, enrollments: Sequence[Enrollment], *, origin: str, log_key: Key, at: datetime
) -> Proposal:
    """Draft the first root and policy.  Of two enrollments under one name, the later one counts."""
    keyring = Keyring(
        signing={
            enrollment.name: (enrollment.key,) for enrollment in enrollments if enrollment.key is not None
        },
        agents={
            enrollment.name: enrollment.agent_key
            for enrollment in enrollments
            if enrollment.key and enrollment.agent_key
        },
        origin=origin,
        log_key=log_key,
    )
    return draft(_read_first_plan(policy_file), keyring, DraftBase(), at=at)


def draft_log_change(
    state: LogState, history: LogHistory, *, origin: str, log_key: Key, at: datetime
) -> Proposal:
    """Draft the present policy with another key for the log; with another origin, it starts a new log."""
    policy = state.policy
    drafted = replace(
        policy,
        history=policy.lineage,
        seen=state.witness_state.head,
        expires=policy.expires if at + MIN_LIFE_LEFT < policy.expires else usual_expiry(at),
        log=replace(policy.log, origin=origin, key=log_key),
        notes=replace(require_readable(state.settings), at_once=None, unblocks=None).to_json(),
    )
    inherited = () if origin == policy.log.origin else outcomes_of(state, history)
    return Proposal(policy_payload=write_payload(drafted), inherited=inherited)


def rehearse_founding(config: PolicyConfig, *, at: datetime) -> tuple[Root, Policy]:
    """Return what a plan would found, with stand-ins for the keys."""
    check_plan(config, is_founding=True)
    keyring = Keyring(
        signing={name: (Key(scheme="none", public=name),) for name in config.roles_of},
        agents={name: Key(scheme="none", public=f"agent of {name}") for name in config.roles_of},
        origin=config.organisation,
        log_key=Key(scheme="none", public=""),
    )
    proposal = draft(config, keyring, DraftBase(), at=at)
    return read_root(proposal.root_payload or b""), proposal.policy


def _read_first_plan(policy_file: str, file_name: str = "policy.toml") -> PolicyConfig:
    config = read_policy_config(policy_file, file_name)
    check_plan(config, is_founding=True)
    return config
