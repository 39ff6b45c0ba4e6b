# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable
from types import SimpleNamespace

import pytest

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes
from tests.harness.agents import AgentFactory, code_of
from tests.harness.documents import DAY, approval, rejection, sign
from tests.harness.in_memory_org import ROLES

pytestmark = pytest.mark.slow

REASON = Attachment.of(b"looks good", salt=bytes(16))


@pytest.fixture
def said(capsys: pytest.CaptureFixture[str]) -> Callable[[], str]:
    return lambda: " ".join(capsys.readouterr().err.split())


def refusing(code: str, **facts: str) -> Callable[[Envelope], None]:
    def refuse(_envelope: Envelope) -> None:
        raise QuorumsealError(code, **facts)

    return refuse


def test_an_unsent_statement_is_resent_with_its_attachments_by_the_next_command(
    agent_factory: AgentFactory,
) -> None:
    org = agent_factory.org
    link = agent_factory.link
    asked = org.submit_request()
    notes = DecisionNotes(reason=REASON.digest).to_json()
    dan = agent_factory.synced("dan")
    link.is_down = True
    with pytest.raises(
        UserFacingError, match=r"Your approval of widget 1\.0 may not have reached the log"
    ) as refused:
        dan.send(approval("dan", asked, org.now, ROLES, notes=notes), [REASON])
    assert refused.value.code == "coordinator.unreachable"
    link.is_down = False
    assert len(agent_factory.open("dan").sync().open_ceremonies[asked.digest].ceremony.decisions) == 1
    assert link.attachments == {REASON.digest: REASON}
    agent_factory.synced("dan")
    assert link.calls.count("submit") == 2


@pytest.mark.parametrize(
    ("kind", "code", "is_sent_again"),
    [
        (approval, "ceremony.full", False),
        (approval, "coordinator.busy", True),
        (rejection, "ceremony.full", True),
    ],
)
def test_a_refused_statement_is_resent_only_if_it_is_a_rejection_or_the_error_is_temporary(
    agent_factory: AgentFactory, kind: Callable[..., Envelope], code: str, is_sent_again: bool
) -> None:
    org = agent_factory.org
    asked = agent_factory.org.submit_request()
    dan = agent_factory.synced("dan")
    agent_factory.link.take = refusing(code)
    assert code_of(lambda: dan.send(kind("dan", asked, org.now, ROLES), ())) == code
    agent_factory.link.take = org.submit
    dan.sync()
    assert bool(org.ceremony_state_of(asked).ceremony.decisions) == is_sent_again


def test_a_rejection_is_sent_even_if_an_earlier_statement_keeps_failing(agent_factory: AgentFactory) -> None:
    org = agent_factory.org
    link = agent_factory.link
    asked = org.submit_request()
    vetoed = org.submit_request(version="2.0")
    dan = agent_factory.synced("dan")
    link.is_down = True
    stuck = approval("dan", asked, org.now, ROLES)
    code_of(lambda: dan.send(stuck, ()))
    code_of(lambda: dan.send(rejection("dan", vetoed, org.now, ROLES), ()))
    link.is_down = False
    link.take = lambda sent: (refusing("coordinator.internal_error") if sent == stuck else org.submit)(sent)
    dan.sync()
    assert len(org.ceremony_state_of(vetoed).ceremony.decisions) == 1


@pytest.mark.parametrize("is_parked_in_a_note", [False, True])
def test_a_withheld_veto_causes_a_warning_before_and_after_the_release_is_approved(
    agent_factory: AgentFactory, said: Callable[[], str], is_parked_in_a_note: bool
) -> None:
    org = agent_factory.org
    asked = agent_factory.org.submit_request()
    dan = agent_factory.synced("dan")
    agent_factory.link.take = lambda sent: is_parked_in_a_note and org.force("note", sent.to_json(), asked)
    with pytest.raises(UserFacingError) as refused:
        dan.send(rejection("dan", asked, org.now, ROLES), ())
    assert refused.value.code == "log.withheld"
    assert "Do NOT rely" in refused.value.warnings[0]
    agent_factory.synced("dan")
    assert "rejection of widget 1.0 is NOT in the log" in said()

    org.approve(asked)
    agent_factory.link.calls.clear()
    for _ in range(2):
        agent_factory.synced("dan")
        assert "never reached the log, and the request was APPROVED" in said()
    assert "submit" not in agent_factory.link.calls


