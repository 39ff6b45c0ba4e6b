# SPDX-License-Identifier: Apache-2.0
"""What is proposed and enrolled; and the one way from a proposal, over its screen, to a signature."""

from argparse import ArgumentParser, ArgumentTypeError
from base64 import b32encode
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from types import MappingProxyType

from quorumseal.cli.prompts import confirm
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import plain
from quorumseal.governance.changes import doubted_since
from quorumseal.governance.drafts import keyring_of
from quorumseal.governance.policy_context import PolicyContext, load_policy_context
from quorumseal.governance.review import ProposalReview, awaited_text, review_change, sponsors_of
from quorumseal.kernel.signers import Key
from quorumseal.keys.sources import unlock_key
from quorumseal.policy_text.formatting import all_of, root_text
from quorumseal.record.severity import Severity
from quorumseal.rules.proposals import (
    Enrollment,
    Proposal,
    awaited_signers,
    open_enrollment,
    sign_proposal,
)
from quorumseal.rules.renewal import find_interrupted, is_from_job
from quorumseal.rules.state import LogState
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.summary_line import Viewer, status_command
from quorumseal.terminal.times import time_text
from quorumseal.wire.transport import PendingPolicyChanges
from signer_agent.agent import Agent
from signer_agent.organization.enrollment import own_keys
from signer_agent.organization.key_selection import find_key
from signer_agent.organization.screens import CARRY, draw_review, open_screen
from signer_agent.releases.bundle_download import bring_status
from signer_agent.signing import release_keys
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.signing.statements import now


class KeyChangeOptions:
    """The options that ``add_key_change_options`` adds."""

    since: datetime | None
    key: list[str]


def add_key_change_options(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--since",
        type=_read_since,
        metavar="TIME",
        help="when revoked keys were stolen (default: a week before their block)",
    )
    parser.add_argument(
        "--key",
        action="append",
        default=[],
        metavar="FINGERPRINT",
        help="a new key, as its owner has read it out to you",
    )


def read_memory(agent: Agent) -> PolicyContext:
    """The log may be behind or gone: then a proposal is how a new one starts."""
    return load_policy_context(agent.sync_if_possible(), agent.history, agent.replica.count_stored_before)


def open_enrollments(pending: PendingPolicyChanges, state: LogState) -> list[Enrollment]:
    found = []
    for envelope in pending.enrollments:
        with suppress(QuorumsealError):
            found.append(open_enrollment(envelope))
    return [enrollment for enrollment in found if enrollment.organisation == state.root.organisation]


def name_of(proposal: Proposal) -> str:
    """Return its whole digest, so that a name with ``--yes`` signs only what was read under that name."""
    return b32encode(bytes.fromhex(proposal.policy.digest.partition(":")[2])).decode().rstrip("=").lower()


def check_may_propose(agent: Agent, proposal: Proposal | None = None) -> None:
    """Others read only what a member of the present root has signed whole: the root, and the policy."""
    root = agent.state.root
    if not _own_sources(agent, root.keys):
        reason = f"The policy is changed by {root_text(root)}, and no key of this machine counts there"
        raise UserFacingError("proposal.not_yours", reason, "Ask one of them to run this command.")
    if proposal is not None and not _own_sources(agent, (proposal.root or root).keys):
        reason = "You cannot propose a root in which no key of this machine is left"
        raise UserFacingError(
            "proposal.not_yours", reason, "Let somebody propose it who stays, and then sign it."
        )


