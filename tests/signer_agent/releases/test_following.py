# SPDX-License-Identifier: Apache-2.0
"""``list``, ``show``, ``wait`` and ``fetch`` trust the local log, even if the coordinator disagrees."""

import re
from types import SimpleNamespace
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.rpc.invitations import Invitation
from quorumseal.rpc.transport import LogPage
from quorumseal.statements.attachments import SALT_BYTES, Attachment
from quorumseal.statements.notes import RequestNotes
from signer_agent.replica.replica import Replica
from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, GOOD
from tests.harness.in_memory_org import ROOT, witnessed_log

pytestmark = pytest.mark.slow


def listed(people: CliOrg, who: str, options: str = "") -> list[str]:
    return [record["version"] for record in people.run(who, f"list {options} --json").json["releases"]]


def test_list_shows_requests_that_await_the_user_first_regardless_of_age(people: CliOrg) -> None:
    people.org.submit_request()
    people.org.approve(people.org.submit_request(version="2.0"), "alice")
    people.org.release("3.0")
    people.org.release("4.0")
    assert listed(people, "bob") == ["1.0", "2.0", "4.0", "3.0"]
    assert listed(people, "carol", "--limit 2") == ["1.0", "2.0"]
    assert listed(people, "bob", "gadget") == []
    people.run("bob", "list gizmo", exit_code=2)


@pytest.mark.parametrize("line", ["list --limit 3", "approve widget@1.0 --yes"])
def test_list_and_approve_read_no_more_entries_as_the_log_grows(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, line: str
) -> None:
    counts = list[int]()
    find = Replica.find
    offices = (people.org, branch_of(people.org))

    def counting(replica: Replica, index_key: str, **limits: int | None) -> object:
        found = find(replica, index_key, **limits)
        counts[-1] += len(found)
        return found

    for org, who, releases in zip(offices, ("alice", "bob"), (11, 22), strict=True):
        people.link.org = org
        for minor in range(releases):
            org.release(f"0.{minor}")
        org.submit_request()
        people.run(who, "list")
        counts.append(0)
        with monkeypatch.context() as patch:
            patch.setattr(Replica, "find", counting)
            people.run(who, line)
    assert counts[0] == counts[1] > 0


def test_list_fetches_the_attachments_of_all_releases_in_one_rpc(people: CliOrg) -> None:
    for version in "1.0", "2.0":
        reason = Attachment.of(f"Why {version}".encode(), salt=bytes(SALT_BYTES))
        people.link.attachments[reason.digest] = reason
        notes = RequestNotes(deadline=people.org.now + DAY, reason=reason.digest)
        people.org.submit_request(version=version, notes=notes.to_json())
    shown = people.run("bob", "list --json").json["releases"]
    assert [record["requests"][0]["reason"] for record in shown] == ["Why 1.0", "Why 2.0"]
    assert people.link.calls.count("attachments") == 1


def test_read_commands_use_the_replica_during_an_outage_but_wait_and_fetch_exit_with_code_7(
    people: CliOrg,
) -> None:
    people.org.release()
    assert people.run("bob", "show widget@1.0 --json").json["current"]
    people.link.is_down = True
    for line in ("list", "show widget@1.0", "review widget@1.0", "fetch --log log.transfer"):
        assert "copy of the log ends at" in people.run("bob", line).err
    assert not people.run("bob", "list --json").json["current"]
    people.run("bob", "wait widget@1.0 --timeout 0", exit_code=7)
    people.run("bob", "fetch widget@1.0", exit_code=7)


def test_wait_cosigns_the_log_and_exits_with_the_code_for_the_release_status(people: CliOrg) -> None:
    people.org.approve(people.org.submit_request())
    people.org.submit_request(version="2.0")
    people.org.reject(people.org.submit_request(version="3.0"), "carol")
    people.run("rita", "wait widget@1.0 --timeout 0", exit_code=5)
    people.run("bob", "wait widget@1.0")
    people.run("bob", "wait widget@2.0 --timeout 1s", exit_code=5)
    people.run("bob", "wait widget@3.0", exit_code=3)
    assert people.run("bob", "wait widget@4.0", exit_code=3).code == "release.unknown"


@pytest.mark.parametrize(("is_terminal", "expected"), [(True, ["0 of 2", "1 of 2"]), (False, [])])
def test_a_running_wait_reports_each_new_approval_once_and_only_at_a_terminal(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, expected: list[str], *, is_terminal: bool
) -> None:
    request = people.org.submit_request()
    approvers_by_poll = ["", "alice", "", "carol"]
    read_log = people.link.read_log

    def approve_during_poll(*arguments: Any, **options: Any) -> LogPage:
        if options.get("wait_seconds") and approvers_by_poll:
            people.org.approve(request, approvers_by_poll.pop(0))
        return read_log(*arguments, **options)

    monkeypatch.setattr(people.link, "read_log", approve_during_poll)
    monkeypatch.setattr("sys.stdout.isatty", lambda: is_terminal)

    screen = people.run("bob", "wait widget@1.0").text

    assert re.findall(r"It has (\d of \d) approvals", screen) == expected
    assert "widget 1.0 is approved" in screen


