# SPDX-License-Identifier: Apache-2.0
"""Drafts, confirms, signs, and sends the objections that ``reject`` and ``cancel`` have chosen.

An objection needs no files and no review, so nothing can keep a signer from objecting.

Both commands either sign something new, or fail. They never report an earlier statement as their own success,
because it may be a thief's, or weaker, or about a decoy. ``wait --confirmed`` checks earlier statements.

This module's main tests are in ``tests/signer_agent/releases/test_veto.py``,
``tests/signer_agent/releases/test_hidden_stops.py``, and
``tests/signer_agent/releases/test_stop_attacks.py``.
"""

from collections.abc import Sequence

from quorumseal.cli.prompts import confirm
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.vetoes import may_veto
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes, Objection, Veto
from signer_agent.agent import Agent
from signer_agent.releases.command_context import CommandContext, StatementOptions
from signer_agent.releases.last_reviewed import forget_reviewed
from signer_agent.releases.release_argument import ReleaseId, describe_requester, request_option
from signer_agent.replica.descriptions import describe_request
from signer_agent.review.objection_prompt import draw_prompt
from signer_agent.signing.statements import check_draft, now, sign_draft, with_digest


def has_veto(agent: Agent, action: Action, product: str) -> bool:
    """Return whether the active policy gives the signer a veto on an action."""
    return may_veto(agent.state.policy, agent.settings.name, agent.listed_key(), action, product)


def draft_veto(agent: Agent, release: ReleaseId, action: Action, reason: Attachment) -> Veto:
    """Return an unsigned veto of a version, or of only its emergencies if ``action`` is break-glass."""
    return Veto(
        signer=agent.settings.name,
        signed_at=now(),
        first_policy=agent.state.policy.lineage[0],
        product=release.product,
        version=release.version,
        action=action,
        reason=reason.digest,
    )


def draft_rejection(agent: Agent, request: Request, reason: Attachment | None, *, cancels: bool) -> Rejection:
    """Return an unsigned rejection of one request. With ``cancels``, it never counts as a veto."""
    name = agent.settings.name
    notes = DecisionNotes(reason=reason.digest if reason else None, cancels=cancels or None)
    return Rejection(
        signer=name,
        signed_at=now(),
        request=request.digest,
        roles=agent.state.policy.roles_held(name, agent.listed_key()),
        notes=notes.to_json(),
    )


def check_not_ratification(context: CommandContext, release: ReleaseId) -> None:
    """Refuse to end only a ratification that the user has not named, because the emergency stays valid."""
    groups = context.open_groups(release)
    if groups and context.record(release).verdict.ratify_by:
        error = context.too_late_error(release)
        error.warnings = (f"To object only to the ratification, add {request_option(groups[0][0].request)}.",)
        raise error


def no_open_release_error(context: CommandContext, release: ReleaseId) -> UserFacingError:
    """Return the error that says why no request to release a version is open."""
    (latest,) = context.choose_group(release, None)
    if context.is_approved(release):
        error = context.too_late_error(release)
        error.reason += ". Nothing was signed"
    elif latest.ending:
        error = context.ended_error(latest, latest.ending)
    else:
        # The open request is a hold or a revocation. It may be a decoy, so the next command only shows it.
        error = UserFacingError(
            "usage.arguments",
            f"No release of {release} is waiting for approval",
            "To see the release's status, run:",
            cause="request",
            command=context.command(f"show {release.argument}"),
        )
    return _with_open_stops(context, release, error)


def sign_objections(
    context: CommandContext, options: StatementOptions, drafts: Sequence[Objection], reason: Attachment | None
) -> list[StoredEntry]:
    """Sign and send all of the drafts after one confirmation, and return their entries in the log.

    Raises:
        QuorumsealError: A draft is too late or not allowed, or the signer declined, and nothing was signed.
            Or an objection did not reach the log, in which case it stays in the outbox.
    """
    agent = context.agent
    for draft in drafts:
        _check_in_time(context, options.release, draft)
        check_draft(agent, draft)

    draw_prompt(context, options.release, drafts, reason)
    confirm(yes=options.yes)

    # Everything is saved before anything is sent, so that the coordinator cannot prevent one objection by
    # failing another.
    attachments = [reason] if reason else []
    objections = [with_digest(replace(draft, signed_at=now())) for draft in drafts]
    envelopes = []
    for objection in objections:
        envelope = sign_draft(agent, objection)
        agent.outbox.add(envelope, attachments)
        envelopes.append(envelope)

    failures = []
    for objection, envelope in zip(objections, envelopes, strict=True):
        try:
            agent.send(envelope, attachments)
        except QuorumsealError as error:
            failures.append(_explain_failure(context, objection, error))
    if failures:
        raise failures[0]

    forget_reviewed(context, options.release)
    return [
        stored
        for objection in objections
        for stored in agent.history.find(index_keys.statement(objection.digest))
    ]


def _check_in_time(context: CommandContext, release: ReleaseId, draft: Objection) -> None:
    if too_late := context.find_too_late_error(draft):
        too_late.reason += ". Nothing was signed"
        raise _with_open_stops(context, release, too_late)

    if isinstance(draft, Rejection):
        ceremonies = {ceremony.request.digest: ceremony for ceremony in context.ceremonies(release)}
        context.check_open(ceremonies[draft.request])


def _explain_failure(
    context: CommandContext, objection: Objection, error: QuorumsealError
) -> QuorumsealError:
    """Say "Too late" if the last approval arrived during the prompt, but only if the log shows that."""
    if error.code not in ("ceremony.ended", "request.already_approved"):
        return error
    context.agent.sync_if_possible()
    return context.find_too_late_error(objection) or error


def _with_open_stops(context: CommandContext, release: ReleaseId, error: UserFacingError) -> UserFacingError:
    """Add the open requests to an error, because the user may have meant to oppose a hold or revocation."""
    requests = [ceremony.request for ceremony in context.agent.ceremonies(*release) if not ceremony.ending]
    error.warnings += tuple(
        f"To object to {describe_request(request)} that {describe_requester(request)} requested, "
        f"add {request_option(request)}."
        for request in requests
    )
    return error
