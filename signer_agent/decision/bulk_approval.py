# SPDX-License-Identifier: Apache-2.0
"""Approves many releases at once: ``approve --re-approvals`` shows one table and asks for one yes.

The agent verifies and reviews each of them, and signs each alone. It writes all statements before it draws
the table, so a request that arrives before the yes is not signed.

A signer reads a table only at a glance. So it leaves out requests that need a review of their own, for
example because another signer rejected them.
"""

from argparse import Namespace
from collections.abc import Collection, Sequence
from pathlib import Path

from quorumseal.artifacts.contents.changes_screen import draw_changes
from quorumseal.artifacts.finder import Sources
from quorumseal.cli.inputs import confirm
from quorumseal.refusal import FileError, Refusal
from quorumseal.rules.ceremony.decisions import display_name
from quorumseal.rules.policy.policy import Kind
from quorumseal.rules.releases.account import requester_text
from quorumseal.rules.statements.document import word_for
from quorumseal.rules.statements.statements import Choice, Request
from quorumseal.terminal import Foreign, Mark, Screen, time_text
from quorumseal.terminal.amounts import count_text
from quorumseal.terminal.screen import Json, open_screen, print_json
from quorumseal.value import Value, replace
from quorumseal.verifier.outcomes import Outcome
from signer_agent.decision.dialogue import Person, sign_and_send, statement_json
from signer_agent.decision.draft import Draft, draft_decision
from signer_agent.decision.draft_screen import describe_statement
from signer_agent.decision.inbox import open_inbox
from signer_agent.decision.inbox_command import describe_missing_roles
from signer_agent.decision.signature import ensure_receipt
from signer_agent.home.agent import Agent
from signer_agent.home.command_line import command
from signer_agent.home.errors import NoReceiptError
from signer_agent.home.stored_statement import StoredStatement
from signer_agent.log.fork import require_unblocked
from signer_agent.review.examination import examine_release
from signer_agent.review.obstacles import review_ceremony
from signer_agent.review.review import Involvement, Review
from signer_agent.review.verdict import find_verdict, require_no_warning
from signer_agent.screens.artifacts_screen import draw_artifacts
from signer_agent.screens.ceremony_screen import draw_ticket
from signer_agent.screens.findings_screen import draw_verdict
from signer_agent.screens.review_screen import (
    DECISION_VERBS,
    draw_evidence,
    draw_review_decisions,
    draw_warnings,
)

_LISTED_INVOLVEMENTS = (Involvement.AWAITED, Involvement.NOT_NEEDED, Involvement.UNSENT)
_SINGLE_OPTIONS = ("ceremony", "reason", "role", "member", "valid_for", "waive", "before")
"""Options that make sense for one ceremony only."""


class Row(Value):
    """One open re-approval, and its result so far."""

    review: Review
    draft: Draft | None = None
    """The statement to be signed; None if it was signed before, or is refused."""
    stored: StoredStatement | None = None
    refusal: Refusal | None = None

    @property
    def request(self) -> Request:
        return self.review.request.statement

    @property
    def name(self) -> str:
        return f"{self.request.product}@{self.request.version}"


def approve_in_bulk(agent: Agent, person: Person, sources: Sources, arguments: Namespace) -> int:
    if given := [name for name in _SINGLE_OPTIONS if getattr(arguments, name)]:
        raise FileError(
            "usage.arguments",
            f"--re-approvals approves several releases, but --{given[0].replace('_', '-')} is for one",
            hint="leave out --re-approvals, and name the release that you mean",
        )
    require_unblocked(agent.home)
    rows = review_reapprovals(agent, sources, checked=arguments.checked, is_confirmed=person.is_confirmed)
    asked = [row for row in rows if row.refusal is None]
    if not arguments.json:
        screen = open_screen()
        draw_rows(screen, rows, arguments)
        if asked:
            screen.line()
    if asked:
        question = f"{agent.name}: {count_text(len(asked), 'approval')}, as listed in the table."
        confirm(question, person.prompt, is_confirmed=person.is_confirmed)
        asked = [sign_row(agent, person, row) for row in asked]
    done = sum(row.stored is not None for row in asked)
    if arguments.json:
        print_json([_json(row) for row in (*asked, *(row for row in rows if row.refusal is not None))])
    else:
        screen = open_screen()
        if asked:
            mark = Mark.DONE if done == len(asked) else Mark.FAILED
            said = f"{done} of {len(asked)} approvals are in the log, and their receipts are verified"
            screen.answer(mark, said)
            draw_refused(screen, asked, arguments)
        screen.next("What else waits", command(arguments, "inbox"))
    return 0 if done == len(rows) else Outcome.PENDING


def review_reapprovals(
    agent: Agent, sources: Sources, *, checked: Collection[str] = (), is_confirmed: bool = False
) -> tuple[Row, ...]:
    """Return the re-approvals that wait for this signer, sorted, with their drafts."""
    found = [
        _row(agent, review, sources, checked, is_confirmed=is_confirmed)
        for review in open_inbox(agent).reviews
        if review.request.statement.kind is Kind.RE_APPROVAL and review.involvement in _LISTED_INVOLVEMENTS
    ]
    return tuple(sorted(found, key=lambda row: row.name))