def show_and_sign(
    agent: Agent,
    proposal: Proposal,
    policy_context: PolicyContext,
    *,
    since: datetime | None,
    yes: bool,
    as_json: bool,
) -> None:
    state, screen = policy_context.state, open_screen(as_json=as_json)
    revoked = {key.id for key in set(proposal.policy.revoked_keys) - set(state.policy.revoked_keys)}
    is_assumed = bool(revoked) and since is None and not sponsors_of(proposal, state)
    theft = doubted_since(revoked, policy_context, at=now()) if is_assumed else since
    review = review_change(proposal, policy_context, since=theft, at=now())
    question = f"Change the policy of {state.root.organisation}?"
    screen.say(
        Severity.WAITING,
        f"{question} {all_of(review.signed_by)} signed this." if review.signed_by else question,
    )
    draw_review(screen, review)
    rivals = _find_rivals(agent, proposal)
    for name, signers in rivals.items():
        text = f"If this is adopted, the proposal that {all_of(signers)} signed becomes stale: {name}"
        screen.say(Severity.FACT, text, indent=GAP)
    if theft and is_assumed:
        screen.say(
            Severity.UNKNOWN,
            f"When the keys were stolen: this assumes {time_text(theft)}. If you know, add --since TIME",
            indent=GAP,
        )
    sources = _own_sources(agent, (*state.root.keys, *(proposal.root or state.root).keys))
    if not sources:
        raise UserFacingError(
            "proposal.not_yours", "No key of this machine counts for this proposal", "Leave it to the root."
        )
    if yes and review.unproven:
        raise UserFacingError(
            "proposal.unproven",
            "Nothing was signed, because --yes does not invalidate releases only for lack of evidence:"
            f" {names_text(review.unproven)}",
            "Let a member who was online before the theft draft the revocation. To invalidate these releases"
            " anyway, run this command again in a terminal without --yes.",
        )
    confirm(yes=yes)
    for source in sources:
        proposal = sign_proposal(proposal, unlock_key(source, agent.settings.passphrase_file), state)
    agent.link.put_proposal(proposal)
    report_proposal(agent, proposal, review, state, since=since, as_json=as_json, rivals=rivals)


def _find_rivals(agent: Agent, proposal: Proposal) -> dict[str, tuple[str, ...]]:
    """Return the other partly signed proposals, by name, with the members who signed each of them."""
    proposed = open_proposals(agent.link.get_pending(), agent)
    signers = {name_of(other): sponsors_of(other, agent.state) for other in proposed}
    return {name: members for name, members in signers.items() if members and name != name_of(proposal)}


def report_proposal(
    agent: Agent,
    proposal: Proposal,
    review: ProposalReview,
    state: LogState,
    *,
    since: datetime | None,
    as_json: bool,
    rivals: Mapping[str, tuple[str, ...]] = MappingProxyType({}),
) -> None:
    """Report on a proposal that this member has signed. Fail if it is fully signed but not active."""
    awaited = awaited_signers(proposal, state)
    is_adopted = not agent.is_air_gapped and proposal.policy.digest in agent.sync_if_possible().policy.lineage
    is_claimed = not (is_adopted or awaited or agent.is_air_gapped)
    if is_claimed:
        _check_removed_by(proposal, agent)
    outdated_keys = release_keys.fetch_outdated_release_keys(agent) if is_adopted else []
    if as_json:
        awaited = () if is_adopted else awaited
        adopted = is_adopted or is_claimed
        answer = {"done": True, "proposal": name_of(proposal), "adopted": adopted, "awaited": awaited}
        answer["outdated_release_keys"] = outdated_keys
        answer["interrupted"] = (
            [ceremony_state.release for ceremony_state in state.open_ceremonies.values()] if adopted else []
        )
        print_json(
            {
                **answer,
                "differences": plain(review.differences),
                "void": review.void,
                "stale": [*rivals] if adopted else [],
            }
        )
        return
    screen = open_screen(as_json=False)
    if is_adopted:
        _draw_adopted(
            agent,
            screen,
            review,
            has_new_root=proposal.root is not None,
            stale_signers={member for members in rivals.values() for member in members},
        )
        for key in outdated_keys:
            screen.say(Severity.WARNING, f"{release_keys.outdated_key_warning(key)}.")
            screen.add(release_keys.NEXT_STEP)
            screen.command("To check again:", agent.home.command("doctor"))
    elif is_claimed:
        screen.say(
            Severity.CLAIM, "The coordinator no longer accepts this machine, as the new policy requires."
        )
        screen.command(
            "Ask a remaining member to confirm that the policy is active:", "quorumseal policy show"
        )
    elif agent.is_air_gapped:
        screen.say(Severity.WAITING, f"You signed. {CARRY}")
    else:
        screen.say(Severity.WAITING, f"You signed. It waits for {awaited_text(proposal, state)}.")
        screen.command("They run:", f"quorumseal policy sign {name_of(proposal)}{_since_option(since)}")


