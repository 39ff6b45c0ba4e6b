# SPDX-License-Identifier: Apache-2.0
"""Helpers that describe the duties for widget 1.0 as short strings."""

from typing import Any

from quorumseal.kernel.statements import Request
from quorumseal.record.next_steps import NextStep, UnloggedFacts
from quorumseal.record.release_record import make_record
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.statements.notes import Report
from tests.harness.documents import subject
from tests.harness.in_memory_org import InMemoryOrg

APPROVERS = "alice bob carol dan"
PEOPLE = f"{APPROVERS} rita"
CANNOT_FINISH = "cannot-finish alice bob carol"
OTHER_FILES = (subject(content=b"other"),)


def describe(step: NextStep) -> str:
    words = [step.action, *step.signers, *step.options]
    if step.needs_files:
        words.append("FILE")
    if step.is_optional:
        words.append("(optional)")
    if step.refusal:
        words.append(f"({step.refusal.code})")
    return " ".join(words)


def duties(org: InMemoryOrg, **facts: Any) -> list[str]:
    ceremonies = ceremonies_of(org.store, "widget", "1.0")
    record = make_record(ceremonies, org.state, org.store, {}, at=org.now, facts=UnloggedFacts(**facts))
    return [describe(step) for step in record.next_steps]


def duties_after_lost_objection(org: InMemoryOrg, reader: str, request: Request) -> list[str]:
    return duties(org, reader=reader, opposed=frozenset({request.digest}))


def reported_emergency(org: InMemoryOrg, regular: Request | None = None) -> Request:
    """Return an approved emergency whose incident report has been submitted."""
    emergency = org.escalate(regular) if regular else org.submit_request("rita", "break-glass")
    org.approve(emergency)
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint()
    org.declare(Report, "alice", request=emergency.digest, text=org.attach("An outage."))
    return emergency
