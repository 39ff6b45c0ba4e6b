# SPDX-License-Identifier: Apache-2.0
"""Puts vulnerabilities back into the product, one at a time, to show that the recovery test finds them.

Each function replaces the smallest possible part of the product with its behavior in an earlier version, or
with a design that was rejected. The replacement applies to the coordinator and to all agents. If the replaced
name no longer exists, ``setattr`` fails, so a refactoring cannot silently disable a revert.
"""

from collections.abc import Callable, Set
from datetime import datetime
from itertools import takewhile
from typing import Any, Final

import pytest

from coordinator.api import callers
from coordinator.log import recovery, rollback_detector
from quorumseal.errors import require
from quorumseal.frozen import replace
from quorumseal.kernel.status_file import VerifiedStatus
from quorumseal.policy import policy_edits
from quorumseal.policy.key_and_release_history import CommitTimes
from quorumseal.release_key import policy_receipts
from quorumseal.replay import appending, index_keys, vetoes
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.key_blocks import listed_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.stops import StopTracker
from quorumseal.rules import break_glass, delivery
from quorumseal.rules.proposals import Proposal
from quorumseal.rules.state_machine import CoordinatorStateMachine
from signer_agent.decisions import reject_command
from signer_agent.home.home import AgentHome
from signer_agent.organization import join_recovery, proposals, show_command, sign_command
from signer_agent.releases import bundle_download
from signer_agent.review import log_findings

Revert = Callable[[pytest.MonkeyPatch], None]


def issue_the_founding_trust_file(patch: pytest.MonkeyPatch) -> None:
    """``policy show --trust`` prints the trust file of the agent's home, which pins the first root."""
    fixed_run = show_command.run

    def run(arguments: show_command.Options) -> int:
        if not arguments.trust:
            return fixed_run(arguments)
        print(AgentHome.find(arguments.home).trust_file.read_text())  # noqa: T201
        return 0

    patch.setattr(show_command, "run", run)


def lock_out_blocked_root_members(patch: pytest.MonkeyPatch) -> None:
    """The coordinator refuses every call from a blocked agent, even those needed to sign a policy."""
    patch.setattr(callers, "_OPEN_TO_BLOCKED_ROOT_MEMBERS", ())


def spare_retired_keys(patch: pytest.MonkeyPatch) -> None:
    """A recovery revokes only the victim's current keys."""
    patch.setattr(policy_edits, "_earlier_keys", lambda *_: set())


def trust_dates_in_the_log(patch: pytest.MonkeyPatch) -> None:
    """A commit precedes a theft if its own dates, and those of all earlier commits, say so."""

    def commits_before(self: CommitTimes, instant: datetime, _distrusted: Set[str]) -> set[str]:
        def is_earlier(commit: StoredEntry) -> bool:
            ceremony = load_ceremony(self._history, commit.entry.ceremony or "").ceremony
            statements = (ceremony.request, *(signed.decision for signed in ceremony.decisions))
            return max(commit.entry.at, *(statement.signed_at for statement in statements)) < instant

        return {
            commit.entry.digest for commit in takewhile(is_earlier, self._history.find(index_keys.COMMITS))
        }

    patch.setattr(CommitTimes, "commits_before", commits_before)


def let_signed_policies_wait(patch: pytest.MonkeyPatch) -> None:
    """A policy that removes no key waits for open requests, and ``policy sign`` succeeds nevertheless."""
    fixed_adopt = CoordinatorStateMachine.adopt_policy

    def adopt(self: CoordinatorStateMachine, proposal: Proposal) -> None:
        old = self.state
        policy = proposal.policy
        if old is not None and old.open_ceremonies and policy.log.origin == old.policy.log.origin:
            kept_keys = listed_keys(policy, proposal.root or old.root)
            require(not listed_keys(old.policy, old.root) <= kept_keys, "proposal.waiting")
        fixed_adopt(self, proposal)

    patch.setattr(CoordinatorStateMachine, "adopt_policy", adopt)
    patch.setattr(proposals, "_check_removed_by", lambda *_: None)


def end_blocks_with_every_policy(patch: pytest.MonkeyPatch) -> None:
    """Any new policy ends all blocks. This design was rejected, and no version had it."""
    fixed_adopted = appending._stage_policy

    def adopted(*arguments: Any, **options: Any) -> appending.StagedEntry:
        staged = fixed_adopted(*arguments, **options)
        return replace(staged, state=replace(staged.state, blocked=frozenset()))

    patch.setattr(appending, "_stage_policy", adopted)


