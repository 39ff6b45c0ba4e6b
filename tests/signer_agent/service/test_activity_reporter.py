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


def watching(agent: Agent) -> Callable[[], str]:
    stream = StringIO()
    watch = ActivityReporter(Screen(stream))

    def look() -> str:
        start = stream.tell()
        agent.sync()
        watch.report(agent)
        return " ".join(stream.getvalue()[start:].split())

    return look


def test_the_agent_reports_a_pending_request_once_then_its_outcome_and_caches_attachments(
    agent_factory: AgentFactory,
) -> None:
    org = agent_factory.org
    reason = Attachment.of(b"looks good", salt=bytes(16))
    asked = org.submit_request()
    look = watching(agent_factory.open("dan"))
    assert "quorumseal approve widget@1.0 --home" in look()
    assert look() == ""

    agent_factory.link.attachments = {reason.digest: reason}
    org.approve(asked, notes=DecisionNotes(reason=reason.digest).to_json())
    org.cosign_checkpoint()
    assert "its bundle is ready" in look()
    agent_factory.link.is_down = True
    assert agent_factory.open("dan").attachments([reason.digest])


def test_receipts_do_not_repeat_the_status_of_a_release(agent_factory: AgentFactory) -> None:
    agent_factory.org.change(**with_targets())
    look = watching(agent_factory.open("dan"))
    look()
    request = agent_factory.org.release()
    assert "widget 1.0 is approved" in look()
    agent_factory.org.release("1.1")
    assert "widget 1.1 is approved" in look()
    report(agent_factory.org, request, "started")
    assert "is approved" not in look()


def test_a_member_who_is_not_an_approver_is_told_of_a_break_glass_request_and_a_new_policy(
    agent_factory: AgentFactory,
) -> None:
    look = watching(agent_factory.open("rita"))
    look()
    asked = agent_factory.org.submit_request("alice", "break-glass")
    assert "Emergency: widget 1.0 needs approval now" in look()
    agent_factory.org.reject(asked, "carol")
    agent_factory.org.force("note", None, agent_factory.org.draft(version="never-asked"))
    agent_factory.org.change()
    assert "A new policy is now active" in look()
