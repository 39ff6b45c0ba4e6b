# SPDX-License-Identifier: Apache-2.0
"""What one member can cost the others: room in inbox and log, the writer's time, and their requests."""

import asyncio
from datetime import timedelta

import pytest

from coordinator.log.policies import LogKeys
from coordinator.process.limits import CURRENT_BUDGET, CpuBudget, Limits
from coordinator.writer.commands import LogDeclaration, MoveCeremony, NewEntry, OpenCeremony
from coordinator.writer.intake import Intake
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.statements.statements import Subject
from quorumseal.value import replace
from tests.stage.burning import DAY, absence, delegation
from tests.stage.losing import LOSING, suspends
from tests.stage.organisation import Organisation
from tests.stage.refusing import code_of, refuses
from tests.stage.workshop import Desk, Workshop


@pytest.fixture
def organisation() -> Organisation:
    return LOSING


def start(workshop: Workshop, number: int) -> OpenCeremony:
    return workshop.start(
        workshop.organisation.request(number=number, version=f"1.{number}", at=workshop.time.now)
    )


def replacing(
    workshop: Workshop, number: int, requester: str, earlier: OpenCeremony | None = None
) -> OpenCeremony:
    """Ask for other bytes under the same version."""
    request = workshop.organisation.request(
        number=number,
        requester=requester,
        subjects=(Subject(name=f"{number}.tar.gz", digest=digest_of(b"%d" % number)),),
        supersedes=earlier.request.digest if earlier else None,
        at=workshop.time.now,
    )
    return workshop.start(request)


@pytest.mark.databases
def test_one_requester_cannot_fill_every_inbox(workshop: Workshop) -> None:
    desk = workshop.desk(limits=Limits(requests_per_requester=3))
    first = start(workshop, 1)
    desk.written(first)
    outcomes = desk.write(*(start(workshop, number) for number in (2, 3, 4)))
    assert [code_of(each) if isinstance(each, BaseException) else "" for each in outcomes] == [
        "",
        "",
        "request.too_many",
    ]
    for signer in ("alice", "erin", "carol", "rita"):
        desk.written(workshop.decide(signer, first))
    assert isinstance(desk.written(start(workshop, 4)), NewEntry), "a release makes room"


@pytest.mark.databases
@pytest.mark.parametrize("organisation", [replace(LOSING, machines=frozenset({"mallory"}))], ids=["machine"])
def test_one_person_cannot_use_up_what_a_machine_may_request_for_others(workshop: Workshop) -> None:
    def start_for(person: str, number: int) -> OpenCeremony:
        asked = workshop.organisation.request(
            number=number, version=f"1.{number}", on_behalf_of=person, at=workshop.time.now
        )
        return workshop.start(asked)

    desk = workshop.desk(limits=Limits(requests_per_requester=1))
    desk.written(start_for("rita", 1))
    with refuses("request.too_many", match="mallory for rita has 1 requests"):
        desk.written(start_for("rita", 2))
    assert isinstance(desk.written(start_for("dan", 3)), NewEntry)


def test_few_large_requests_count_like_many_small_ones(workshop: Workshop) -> None:
    desk = workshop.desk(limits=Limits(request_bytes_per_requester=5000))
    with refuses("request.too_many", match="mallory has . requests with .* bytes"):
        for number in range(1, 6):
            desk.written(start(workshop, number))


def test_requests_that_are_opened_and_ended_in_a_loop_cannot_fill_the_log(workshop: Workshop) -> None:
    desk = workshop.desk(limits=Limits(requests_per_requester=3))
    latest = None
    for number in (1, 2, 3):
        latest = replacing(workshop, number, "mallory", latest)
        desk.written(latest)
    with refuses("request.too_many", match="mallory has 3 requests"):
        desk.written(replacing(workshop, 4, "mallory", latest))
    workshop.time.pass_by(DAY + timedelta(minutes=1))
    assert isinstance(desk.written(replacing(workshop, 5, "mallory", latest)), NewEntry), "a day later"