def _check_removed_by(proposal: Proposal, agent: Agent) -> None:
    """Fail for a fully signed policy that the replica lacks, unless that policy ended this agent's access."""
    is_shut_out = agent.stale is not None and agent.stale.code == "caller.unknown"
    if is_shut_out and own_keys(agent)[-1] not in keyring_of(proposal.policy).agents.values():
        return
    raise UserFacingError(
        "proposal.not_adopted",
        "The policy is fully signed, but this machine's copy of the log does not show that it is active",
        "Assume that the old policy still applies. Ask the coordinator's operator why, and then check again:",
        command=agent.home.command("policy show"),
    )


def _draw_adopted(
    agent: Agent, screen: Screen, review: ProposalReview, *, has_new_root: bool, stale_signers: set[str]
) -> None:
    screen.say(Severity.PROVED, "The new policy holds.")
    if others := stale_signers - {agent.settings.name}:
        screen.line(f"Tell {all_of(others)} that the other proposals are stale and must be redrafted.")
    screen.command(*status_command(Viewer(options=agent.home.option, status_file=bring_status(agent))))
    if has_new_root:
        screen.add("Its root is new. The old one counts for consumers, too, until they have run:")
        screen.command("", "quorumseal trust update --trust trust.json --status status.json")
    _draw_interrupted(agent, screen)
    if review.void:
        screen.command(
            "To have the void releases approved afresh:", agent.home.command("request --reapprove")
        )


def _draw_interrupted(agent: Agent, screen: Screen) -> None:
    interrupted = find_interrupted(agent.state, agent.history, at=now())
    if lost := [ceremony_state.release for ceremony_state, is_resumable in interrupted if not is_resumable]:
        screen.say(
            Severity.WARNING,
            f"These interrupted requests cannot be resumed, so they must be made again: {names_text(lost)}.",
        )
    if resumable := [ceremony_state for ceremony_state, is_resumable in interrupted if is_resumable]:
        count = count_text(len(resumable), "interrupted request")
        screen.say(Severity.WAITING, f"{count} can be resumed without a second review.")
        if any(map(is_from_job, resumable)):
            screen.add("The coordinator resumes the requests of CI jobs by itself.")
        if requesters := sorted(
            {ceremony_state.request.signer for ceremony_state in resumable if not is_from_job(ceremony_state)}
        ):
            screen.command(f"Ask {names_text(requesters)} to run:", "quorumseal request --reapprove")
        if any(ceremony_state.ceremony.decisions for ceremony_state in resumable):
            screen.command("Then everyone who had approved runs:", "quorumseal approve --reapprove")


def _own_sources(agent: Agent, listed: tuple[Key, ...]) -> list[str]:
    """Whoever changes their key signs the next root with the old one, and its policy with the new one."""
    sources = filter(None, (agent.settings.key, agent.settings.next_key))
    return [source for source in sources if find_key(source) in listed]


def _since_option(since: datetime | None) -> str:
    """With it, a colleague's own agent checks that the revoked keys count no longer than that."""
    return "" if since is None else f" --since {since.replace(tzinfo=None).isoformat().removesuffix(':00')}"


def _read_since(text: str) -> datetime:
    with suppress(ValueError, OverflowError):
        since = datetime.fromisoformat(text)
        return since.astimezone(UTC) if since.tzinfo else since.replace(tzinfo=UTC)
    raise ArgumentTypeError("write a time in UTC like 2027-01-04 or 2027-01-04T09:00")
