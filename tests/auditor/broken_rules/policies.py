# SPDX-License-Identifier: Apache-2.0
"""The rows for the rules that refuse a policy."""

from collections.abc import Callable
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, Outcome, heads_of
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.policy_settings import AgentKey
from tests.auditor.broken_rules.logs import build_entry
from tests.auditor.broken_rules.requests import UNKNOWN
from tests.auditor.broken_rules.rows import Incomplete, Repeats, Unreplayable, Violation
from tests.harness.damaged_roots import remove_signatures, with_roots
from tests.harness.documents import START, need, revoked_keys, signer
from tests.harness.in_memory_org import (
    POLICY,
    ROOT,
    SETTINGS,
    InMemoryOrg,
    first_proposal,
    proposal_of,
    witnessed_log,
)
from tests.harness.keys import key, key_ids
from tests.kernel.results import FOREIGN

Story = Callable[[InMemoryOrg], Proposal]

_NEW_LOG: Final = witnessed_log(origin="log.acme.example/2")


def _proposal(**changes: Any) -> Story:
    return lambda org: org.propose(**changes)


def _settings(**changes: Any) -> dict[str, Any]:
    return replace(SETTINGS, **changes).to_json()


def _with_agent(label: str) -> dict[str, Any]:
    return _settings(agents=(*SETTINGS.agents, AgentKey(name="erin", key=key(label))))


def _first_entry(proposal: Proposal) -> Callable[[InMemoryOrg], Entry]:
    return lambda org: build_entry(org, proposal, is_first=True)


def _root_with_other_predecessor(org: InMemoryOrg) -> Proposal:
    return proposal_of(org.propose().policy, replace(ROOT, previous=FOREIGN), "alice bob", org.state)


def _renewal_with_damaged_root(org: InMemoryOrg) -> Entry:
    org.change(root=ROOT)
    return with_roots(org, org.propose(), remove_signatures)


def _after_unreadable_policy(org: InMemoryOrg) -> Proposal:
    org.change_by_newer_version()
    return org.propose(notes=SETTINGS.to_json())


def _seal_in_same_log(org: InMemoryOrg) -> Proposal:
    policy = replace(org.propose().policy, notes=_settings(seal=org.state.seal))
    return proposal_of(policy, None, "alice bob", org.state)


def _new_log_with_old_seal(org: InMemoryOrg) -> Proposal:
    proposal = org.propose(log=_NEW_LOG)
    org.veto()
    return proposal


def _new_log_without_blocks(org: InMemoryOrg) -> Proposal:
    org.block("dan", "alice bob")
    return org.propose(log=_NEW_LOG)


def _new_log_with_used_origin(org: InMemoryOrg) -> Proposal:
    org.change(log=_NEW_LOG)
    return org.propose(log=POLICY.log)


def _new_log_without_release(org: InMemoryOrg) -> Proposal:
    org.release()
    return replace(org.propose(log=_NEW_LOG, seen=heads_of(())[-1]), inherited=())


def _new_log_with_invented_release(org: InMemoryOrg) -> Proposal:
    inherited = (Outcome(commit=FOREIGN),)
    return replace(org.propose(log=_NEW_LOG, seen=heads_of(inherited)[-1]), inherited=inherited)


def _rotation_that_the_blocked_key_completes(org: InMemoryOrg) -> Proposal:
    signers = tuple(signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers)
    proposal = org.propose("alice carol", signers=signers)
    org.block("carol", "dan rita")
    return proposal


