# SPDX-License-Identifier: Apache-2.0
"""Derives the notifications about policies: proposals, changes, blocked keys, and upcoming expiry."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final

from coordinator.notifications.policy_summary import name_signers, summarize_changes
from quorumseal.channels.notification import Notification, everybody
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy
from quorumseal.messages.formatting import awaited_text, unconfirmed_texts
from quorumseal.messages.pending_blocks import list_pending_blocks, suggest_for_key_duty
from quorumseal.messages.status_size import find_size_warning
from quorumseal.policy.proposal_review import missing_signatures, sponsors_of
from quorumseal.policy.threshold_keys import find_keys_to_accept
from quorumseal.record.duties import find_key_duty
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import requester_keys
from quorumseal.replay.key_blocks import keys_of
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.rules.proposals import Proposal, awaited_signers
from quorumseal.rules.work import list_interrupted_work
from quorumseal.statements.policy_settings import has_readable_settings, unblocks_of
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.holder_text import ACCEPTANCE_ADVICE
from quorumseal.terminal.times import day_text, time_text

WARNING_DAYS: Final = (60, 30, 7, 1)
"""How many days before the policy expires the administrators are reminded."""
_BLOCKED_KEY_TEXT: Final = (
    "Approvals that this key signed no longer count toward open requests, but your users still trust it."
    " The policy administrators must revoke or unblock the key."
)


def draw_policy_events(
    state: LogState, history: LogHistory, proposals: Sequence[Proposal], *, at: datetime
) -> Iterator[Notification]:
    """Yield the notifications about the policy that currently apply, including those already sent."""
    current = [proposal for proposal in proposals if proposal.policy.history == state.policy.lineage]
    yield from _draw_pending_blocks(state, at)
    yield from _draw_blocks(state, history, current, at)
    yield from _draw_adoption(state, history)

    for pending in state.lagging_publishers:
        finding, next_step = unconfirmed_texts(pending)
        yield Notification(
            kind="publisher-unconfirmed",
            about=f"{pending.owner} {pending.since}",
            at=pending.due,
            to=everybody(state),
            subject=finding,
            paragraphs=(next_step,),
            command="quorumseal doctor",
        )

    for proposal in current:
        yield _invite_administrators(proposal, state, at)

    yield from _draw_expiry(state, at)

    if warning := find_size_warning(state):
        yield Notification(
            kind="status-size",
            about=f"{state.policy.digest} {warning.code}",
            round=f"{at:%Y-%m}",
            at=at,
            to=state.root.persons,
            subject=f"The status file of {state.root.organization} needs more room",
            paragraphs=(f"{warning.reason}. To make room, retire old releases.",),
            command=warning.command,
        )


def _draw_pending_blocks(state: LogState, at: datetime) -> Iterator[Notification]:
    for block in list_pending_blocks(state, at=at):
        vote = block.vote
        yield Notification(
            kind="key-block-pending",
            about=" ".join([vote.signer, str(vote.at), *sorted(vote.keys)]),
            at=at,
            to=block.signers,
            subject=f"Urgent: blocking the keys of {vote.owner} needs another signature",
            paragraphs=(block.text, block.label),
            command=f"quorumseal {block.arguments}",
        )


def _draw_blocks(
    state: LogState, history: LogHistory, proposals: Sequence[Proposal], at: datetime
) -> Iterator[Notification]:
    """Tell everyone of blocked keys, and then remind the administrators who have to act once a day."""
    duty = find_key_duty(state, proposals)
    if duty is None:
        return

    label, arguments = suggest_for_key_duty(duty)
    for name in duty.owners:
        blocked = keys_of(name, state.policy, state.root) & state.blocked
        blocked_at = max(_find_block_time(key_id, history) for key_id in blocked)
        notice = Notification(
            kind="key-blocked",
            about=" ".join(sorted(blocked)),
            at=blocked_at,
            to=everybody(state),
            subject=f"A key that belongs to {name} was blocked",
            paragraphs=(_BLOCKED_KEY_TEXT, f"{label}:"),
            command=f"quorumseal {arguments}",
        )
        yield notice

        days = (at - blocked_at).days
        if days > 0:
            due_at = blocked_at + timedelta(days=days)
            yield replace(notice, round=str(days), at=due_at, to=frozenset(duty.signers))


def _find_block_time(key_id: str, history: LogHistory) -> datetime:
    """Return when a blocked key was last blocked, either by votes or by the policy of a new log."""
    by_votes = history.find(index_keys.blocked(key_id), newest=1)
    by_new_log = history.find(index_keys.carried_block(key_id), newest=1)
    return max(stored.entry.at for stored in (*by_votes, *by_new_log))


def _draw_adoption(state: LogState, history: LogHistory) -> Iterator[Notification]:
    *earlier, newest = history.find(index_keys.POLICIES, newest=2)
    if not earlier:
        return

    previous = LoggedPolicy.of(earlier[0])
    old = previous.policy
    yield Notification(
        kind="policy",
        about=state.policy.digest,
        at=newest.entry.at,
        to=everybody(state),
        subject=f"{state.root.organization} has a new policy",
        paragraphs=(_describe_adoption(previous, state),),
        command="quorumseal policy show",
    )
    yield from _invite_holders(old, state, newest.entry.at)
    yield from _draw_orphaned_stops(old, state, history, newest.entry.at)


def _describe_adoption(previous: LoggedPolicy, state: LogState) -> str:
    old = previous.policy
    new = state.policy
    signers = name_signers(state.signed.policy.signatures, state.root)
    intro = f"{names_text(signers)} signed a new policy, which expires on {day_text(new.expires)}."

    text = " ".join([intro, *summarize_changes(previous.root, old, state.root, new)])
    if old.log.origin != new.log.origin:
        text += "\nThe policy starts a new log. Releases that it retires are no longer valid."
    elif old.revoked_keys != new.revoked_keys:
        text += "\nThe policy revokes keys. Releases that depend on those keys may no longer be valid."
        text += '\nSuch a release stays published until it is revoked too, with "quorumseal revoke".'
    if unblocks_of(new):
        text += "\nThe policy unblocks keys, so whoever has those keys can sign again."
    return text + "\nIf another proposal was still open, it must be proposed again."


def _draw_orphaned_stops(
    old: Policy, state: LogState, history: LogHistory, at: datetime
) -> Iterator[Notification]:
    """Announce the stops that ended with their requester's removal. Nobody owes them, but they may matter."""
    departed = old.persons - state.policy.persons
    if not departed:
        return

    with_old_members = replace(state, witness_state=replace(state.witness_state, policy=old))
    lines = []
    releases = []
    for work in list_interrupted_work(with_old_members, history, at=at):
        request = work.request
        may_be_stolen = bool(requester_keys(work.ceremony) & state.distrusted)
        is_orphaned_stop = bool(request.requesters & departed) and not request.action.releases
        if is_orphaned_stop and not may_be_stolen:
            lines.append(
                f"{request.signer} had asked to {request.action} {request.product} {request.version}."
            )
            releases.append(work.release)

    if releases:
        yield Notification(
            kind="stop-ended",
            about=state.policy.digest,
            at=at,
            to=everybody(state),
            subject=f"A departure ended the request to stop {names_text(dict.fromkeys(releases))}",
            paragraphs=(
                "\n".join(lines),
                "Such a request ends when its requester leaves, and no longer pauses the delivery.",
                "If its reason still applies, make the same request yourself. To read the reason:",
            ),
            command=f"quorumseal show {releases[0]}",
        )


