# SPDX-License-Identifier: Apache-2.0
"""Tests an agent that joins late, reads only the recent logs, and downloads the earlier ones on demand."""

import json
import re

import pytest

from quorumseal.frozen import replace
from quorumseal.rpc.transport import LogPage
from signer_agent.replica import download_buffer
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, subject

pytestmark = pytest.mark.slow

BEGINS = "This computer's copy of the log begins on"


@pytest.fixture
def old(people: CliOrg) -> CliOrg:
    """Return an organization with four logs. Version 1.0 is in the first, and new agents skip two logs."""
    for version in ("1.0", "2.0", "3.0"):
        people.org.release(version)
        people.link.start_planned_log()
    people.org.release("4.0")
    return people


def has_all_logs(people: CliOrg, name: str) -> bool:
    return people.agent_factory.home(name).all_logs_file.exists()


def findings_of(people: CliOrg, line: str) -> dict[str, str]:
    output = json.loads(people.run("carol", f"review {line} --json", exit_code=None).out)
    return {finding["code"]: finding["severity"] for finding in output["findings"]}


def alter_first_log(page: LogPage) -> LogPage:
    """Drop the last entry of every page of the first log."""
    return replace(page, entries=page.entries[:-1]) if page.origin.endswith("/1") else page


def test_a_new_agent_reads_two_logs_and_says_where_its_copy_begins(old: CliOrg) -> None:
    carol = old.agent_factory.synced("carol")
    assert [log.origin for log in carol.replica.logs()] == ["log.acme.example/3", "log.acme.example/4"]
    assert carol.state.checkpoint == old.org.state.checkpoint
    assert BEGINS in old.run("carol", "doctor", exit_code=None).text


def test_everyday_work_does_not_download_the_earlier_logs(old: CliOrg) -> None:
    old.build(b"5.0")
    old.run("rita", f"request widget@5.0 {ARTIFACT} --yes")
    assert "earlier-logs" not in findings_of(old, f"widget@5.0 {ARTIFACT}")
    for name in ("alice", "carol"):
        old.run(name, f"approve widget@5.0 {ARTIFACT} --yes")
    for line in ("list", "show widget@4.0", "policy show", "hold widget@4.0 --reason Broken --yes"):
        old.run("carol", line)
    assert old.run("carol", "show widget@9.9", exit_code=None).code == "release.unknown"
    assert not any(has_all_logs(old, name) for name in ("rita", "alice", "carol"))


def test_a_reused_version_is_noticed_by_the_requester(old: CliOrg) -> None:
    old.build(b"other bytes")
    assert (
        old.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3).code_and_cause
        == "request.version_used other_files"
    )


@pytest.mark.parametrize("has_first_log", [True, False])
def test_a_reused_version_that_the_coordinator_admits_cannot_be_approved(
    old: CliOrg, *, has_first_log: bool
) -> None:
    old.link.oldest_log = 0 if has_first_log else 1
    old.build(b"other bytes")
    old.org.force_request(artifacts=(subject(content=b"other bytes"),))
    refused = old.run("carol", f"approve widget@1.0 {ARTIFACT} --yes", exit_code=3)
    assert refused.code_and_cause == (
        "request.version_used other_files" if has_first_log else "request.version_used earlier_log"
    )
    old.run("carol", "reject widget@1.0 --reason Reused --yes")


def test_an_old_release_is_revoked_with_its_files(old: CliOrg) -> None:
    old.run("rita", "revoke widget@1.0 --reason Broken --yes")
    (ceremony,) = old.org.state.open_ceremonies.values()
    assert ceremony.request.artifacts == (subject(content=GOOD),)
    for name in ("alice", "carol"):
        old.run(name, "approve widget@1.0 --yes")
    assert "revoked" in old.run("dan", "show widget@1.0", exit_code=None).text.lower()


