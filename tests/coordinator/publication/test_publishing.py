# SPDX-License-Identifier: Apache-2.0
"""From an approval to a published bundle: retried until it works, and never what does not verify."""

from datetime import timedelta

import pytest

from coordinator.log.log_reader import LogReader
from coordinator.notices.notice import Route, Routes, read_notice
from coordinator.publication.directory import Directory
from coordinator.publication.publisher import Publisher
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.statements.statements import Subject
from quorumseal.value import replace
from quorumseal.verifier.bundle import read_bundle, write_bundle
from quorumseal.verifier.witnesses import ConclusionTimestamp
from quorumseal.wire.client.answers import Publication, PublicationState
from tests.stage.refusing import refuses
from tests.stage.workshop import Place, Workshop


@pytest.mark.databases
def test_an_approval_is_published_once(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    place = Place()
    publishing = Publisher(desk.status, [place])
    assert publishing.publish_due() == 1
    assert publishing.publish_due() == 0
    assert place.published == [("widget@1.0.quorumseal.json", desk.reader.bundle(ceremony))]
    (publication,) = desk.reader.publications(ceremony)
    assert publication.state is PublicationState.PUBLISHED
    assert publication.detail == "/there/widget@1.0.quorumseal.json"


@pytest.mark.slow
def test_a_failure_is_said_and_tried_again_later_and_later(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    place = Place(failures=4)
    publishing = Publisher(desk.status, [place])
    waits = []
    for _ in range(5):
        waited = 0
        while publishing.publish_due() == 0:
            workshop.time.pass_by(timedelta(seconds=1))
            waited += 1
        waits.append(waited)
        if place.failures:
            (publication,) = desk.reader.publications(ceremony)
            assert publication.state is PublicationState.FAILED
            assert "expected room, got none" in publication.detail
    assert waits == [0, 1, 2, 4, 8]
    assert len(place.published) == 1
    assert desk.reader.publications(ceremony)[0].state is PublicationState.PUBLISHED


@pytest.mark.slow
def test_an_unforeseen_errors_own_words_are_for_the_operator_alone(
    workshop: Workshop, caplog: pytest.LogCaptureFixture
) -> None:
    desk, ceremony = workshop.approved()
    place = Place(failures=1, error=OSError("postgresql://olga:password@db/"))
    publishing = Publisher(desk.status, [place])
    assert publishing.publish_due() == 1
    (publication,) = desk.reader.publications(ceremony)
    assert publication.state is PublicationState.FAILED
    assert publication.detail == "unforeseen error (OSError); the coordinator's log says more (attempt 1)"
    (record,) = caplog.records
    assert record.exc_info is not None
    assert vars(record)["about"] == {"ceremony": ceremony}
    workshop.time.pass_by(timedelta(seconds=1))
    assert publishing.publish_due() == 1
    assert len(place.published) == 1


def test_publishing_can_be_asked_for_at_once(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    place = Place(failures=1)
    publishing = Publisher(desk.status, [place])
    publishing.publish_due()
    (publication,) = publishing.publish_now(ceremony)
    assert publication.state is PublicationState.PUBLISHED
    assert publishing.publish_now(ceremony) == (publication,)
    assert len(place.published) == 2, "what is there already is looked at"


@pytest.mark.slow
def test_a_destination_that_was_added_later_gets_it_when_asked(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    Publisher(desk.status, [Place()]).publish_due()
    added = Place(name="directory:added")
    publishing = Publisher(desk.status, [added])
    assert publishing.publish_due() == 0
    states = [each.state for each in publishing.publish_now(ceremony)]
    assert states == [PublicationState.PUBLISHED, PublicationState.PUBLISHED]
    assert len(added.published) == 1


@pytest.mark.slow
def test_an_image_is_published_in_part_where_no_destination_is_its_registry(workshop: Workshop) -> None:
    image = Subject(name="widget", digest=digest_of(b""), uri="oci://registry.acme.example/widget:1.0")
    desk, _ = workshop.approved(workshop.organisation.request(subjects=(image,)))
    routes = Routes(people={"mallory": (Route(channel="hook", address="ops"),)})
    assert Publisher(desk.status, [Place()], routes=routes).publish_due() == 1
    row = desk.storage.notices.claim("hook", workshop.time.now, until=workshop.time.now)
    assert row is not None
    notice = read_notice(row.notice)
    assert notice.headline == "Published in part: widget 1.0"
    assert "Nothing is published beside the image registry.acme.example/widget:1.0" in notice.sentences[1]


def test_publishing_at_once_does_not_wait_for_another_publishers_destination(
    workshop: Workshop, monkeypatch: pytest.MonkeyPatch
) -> None:
    desk, ceremony = workshop.approved()
    monkeypatch.setattr("coordinator.publication.publisher.time.sleep", lambda _: pytest.fail("it waits"))
    found = Publisher(desk.status, [Place(name="directory:added")]).publish_now(ceremony)
    assert {each.state for each in found} == {PublicationState.PENDING, PublicationState.PUBLISHED}


def test_without_a_destination_publishing_is_refused(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    with refuses("bundle.nowhere"):
        Publisher(desk.status, []).publish_now(ceremony)


@pytest.mark.slow
@pytest.mark.databases
def test_a_bundle_that_another_worker_claimed_waits_for_the_claims_end(workshop: Workshop) -> None:
    desk, _ = workshop.approved()
    place = Place()
    publishing = Publisher(desk.status, [place])
    now = workshop.time.now
    assert len(desk.storage.outbox.claim([place.name], now, until=now + timedelta(seconds=60))) == 1
    assert publishing.publish_due() == 0
    workshop.time.pass_by(timedelta(seconds=60))
    assert publishing.publish_due() == 1


@pytest.mark.slow
def test_a_clock_that_was_ahead_for_a_moment_keeps_no_bundle_back(workshop: Workshop) -> None:
    """It claimed a bundle before anyone noticed, and another coordinator took over."""
    desk, _ = workshop.approved()
    place, now = Place(), workshop.time.now
    for ahead in (timedelta(hours=1), timedelta(days=300)):
        assert desk.storage.outbox.claim([place.name], now, until=now + ahead)
    assert Publisher(desk.status, [place]).publish_due() == 1


@pytest.mark.slow
def test_a_bundle_that_does_not_verify_is_not_published(
    workshop: Workshop, monkeypatch: pytest.MonkeyPatch
) -> None:
    desk, ceremony = workshop.approved()
    place = Place()
    bundle = desk.reader.bundle(ceremony)
    monkeypatch.setattr(LogReader, "bundle", lambda *_: bundle.replace(b'"index":6', b'"index":5'))
    publishing = Publisher(desk.status, [place])
    assert publishing.publish_due() == 1
    assert place.published == []
    (publication,) = desk.reader.publications(ceremony)
    assert publication.state is PublicationState.FAILED
    assert "nothing proves that the log has this entry" in publication.detail


@pytest.mark.slow
def test_a_published_file_with_a_junk_timestamp_is_not_said_to_be_published(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    file = workshop.published / "widget@1.0.quorumseal.json"
    bundle = read_bundle(desk.reader.bundle(ceremony))
    publishing = Publisher(desk.status, [Directory(workshop.published)])

    def published() -> Publication:
        told = {each.destination: each for each in publishing.publish_now(ceremony)}
        return told[f"directory:{workshop.published}"]

    assert published().state is PublicationState.PUBLISHED
    file.write_bytes(write_bundle(replace(bundle, timestamps=(ConclusionTimestamp(ceremony, b"junk"),))))
    publication = published()
    assert publication.state is PublicationState.FAILED, "also where it was published before"
    assert "was changed, and verifiers refuse it (timestamp.authority" in publication.detail


@pytest.mark.slow
def test_the_bundle_is_the_same_bytes_whatever_came_after(workshop: Workshop) -> None:
    desk, ceremony = workshop.approved()
    before = desk.reader.bundle(ceremony)
    for number in range(2, 9):
        desk.written(workshop.start(workshop.organisation.request(number=number, version=f"1.{number}")))
    assert workshop.desk(running=False).reader.bundle(ceremony) == before


def test_only_an_approval_fills_the_outbox(workshop: Workshop) -> None:
    desk, start = workshop.desk(), workshop.start()
    desk.written(start)
    desk.written(workshop.decide("alice", start))
    workshop.time.pass_by(timedelta(days=1))
    desk.write(workshop.expire(start))
    assert desk.storage.outbox.of(start.request.statement.ceremony) == []