def _invite_holders(old: Policy, state: LogState, at: datetime) -> Iterator[Notification]:
    if not has_readable_settings(state.policy):
        return

    holders = {name for _, key in find_keys_to_accept(old, state.policy) for name in key.holders}
    for name in sorted(holders):
        yield Notification(
            kind="accept",
            about=state.policy.digest,
            at=at,
            to=frozenset({name}),
            subject=f"Action needed: review the new policy on {name}",
            paragraphs=(
                f"Until you accept the new policy, {name} does not sign the releases that depend on it.",
                f"{ACCEPTANCE_ADVICE} To see what is new, run on {name}:",
            ),
            command="quorumseal release-key accept",
        )


def _invite_administrators(proposal: Proposal, state: LogState, at: datetime) -> Notification:
    awaited = awaited_signers(proposal, state)

    # A signature on a new root alone is not enough, because anyone can combine that root with another policy.
    signers = sponsors_of(proposal, state)
    intro = "No current administrator has signed this proposed policy yet."
    if signers:
        intro = f"{names_text(signers)} proposed a new policy."
    changes = summarize_changes(state.root, state.policy, proposal.root or state.root, proposal.policy)

    return Notification(
        kind="proposal",
        about=proposal.policy.digest,
        at=at,
        to=frozenset(awaited),
        subject=f"Review a proposed policy for {state.root.organization}",
        paragraphs=(
            " ".join([intro, *changes]),
            f"It is waiting for {awaited_text(missing_signatures(proposal, state))} to review and sign it.",
        ),
        command="quorumseal policy sign",
    )


def _draw_expiry(state: LogState, at: datetime) -> Iterator[Notification]:
    end = state.policy.expires
    warning_times = (end - timedelta(days=days) for days in WARNING_DAYS)
    passed = [instant for instant in warning_times if instant <= at]
    if not passed:
        return

    has_ended = end <= at
    verb = "expired" if has_ended else "expires"
    yield Notification(
        kind=f"policy-{verb}",
        about=state.policy.digest,
        round="" if has_ended else str(passed[-1]),
        at=at,
        to=state.root.persons,
        subject=f"The policy of {state.root.organization} {verb} on {day_text(end)}",
        paragraphs=(f"Nothing can be released after {time_text(end)} until the policy is renewed.",),
        command="quorumseal policy edit --renew",
    )