@pytest.mark.parametrize(("fault", "cause"), [("missing", "first log"), ("altered", "coordinator")])
def test_revocations_and_vetoes_work_if_an_earlier_log_is_unusable(
    old: CliOrg, fault: str, cause: str
) -> None:
    if fault == "missing":
        old.link.oldest_log = 1
    else:
        old.link.change_page = alter_first_log
    requested = old.run("rita", "revoke widget@1.0 --reason Broken --yes")
    assert BEGINS in requested.text
    assert cause in requested.text.partition("the earlier logs were not read.")[2]
    for name in ("alice", "carol"):
        old.run(name, "approve widget@1.0 --yes")
    assert "revoked" in old.run("dan", "show widget@1.0", exit_code=None).text.lower()
    old.org.submit_request(version="5.0")
    old.run("carol", "reject widget@5.0 --reason Broken --yes")
    assert not old.org.state.open_ceremonies

    old.link.oldest_log, old.link.change_page = 0, lambda page: page
    assert old.agent_factory.synced("carol").read_all_logs() is None


def test_a_signed_earlier_log_without_a_listed_release_is_reported(people: CliOrg) -> None:
    first = people.org.state
    early = (first.policy.log.origin, 0, first.size, people.org.checkpoint())
    people.org.release()
    for _ in range(2):
        people.link.start_planned_log()
    people.link.finished[0] = early  # The log's key also signed this shorter version of the first log.
    shown = people.run("carol", "show widget@1.0", exit_code=None)
    assert "the earlier logs were not read" in shown.text
    people.build(b"other bytes")
    assert (
        people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3).code_and_cause
        == "request.version_used earlier_log"
    )


def test_a_coordinator_that_starts_an_agent_at_a_log_without_a_list_is_reported(people: CliOrg) -> None:
    people.org.release()
    people.link.start_new_log()
    people.link.recent_log = people.link.oldest_log = 1
    people.org.submit_request(version="2.0")
    people.build(b"2.0")
    assert findings_of(people, f"widget@2.0 {ARTIFACT}")["earlier-logs"] == "unknown"


def test_a_veto_does_not_download_the_earlier_logs(old: CliOrg) -> None:
    old.org.force_request(artifacts=(subject(content=b"other bytes"),))
    old.run("carol", "reject widget@1.0 --reason Reused --yes")
    assert not has_all_logs(old, "carol")


def test_the_complete_copy_follows_the_main_replica_without_the_coordinator(old: CliOrg) -> None:
    carol = old.agent_factory.synced("carol")
    carol.read_all_logs()
    old.org.release("5.0")
    old.link.start_planned_log()
    old.agent_factory.synced("carol")
    old.link.is_down = True
    later = old.agent_factory.open("carol")
    assert later.read_all_logs() is None
    assert later.state == old.org.state


def test_an_auditor_who_joins_late_reads_everything(old: CliOrg) -> None:
    lines = old.run("dan", "audit export --entries").out.splitlines()
    assert [json.loads(line)["entry"].encode() for line in lines] == [
        stored.entry.data for stored in old.org.store.entries
    ]
    assert "1.0" in old.run("erin", "audit query releases", exit_code=None).text


def test_audit_export_prints_no_entries_if_an_earlier_log_cannot_be_downloaded(old: CliOrg) -> None:
    old.link.change_page = alter_first_log
    assert old.run("dan", "audit export --entries", exit_code=3).out == ""


def test_the_download_limit_applies_to_each_earlier_log(old: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    carol, dan = old.agent_factory.synced("carol"), old.agent_factory.synced("dan")
    largest = max(end - first for _, first, end, _ in old.link.finished)
    monkeypatch.setattr(download_buffer, "MAX_BUFFERED_ENTRIES", 3)
    assert "download limit" in str(dan.read_all_logs())
    monkeypatch.setattr(download_buffer, "MAX_BUFFERED_ENTRIES", largest + 1)
    assert carol.read_all_logs() is None


def test_an_audit_without_the_earlier_logs_is_incomplete_and_says_where_it_begins(old: CliOrg) -> None:
    old.link.oldest_log = 1
    period = old.run("carol", "audit query releases", exit_code=7)
    assert "initial setup" not in period.out
    assert re.match(r"· 2 releases since \d+ \w+ \d{4}", period.out)
    assert "does not have the organization's first log [log.missing]" in " ".join(period.out.split())

    old.run("carol", "audit export pack")
    gaps = old.run("carol", "audit check pack --json", exit_code=None).json["gaps"]
    assert any(gap.startswith("This copy lacks the earlier logs") for gap in gaps)


def test_an_audit_with_the_earlier_logs_has_no_gap(old: CliOrg) -> None:
    assert "4 releases since the initial setup" in old.run("carol", "audit query releases").out
