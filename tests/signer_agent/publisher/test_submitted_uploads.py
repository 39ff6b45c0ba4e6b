# SPDX-License-Identifier: Apache-2.0
"""Tests of a publisher whose registry serves an upload late or never, on a simulated clock."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from tests.harness.agents import open_agent_factory
from tests.harness.documents import HOUR, MINUTE
from tests.rules.delivery_helpers import SECOND, SIGNERS, notes_with, publish, release_again, status
from tests.signer_agent.publisher.in_memory_publisher import TARGET, PublisherHarness, join_worker

pytestmark = pytest.mark.slow

LOCATION = "pypi:widget https://pypi.acme.example/simple"


class Site(PublisherHarness):
    """A publisher whose clock and exit codes a test controls."""

    def answer(self, *, upload: int = 75, check: int = 75, withdraw: int = 66) -> None:
        self.configure(
            f'if [ "$QUORUMSEAL_CHECK" ]; then echo check >>"$0"; exit {check}; fi; '
            f'echo upload >>"$0"; exit {upload}',
            f'echo withdraw >>"$0"; exit {withdraw}',
        )


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    notes = notes_with(replace(TARGET, location=LOCATION))
    with open_agent_factory(tmp_path, signers=SIGNERS, notes=notes) as agents:
        site = Site(agents, tmp_path)
        site.answer()
        site.simulate_clock(monkeypatch)
        yield site


def test_checks_back_off_survive_a_restart_and_log_only_changes(site: Site) -> None:
    request = site.release()
    assert site.work() == ["upload"]
    for seconds in 5, 10, 20, 40, 80, 160, 300, 300:
        assert site.work_after((seconds - 1) * SECOND) == []
        assert site.work_after(SECOND) == ["check"]

    site.restart()
    for exit_code in 1, 65, 76, 76, 0:
        site.answer(check=exit_code)
        assert site.work_after(55 * MINUTE) == ["check"]
    assert site.outcomes(request) == "started submitted staged delivered"
    assert site.work_after(HOUR) == []


def test_a_check_continues_during_a_hold(site: Site) -> None:
    site.answer(check=0)
    request = site.release()
    site.work()
    site.release(action="hold")
    assert site.work_after(5 * MINUTE) == ["check"]
    assert status(site.org, request) == "delivered"


def test_a_check_that_hangs_gives_way_to_the_next_version(site: Site) -> None:
    first = site.release()
    site.work()
    gate = site.ledger.with_suffix(".gate")
    os.mkfifo(gate)
    site.configure('[ -z "$QUORUMSEAL_CHECK" ] || cat "$0.gate"')
    site.restart()
    assert site.step()
    with gate.open("w"):
        second = site.release("2.0")
        site.work()
        assert site.outcomes(second) == "started delivered"
    join_worker()
    assert site.outcomes(first) == "started submitted"


@pytest.mark.parametrize(("upload", "outcomes"), [(67, "started failed"), (75, "started submitted failed")])
def test_a_final_failure_is_retried_only_after_publish(site: Site, upload: int, outcomes: str) -> None:
    site.answer(upload=upload, check=67)
    request = site.release()
    for _ in range(3):
        site.work_after(6 * MINUTE)
    assert site.outcomes(request) == outcomes
    assert status(site.org, request) == "needs-publish final-failure"
    publish(site.org, request)
    assert site.work() == ["upload"]


@pytest.mark.parametrize(("is_stopped", "outcomes"), [(False, "started failed"), (True, "failed")])
def test_a_refusal_after_a_possible_upload_is_a_failure(site: Site, is_stopped: bool, outcomes: str) -> None:
    site.answer(upload=1)
    request = site.release()
    site.work()
    site.answer(upload=65)
    if is_stopped:
        site.link.during_download = lambda: site.org.submit_request(action="hold")
    for _ in range(2):
        site.work_after(6 * MINUTE)
    assert site.outcomes(request) == f"started failed {outcomes}"
    assert "Some files from an earlier attempt may be public." in site.text


@pytest.mark.parametrize(("upload", "is_at_once"), [(0, True), (65, True), (75, False), (1, False)])
def test_absence_counts_only_when_no_upload_can_appear(site: Site, upload: int, is_at_once: bool) -> None:
    site.answer(upload=upload)
    request = site.release()
    site.work()
    site.release(action="revoke")
    assert site.work_after(119 * MINUTE) == ["withdraw"]
    assert ("withdrawn" in site.outcomes(request)) is is_at_once
    site.work_after(121 * MINUTE)
    assert status(site.org, request) == "withdrawn"


@pytest.mark.parametrize("earlier_answers", [(), (76,), (66, 76), (66, 1)])
def test_the_two_hours_start_when_nothing_is_outstanding_and_survive_restarts(
    site: Site, earlier_answers: tuple[int, ...]
) -> None:
    site.answer(upload=76)
    request = site.release()
    site.work()
    site.release(action="revoke")
    for exit_code in earlier_answers:
        site.answer(withdraw=exit_code)
        site.work_after(5 * MINUTE)

    site.answer(withdraw=66)
    for delay in 3 * HOUR, 119 * MINUTE, 2 * MINUTE:
        assert status(site.org, request) != "withdrawn"
        site.restart()
        assert site.work_after(delay) == ["withdraw"]
    assert status(site.org, request) == "withdrawn"


def test_a_replacement_waits_for_the_scan_of_a_revoked_stage_that_was_approved_late(site: Site) -> None:
    site.answer(upload=76, withdraw=76)
    site.release()
    site.work()
    site.release(action="revoke")
    site.work()
    site.work_after(3 * HOUR)
    site.answer(withdraw=66)
    release_again(site.org, artifacts=site.stored(b"fixed"))
    assert site.work_after(5 * MINUTE) == ["withdraw"]
    site.answer(withdraw=0)
    assert site.work_after(55 * MINUTE) == ["withdraw", "upload"]


@pytest.mark.parametrize("exit_code", [66, 1])
def test_a_replacement_waits_while_the_revoked_upload_may_appear(site: Site, exit_code: int) -> None:
    site.answer(withdraw=exit_code)
    site.release()
    site.work()
    site.release(action="revoke")
    release_again(site.org, artifacts=site.stored(b"fixed"))
    for _ in range(2):
        assert site.work_after(25 * MINUTE) == ["withdraw"]
    site.answer(withdraw=0)
    assert site.work_after(5 * MINUTE) == ["withdraw", "upload"]


def test_a_withdrawal_by_hand_is_noticed(site: Site) -> None:
    site.answer(upload=0, withdraw=76)
    request = site.release()
    site.work()
    site.release(action="revoke")
    for _ in range(4):
        assert site.work_after(HOUR) == ["withdraw"]
        site.restart()
    site.answer(withdraw=0)
    site.work()
    assert site.outcomes(request) == "started delivered not-withdrawn withdrawn"
    assert "The revoked widget 1.0 is withdrawn from index." in site.text
    assert "exited with code" not in site.text


def test_a_command_gets_the_location_and_only_its_closing_message_is_quoted(site: Site) -> None:
    site.configure(r'printf "a secret\nRefused: %s\n\033[2JDelivered\n" "$QUORUMSEAL_LOCATION"; exit 65')
    site.release()
    site.work()
    assert f"│ Refused: {LOCATION} │" in site.text
    assert "a secret" not in site.text
    assert "\033" not in site.text