ROWS: Final = (
    # Signatures and expiry.
    Violation(
        "build_signed_policy: proposal.unsigned", lambda _: first_proposal(by="alice bob"), is_first=True
    ),
    Violation("build_signed_policy: proposal.unsigned", _rotation_that_the_blocked_key_completes),
    Unreplayable("build_signed_policy: proposal.unsigned", _proposal(by="alice"), error="root.quorum"),
    Repeats("envelope: root.quorum", same_as="check_valid_successor: proposal.invalid root"),
    Violation("check_adoptable: proposal.stale expired", _proposal(expires=START)),
    # The root.
    Unreplayable("_check_roots_kept: root.chain", _renewal_with_damaged_root, error="root.chain"),
    Unreplayable(
        "_root_of: proposal.invalid root",
        lambda _: replace(first_proposal(), root_payload=None),
        is_first=True,
        error="format.malformed",
    ),
    Unreplayable(
        "check_valid_successor: proposal.stale #1", _root_with_other_predecessor, error="root.chain"
    ),
    Unreplayable(
        "check_valid_successor: proposal.stale #2",
        lambda org: replace(org.propose(root=ROOT), root_payload=None),
        error="root.chain",
    ),
    Violation(
        "check_valid_successor: proposal.invalid organization",
        _proposal(root=replace(ROOT, organization="evil")),
    ),
    Unreplayable(
        "check_valid_successor: policy.invalid",
        _proposal(
            root=replace(ROOT, signers=(*ROOT.signers, signer("old", "root"))),
            revoked_keys=revoked_keys("old"),
        ),
        error="policy.invalid",
    ),
    Unreplayable(
        "check_valid_successor: proposal.invalid root",
        _proposal(by="alice bob carol", root=replace(ROOT, quorum=(need("root", 4),))),
        error="root.quorum",
    ),
    # Unreadable settings.
    Incomplete("check_valid_successor: unreadable", _after_unreadable_policy),
    Incomplete("check_valid_successor: proposal.unreadable", _proposal(notes=SETTINGS.to_json() | UNKNOWN)),
    Incomplete("check_valid_successor: proposal.unreadable", _proposal(root=replace(ROOT, notes=UNKNOWN))),
    # Limits.
    Violation(
        "check_valid_successor: proposal.too_large",
        _proposal(),
        limits={"rules.proposals.MAX_POLICY_BYTES": 1},
    ),
    Violation(
        "check_size: proposal.invalid administrators",
        _proposal(root=replace(ROOT, signers=(*ROOT.signers, signer("dan", "root")))),
        limits={"rules.proposals.MAX_ROOT_MEMBERS": 3},
    ),
    Violation("check_size: proposal.invalid approvals", _proposal(), limits={"rules.proposals.MAX_SEATS": 1}),
    Violation(
        "_check_status_size: status.full proposal",
        _proposal(root=ROOT),
        limits={"statements.size_limits.MAX_STATUS_BYTES_FOR_POLICY": 1},
    ),
    # Keys.
    Violation("_check_key_uses: proposal.invalid agents #1", _proposal(notes=_with_agent("alice"))),
    Violation(
        "_check_key_uses: proposal.invalid agents #2",
        _proposal(notes=_with_agent("old"), revoked_keys=revoked_keys("old")),
    ),
    Unreplayable(
        "_check_log_keys: proposal.invalid witnesses #1",
        _proposal(log=witnessed_log(by="log/p256")),
        error="log.proof",
    ),
    Violation("_check_log_keys: proposal.invalid witnesses #2", _proposal(log=witnessed_log(threshold=4))),
    # Blocks and seals.
    Violation(
        "_check_blocks_and_seal: proposal.stale unblocks", _proposal(notes=_settings(unblocks=key_ids("dan")))
    ),
    Violation(
        "_check_blocks_and_seal: proposal.incomplete blocks #1",
        _proposal(notes=_settings(blocks=key_ids("dan"))),
    ),
    Violation(
        "_check_blocks_and_seal: proposal.incomplete blocks #2",
        _proposal(log=_NEW_LOG, notes=_settings(blocks=key_ids("stranger"))),
    ),
    Unreplayable(
        "_stage_policy: log.blocks",
        _new_log_without_blocks,
        earlier_answer="proposal.incomplete blocks",
        error="log.blocks",
    ),
    Violation("_check_blocks_and_seal: proposal.stale seal #1", _seal_in_same_log),
    Violation(
        "_check_blocks_and_seal: proposal.stale seal #2",
        _proposal(notes=_settings(discarded=frozenset({"widget@1.0"}))),
    ),
    Unreplayable("_check_blocks_and_seal: proposal.stale seal #3", _new_log_with_old_seal, error="log.seal"),
    Unreplayable(
        "_check_new_log: log.seal #1",
        _new_log_with_old_seal,
        earlier_answer="proposal.stale seal",
        error="log.seal",
    ),
    # Earlier policies and outcomes.
    Unreplayable("_check_history: proposal.stale", _proposal(history=()), error="log.policy"),
    Unreplayable("_check_history: proposal.stale releases #1", _proposal(seen=FOREIGN), error="log.outcomes"),
    Unreplayable(
        "_check_history: proposal.stale releases #2",
        _proposal(revoked_keys=revoked_keys("old", FOREIGN)),
        error="log.outcomes",
    ),
    Unreplayable("_check_history: log.origin", _new_log_with_used_origin, error="log.origin"),
    Unreplayable(
        "_check_new_log: log.origin",
        _new_log_with_used_origin,
        earlier_answer="log.origin",
        error="log.origin",
    ),
    Unreplayable(
        "_check_history: proposal.incomplete releases #1",
        _proposal(log=_NEW_LOG, seen=FOREIGN),
        error="log.outcomes",
    ),
    Unreplayable(
        "_check_history: proposal.incomplete releases #2", _new_log_without_release, error="log.outcomes"
    ),
    Unreplayable(
        "_check_history: proposal.incomplete releases #3", _new_log_with_invented_release, error="log.seal"
    ),
    Unreplayable(
        "_check_new_log: log.seal #2",
        _new_log_with_invented_release,
        earlier_answer="proposal.incomplete releases",
        error="log.seal",
    ),
    # The first entry.
    Unreplayable(
        "start_log: log.policy", lambda org: org.store.entries[1].entry, is_first=True, error="log.policy"
    ),
    Unreplayable(
        "start_log: root.chain",
        _first_entry(first_proposal(replace(ROOT, previous=FOREIGN))),
        is_first=True,
        error="root.chain",
    ),
    Unreplayable(
        "start_log: log.missing",
        _first_entry(first_proposal(history=(FOREIGN,))),
        is_first=True,
        error="log.missing",
    ),
)