def _row(
    agent: Agent, waiting: Review, sources: Sources, checked: Collection[str], *, is_confirmed: bool
) -> Row:
    request = waiting.request.statement
    own = _find_release_sources(sources, f"{request.product}@{request.version}")
    review = review_ceremony(agent, request.ceremony, policy=waiting.observation.newest, sources=own)
    review = examine_release(agent, review, own)
    draft = None
    try:
        if review.pending is None:
            draft = draft_decision(review, Choice.APPROVAL, checked=checked, unchecked=True)
        _require_plain(review)
        if is_confirmed:
            require_no_warning(review)
    except Refusal as refusal:
        return Row(review=review, refusal=refusal)
    return Row(review=review, draft=draft)


def _require_plain(review: Review) -> None:
    """Refuse a request that needs its own review: one that was replaced, rejected, or commented on."""
    review.findings.check_approvable(unchecked=True)  # an earlier approval may be of other bytes
    if (verdict := find_verdict(review)) is not None and verdict.dangers:
        raise Refusal("decision.alone", f"{count_text(verdict.dangers, 'thing')} must be explained")
    request, pending = review.request.statement, review.pending
    if pending is not None and (signed := word_for(pending.statement)) != Choice.APPROVAL:
        raise Refusal("decision.alone", f"you signed the {signed} of it, which has no receipt yet")
    if request.supersedes is not None:
        raise Refusal("decision.alone", f"{request.context.signer} replaced an earlier request for it")
    for signer, decision in review.ceremony.decisions.items():
        choice, reason = decision.statement.choice, decision.statement.reason
        if choice is not Choice.APPROVAL or reason is not None or signer == review.signer:
            who, why = display_name(review.ceremony, signer), ", and says why" if reason else ""
            raise Refusal("decision.alone", f"{who} {DECISION_VERBS[choice]}{why}")


def sign_row(agent: Agent, person: Person, row: Row) -> Row:
    """Sign and send one approval, or send it again; after a refusal the command goes on with the next."""
    if row.refusal is not None:
        return row
    try:
        if row.draft is not None:
            (stored,) = sign_and_send(agent, person, [row.draft])
        else:
            assert row.review.pending is not None  # noqa: S101 - else there is a draft
            stored = ensure_receipt(agent, row.review.pending, row.review.observation)
    except NoReceiptError:
        raise
    except Refusal as refusal:
        return replace(row, refusal=refusal)
    return replace(row, stored=stored)


def draw_rows(screen: Screen, rows: Sequence[Row], arguments: Namespace) -> None:
    """Draw each statement to be signed, then a table of them."""
    if not rows:
        screen.answer(Mark.DONE, "No re-approval waits for you")
        return
    screen.answer(Mark.WAITING, f"Re-approvals that wait for your decision: {len(rows)}")
    plain = [row for row in rows if row.refusal is None]
    for row in plain:
        _draw_row(screen, row)
    if plain:
        screen.line()
        screen.table(
            ["release", "asked by", "bytes", "warnings", "still needed"],
            [
                [
                    row.name,
                    requester_text(row.request),
                    _describe_bytes(row),
                    str(verdict.warnings if (verdict := find_verdict(row.review)) else 0),
                    describe_missing_roles(row.review.tally),
                ]
                for row in plain
            ],
        )
    draw_refused(screen, rows, arguments)


def _draw_row(screen: Screen, row: Row) -> None:
    review, pending = row.review, row.review.pending
    if row.draft is not None:
        screen.heading(row.draft.question)
    elif pending is not None:
        screen.heading(f"{describe_statement(review, pending.statement)}: signed before, and sent again")
    draw_verdict(screen, review)
    draw_warnings(screen, review)
    draw_changes(screen, review.comparison.changes if review.comparison else ())
    draw_artifacts(screen, review)
    draw_evidence(screen, review)
    draw_ticket(screen, row.request)
    draw_review_decisions(screen, review)


def draw_refused(screen: Screen, rows: Sequence[Row], arguments: Namespace) -> None:
    """Draw each refused row with its reason, and the command that shows it alone."""
    for row in rows:
        if row.refusal is not None:
            why = Foreign(str(row.refusal), 600)
            screen.line()
            screen.item(Mark.FAILED, f"{row.name} is not approved here:", why, f"[{row.refusal.code}]")
            screen.command(command(arguments, "review", row.request.ceremony), indent=4)


def _json(row: Row) -> Json:
    refusal = row.refusal
    return {
        "release": row.name,
        "request": row.review.request.digest,
        "recorded": statement_json(row.stored) if row.stored else None,
        "refused": refusal.to_json() if refusal else None,
    }


def _describe_bytes(row: Row) -> str:
    """Describe how this agent knows that the bytes are the same."""
    findings, about = row.review.findings, row.review.background.earlier
    if findings.are_own_copies:
        return "your own copy: the same"
    ended = about.chain.ceremony.ended_at if about else None
    return f"the same as approved {time_text(ended)}" if ended else "not shown"


def _find_release_sources(sources: Sources, name: str) -> Sources:
    """Return where one release's artifacts are: in a folder PRODUCT@VERSION, or at the requester's places."""
    for path in sources.paths:
        if not path.is_dir():
            raise FileError(
                "usage.arguments",
                f"{path} has no folder for this release, called {name}",
                hint="without --re-approvals, name the artifacts of one release",
            )
    folders: list[Path] = [*sources.paths, *([sources.directory] if sources.directory else [])]
    inside = [folder / name for folder in folders if (folder / name).is_dir()]
    return replace(sources, paths=(), directory=inside[0] if inside else None)