@pytest.mark.parametrize(("action", "waits"), [("release", 0), ("break-glass", 6)])
@pytest.mark.parametrize("to", ["", "--to new/directory"])
def test_fetch_prints_a_verify_command_that_succeeds(
    people: CliOrg, action: str, waits: int, to: str
) -> None:
    people.org.release(action=action)
    people.run("bob", "wait widget@1.0", exit_code=waits)
    assert "is widget 1.0" in people.paste("bob", people.run("bob", f"fetch widget@1.0 {to}")).text


def test_the_verify_command_of_fetch_has_placeholders_for_paths_that_need_quotes(people: CliOrg) -> None:
    people.org.release()
    command = people.run("bob", "fetch widget@1.0 --to 'new directory'").out.splitlines()[-1]
    assert command.endswith("--product widget --version 1.0 --bundle FILE --status FILE")


def test_fetch_says_that_the_trust_file_in_its_verify_command_is_not_for_users(people: CliOrg) -> None:
    people.org.release()
    assert "your agent's own trust file, which is not for users" in people.run("bob", "fetch widget@1.0").text


def test_fetch_says_why_there_is_no_bundle(people: CliOrg) -> None:
    people.org.release()
    people.org.release(action="revoke")
    people.org.submit_request(version="2.0")
    people.run("bob", "fetch widget@2.0", exit_code=5)
    people.paste("bob", people.run("bob", "fetch widget@1.0", exit_code=4))
    assert {path.name for path in people.directory.iterdir()} == {ARTIFACT, "status.json"}


@pytest.mark.parametrize(
    ("lie", "ends"),
    [
        ("older status", 7),
        ("hidden revocation", 7),
        ("status of a fork", 3),
        ("other bundle", 3),
        ("garbage", 3),
    ],
)
def test_fetch_writes_nothing_if_the_response_contradicts_the_replica(
    people: CliOrg, lie: str, ends: int
) -> None:
    org = people.org
    org.release()
    older = org.status_file()
    other = org.bundle(org.release("2.0"))
    fork = branch_of(org)
    before_revocation = org.status_file()
    fork.release("3.0")
    if lie == "hidden revocation":
        org.release("2.0", "revoke", witness="")
    changes: dict[str, dict[str, Any]] = {
        "older status": {"status": older},
        "hidden revocation": {"status": before_revocation},
        "status of a fork": {"status": fork.status_file()},
        "other bundle": {"bundle": other},
        "garbage": {"status": GOOD},
    }
    people.link.change_published = lambda honest: replace(honest, **changes[lie])
    people.run("rita", "fetch widget@1.0", exit_code=ends)
    assert [path.name for path in people.directory.iterdir()] == [ARTIFACT]


def test_slow_attachments_delay_a_list_once_and_not_for_each_release(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = people.org
    calls = people.link.calls
    for version in "123456":
        notes = RequestNotes(deadline=org.now + DAY, reason="sha256:" + 64 * version)
        org.approve(org.submit_request(version=version, notes=notes.to_json()))
    clock = SimpleNamespace(monotonic=lambda: 10 * calls.count("attachments"))
    monkeypatch.setattr("signer_agent.replica.attachments.time", clock)
    monkeypatch.setattr("signer_agent.agent.MAX_FETCHED_BYTES", 0)  # Force a separate RPC per record.
    assert len(listed(people, "bob")) == 6
    assert calls.count("attachments") == 4


def test_a_root_that_no_member_has_signed_is_not_listed_as_proposed(people: CliOrg) -> None:
    people.link.proposals = [people.org.propose("", ROOT)]
    assert people.run("bob", "policy show --json").json["proposals"] == []
    people.link.proposals = [people.org.propose("alice", ROOT)]
    assert len(people.run("bob", "policy show --json").json["proposals"]) == 1


def test_join_does_not_sign_a_new_log_if_the_verification_code_differs(people: CliOrg) -> None:
    people.link.proposals = [people.org.propose("", log=witnessed_log(origin="log.acme.example/2"))]
    people.run("bob", "list")
    line = Invitation(name="bob", organization="acme", address="127.0.0.1:1", code=bytes(16))
    assert people.run("bob", f"join {line} --code 0000 --yes", exit_code=3).code == "join.code"
    assert len(people.link.proposals) == 1


def test_fetch_creates_the_output_directory_for_a_log_export(people: CliOrg) -> None:
    people.run("bob", "fetch --log log.transfer --to stick")
    assert (people.directory / "stick" / "log.transfer").is_file()