def test_one_requester_cannot_end_every_request_of_the_others(workshop: Workshop) -> None:
    desk, theirs = workshop.desk(), replacing(workshop, 1, "rita")
    desk.written(theirs)
    with refuses("request.supersedes"):
        desk.written(replacing(workshop, 2, "mallory", theirs))
    with refuses("cancellation.signer"):
        desk.written(cancel(desk, workshop, "mallory", theirs))
    beside = replacing(workshop, 3, "mallory")
    desk.written(beside)
    for signer in ("alice", "erin", "carol", "dan"):
        desk.written(workshop.decide(signer, theirs))
    states = [desk.chain(each.request.statement.ceremony).ceremony.state for each in (theirs, beside)]
    assert states == [State.APPROVED, State.SUPERSEDED]


@pytest.mark.databases
def test_a_version_that_was_asked_for_again_and_again_costs_no_more_to_ask_for(workshop: Workshop) -> None:
    desk, latest = workshop.desk(), None
    for number in range(1, 12):
        latest = replacing(workshop, number, "mallory", latest)
        desk.written(latest)
    release = "widget", "1.0", "release"
    read = desk.storage.ceremonies.about_topics([release], ["mallory"])[release]
    assert latest is not None
    assert [each.row.state for each in read] == ["superseded", "open"]
    assert read[-1].row.request == latest.request.digest


def cancel(desk: Desk, workshop: Workshop, signer: str, start: OpenCeremony) -> MoveCeremony:
    chain = desk.chain(start.request.statement.ceremony)
    cancellation = workshop.organisation.cancellation(signer, chain, at=workshop.time.now)
    return MoveCeremony(ceremony=chain.id, command=workshop.organisation.sign_cancellation(cancellation))


@pytest.mark.slow
@pytest.mark.usefixtures("in_shares")
def test_a_member_pays_for_every_request_that_their_delegations_move(workshop: Workshop) -> None:
    desk = workshop.desk()

    async def delegate(number: int) -> float:
        """Return what alice owes after a delegation."""
        CURRENT_BUDGET.set(share := CpuBudget(lambda: 0.0))
        act = LOSING.sign(delegation("alice", "engineering", "frank", acme=LOSING, number=number))
        await desk.writer.run(lambda: LogDeclaration(policy=LOSING.policy, act=act))
        return share.wait_seconds

    asyncio.run(delegate(1))
    alone = asyncio.run(delegate(2))
    desk.write(*(start(workshop, number) for number in range(1, 31)))
    assert asyncio.run(delegate(3)) > 3 * alone


def test_no_ceremony_opens_about_files_that_could_never_be_published(
    workshop: Workshop,
) -> None:
    desk = workshop.desk()
    intake = Intake(desk.storage, desk.policies, LogKeys(), now=lambda: workshop.time.now)
    subject = Subject(name="release-key.pub/a", digest=digest_of(b""))
    asked = workshop.organisation.request(subjects=(subject,), at=workshop.time.now)
    with refuses("request.names"):
        intake.read_request(workshop.organisation.seal(asked), (), None, "mallory")


def test_absences_in_a_loop_fill_no_agent(workshop: Workshop) -> None:
    desk = workshop.desk(limits=Limits(declarations_per_signer=2))

    def away(number: int) -> LogDeclaration:
        until = workshop.time.now + DAY
        return LogDeclaration(
            policy=LOSING.policy, act=LOSING.sign(absence("bob", acme=LOSING, number=number, until=until))
        )

    desk.written(away(1))
    with refuses("declaration.too_many_today", match="bob declared 2"):
        for number in (2, 3):
            desk.written(away(number))
    desk.written(LogDeclaration(policy=LOSING.policy, act=suspends("bob", "mallory", at=workshop.time.now)))
    workshop.time.pass_by(DAY)
    assert isinstance(desk.written(away(4)), NewEntry), "the next day"
