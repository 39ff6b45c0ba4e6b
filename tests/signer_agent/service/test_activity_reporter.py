# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable
from io import StringIO

from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent
from signer_agent.service.run_command import ActivityReporter
from tests.harness.agents import AgentFactory
from tests.rules.delivery_helpers import report, with_targets


def watching(agent: Agent) -> tuple[ActivityReporter, Callable[[], str]]:
    stream = StringIO()
    watch = ActivityReporter(Screen(stream))

    def look() -> str:
        start = stream.tell()
        agent.sync()
        watch.report(agent)
        return " ".join(stream.getvalue()[start:].split())

    return watch, look


def test_the_agent_reports_a_pending_request_once_then_its_outcome_and_caches_attachments(
    laptops: AgentFactory,
) -> None:
    org, reason = laptops.org, Attachment.of(b"looks good", salt=bytes(16))
    asked, (watch, look) = org.submit_request(), watching(laptops.open("dan"))
    assert "quorumseal approve widget@1.0 --home" in look()
    assert (look(), watch.waiting) == ("", ["widget@1.0"])

    laptops.link.attachments = {reason.digest: reason}
    org.approve(asked, notes=DecisionNotes(reason=reason.digest).to_json())
    org.cosign_checkpoint()
    assert ("its bundle is ready" in look(), watch.waiting) == (True, [])
    laptops.link.is_down = True
    assert laptops.open("dan").attachments([reason.digest])


def test_receipts_do_not_repeat_the_status_of_a_release(laptops: AgentFactory) -> None:
    laptops.org.change(**with_targets())
    _, look = watching(laptops.open("dan"))
    look()
    request = laptops.org.release()
    assert "widget 1.0 is approved" in look()
    report(laptops.org, request, "started")
    assert "is approved" not in look()


def test_a_member_who_is_not_an_approver_is_told_of_a_break_glass_request_and_a_new_policy(
    laptops: AgentFactory,
) -> None:
    _, look = watching(laptops.open("rita"))
    look()
    asked = laptops.org.submit_request("alice", "break-glass")
    assert "The break-glass release of widget 1.0" in look()
    laptops.org.reject(asked, "carol")
    laptops.org.force("note", None, laptops.org.draft(version="never-asked"))
    laptops.org.change()
    assert "A new policy is now active" in look()


def test_a_proposal_is_reported_only_to_administrators_who_have_not_signed_it(laptops: AgentFactory) -> None:
    laptops.link.proposals = [laptops.org.propose("alice")]
    told = [name for name in ("alice", "bob", "dan") if "policy sign" in watching(laptops.open(name))[1]()]
    assert told == ["bob"]


def test_a_stale_or_unsigned_proposal_is_not_reported(laptops: AgentFactory) -> None:
    org = laptops.org
    laptops.link.proposals = [org.propose("alice", history=()), org.propose("", org.state.root)]
    assert "policy sign" not in watching(laptops.open("bob"))[1]()