def forget_absent_witnesses(patch: pytest.MonkeyPatch) -> None:
    """A restored database does not wait for witnesses, as it did not once a member's copy was imported."""
    patch.setattr(rollback_detector, "has_moved", lambda *_: False)


def sign_any_proposal_with_yes(patch: pytest.MonkeyPatch) -> None:
    """``policy sign --yes`` signs whichever proposal is waiting."""
    patch.setattr(sign_command, "check_may_sign_unnamed", lambda *_: None)


def confirm_every_logged_stop(patch: pytest.MonkeyPatch) -> None:
    """Without rule 1 of ADR 60, a stop counts as confirmed although witnesses or publishers lack it."""
    patch.setattr(StopTracker, "find_shortfalls", lambda *_, **__: [])


def confirm_policies_without_receipts(patch: pytest.MonkeyPatch) -> None:
    """Without the rest of rule 1, a policy counts as confirmed although a signing host lacks it."""
    patch.setattr(policy_receipts, "find_unconfirmed_keys", lambda *_: [])


def restore_the_longest_history(patch: pytest.MonkeyPatch) -> None:
    """Without rule 3, ``restore`` chooses between conflicting sources by itself."""
    patch.setattr(recovery, "_choose", lambda branches: branches[0])


def follow_recoveries_without_asking(patch: pytest.MonkeyPatch) -> None:
    """Without the rest of rule 3, ``join`` discards a part of the agent's log without its owner's consent."""
    patch.setattr(join_recovery, "_confirm", lambda *_, **__: None)


def deliver_to_later_targets(patch: pytest.MonkeyPatch) -> None:
    """Without rule 4, a go-ahead sends a release to every target of the active policy."""
    patch.setattr(delivery, "is_approved_for", lambda *_: True)


def veto_only_open_requests(patch: pytest.MonkeyPatch) -> None:
    """Without rule 1 of the veto, ``reject`` signs a rejection, which must answer an open request."""
    patch.setattr(reject_command, "has_veto", lambda *_: False)


def accept_requests_that_omit_vetoes(patch: pytest.MonkeyPatch) -> None:
    """Without rule 2 of the veto, a request is approved and committed whichever vetoes it lists."""
    patch.setattr(vetoes, "lists_vetoes", lambda *_: True)


def hide_vetoes_from_approvers(patch: pytest.MonkeyPatch) -> None:
    """Without rule 3 of the veto, a request that lists a veto has no warning."""
    patch.setattr(log_findings, "_find_vetoes", lambda *_: ())


def skip_the_veto_window(patch: pytest.MonkeyPatch) -> None:
    """An emergency takes effect as soon as it has its quorum. No version had this design."""
    patch.setattr(break_glass, "who_could_veto", lambda *_: ())


def deliver_called_off_emergencies(patch: pytest.MonkeyPatch) -> None:
    """The publisher delivers a committed emergency, whatever has happened to its regular request."""
    patch.setattr(delivery, "is_delivery_called_off", lambda *_: False)


def accept_status_files_of_earlier_policies(patch: pytest.MonkeyPatch) -> None:
    """An agent compares a status file's revocations with its log only if the file has the active policy."""
    fixed_check = bundle_download.check_status

    def check(status: VerifiedStatus, known: LogState, since: LogState, history: LogHistory) -> None:
        if status.policy.digest == known.policy.digest:
            fixed_check(status, known, since, history)

    patch.setattr(bundle_download, "check_status", check)
    patch.setattr(bundle_download, "_check_policy_witnessed", lambda _: None)


REVERTS: Final[dict[str, Revert]] = {
    revert.__name__: revert
    for revert in (
        issue_the_founding_trust_file,
        lock_out_blocked_root_members,
        spare_retired_keys,
        trust_dates_in_the_log,
        let_signed_policies_wait,
        end_blocks_with_every_policy,
        forget_absent_witnesses,
        sign_any_proposal_with_yes,
        confirm_every_logged_stop,
        confirm_policies_without_receipts,
        restore_the_longest_history,
        follow_recoveries_without_asking,
        deliver_to_later_targets,
        veto_only_open_requests,
        accept_requests_that_omit_vetoes,
        hide_vetoes_from_approvers,
        skip_the_veto_window,
        deliver_called_off_emergencies,
        accept_status_files_of_earlier_policies,
    )
}