def test_an_unsent_approval_on_an_ended_request_is_dropped_and_reported_once(
    agent_factory: AgentFactory, said: Callable[[], str]
) -> None:
    org = agent_factory.org
    asked = agent_factory.org.submit_request()
    dan = agent_factory.synced("dan")
    agent_factory.link.take = lambda _: None
    assert code_of(lambda: dan.send(approval("dan", asked, org.now, ROLES), ())) == "log.withheld"
    org.reject(asked, "rita")
    agent_factory.synced("dan")
    assert "too late to resend" in said()
    assert agent_factory.synced("dan").outbox.unlogged() == []
    assert said() == ""
    assert agent_factory.link.calls.count("submit") == 1


@pytest.mark.parametrize("days_away", [0, 8])
def test_the_first_command_warns_if_the_files_of_a_lost_veto_were_approved(
    agent_factory: AgentFactory, said: Callable[[], str], monkeypatch: pytest.MonkeyPatch, days_away: int
) -> None:
    org = agent_factory.org
    asked = agent_factory.org.submit_request()
    dan = agent_factory.synced("dan")
    agent_factory.link.take = lambda _: None
    assert code_of(lambda: dan.send(rejection("dan", asked, org.now, ROLES), ())) == "log.withheld"
    org.cancel(asked, "rita")
    agent_factory.synced("dan")
    assert said() == ""
    org.release()
    later = org.now + days_away * DAY
    monkeypatch.setattr("signer_agent.agent.datetime", SimpleNamespace(now=lambda _: later))
    agent_factory.synced("dan")
    assert "the request was APPROVED" in said()


def test_a_statement_whose_acknowledgement_was_lost_is_not_sent_again(agent_factory: AgentFactory) -> None:
    def take_and_fail(envelope: Envelope) -> None:
        agent_factory.org.submit(envelope)
        raise QuorumsealError("coordinator.unreachable")

    dan = agent_factory.synced("dan")
    agent_factory.link.take = take_and_fail
    assert (
        code_of(lambda: dan.send(sign(agent_factory.org.draft("dan"), "dan"), ()))
        == "coordinator.unreachable"
    )
    assert dan.sync().open_ceremonies
    assert agent_factory.link.calls.count("submit") == 1


def test_an_attachment_is_accepted_only_with_a_matching_digest_and_is_then_cached(
    agent_factory: AgentFactory,
) -> None:
    dan = agent_factory.synced("dan")
    link = agent_factory.link
    link.attachments = {REASON.digest: Attachment.of(b"looks bad", salt=bytes(16))}
    assert dan.attachments([REASON.digest]) == {}
    link.attachments = {REASON.digest: REASON}
    assert dan.attachments([REASON.digest]) == {REASON.digest: REASON}
    link.is_down = True
    assert agent_factory.open("dan").attachments([REASON.digest, "sha256:other"]) == {REASON.digest: REASON}


def test_a_permanent_error_on_resending_is_reported_and_removes_the_statement(
    agent_factory: AgentFactory, said: Callable[[], str]
) -> None:
    dan = agent_factory.synced("dan")
    agent_factory.link.take = refusing("coordinator.busy")
    assert code_of(lambda: dan.send(sign(agent_factory.org.draft("dan"), "dan"), ())) == "coordinator.busy"
    dan.sync()
    assert "request for widget 1.0 is not in the log yet" in said()
    agent_factory.link.take = refusing("request.quota", cause="open_requests")
    dan.sync()
    assert "refused your request for widget 1.0 [request.quota open_requests]" in said()
    assert dan.outbox.unlogged() == []


@pytest.mark.parametrize(("action", "named"), [("hold", "the hold on"), ("revoke", "the revocation of")])
def test_the_warning_about_a_lost_approval_of_a_colleagues_stop_names_that_stop(
    agent_factory: AgentFactory, action: str, named: str
) -> None:
    org = agent_factory.org
    org.release()
    asked = org.draft("carol", action)
    org.submit(sign(asked, "carol"))
    dan = agent_factory.synced("dan")
    agent_factory.link.is_down = True

    with pytest.raises(UserFacingError, match=f"Your approval of {named} widget 1.0 may not have reached"):
        dan.send(approval("dan", asked, org.now, ROLES), ())


def test_the_warning_about_an_unsent_approval_explains_why_it_is_still_asked_for(
    agent_factory: AgentFactory, said: Callable[[], str]
) -> None:
    org = agent_factory.org
    asked = org.submit_request()
    dan = agent_factory.synced("dan")
    agent_factory.link.take = refusing("coordinator.busy")
    assert code_of(lambda: dan.send(approval("dan", asked, org.now, ROLES), ())) == "coordinator.busy"

    dan.sync()

    assert "approval of widget 1.0 is not in the log yet, so you may still be asked for it." in said()
