# SPDX-License-Identifier: Apache-2.0
"""``fetch`` and ``wait`` fail if a response is missing, or does not fit what the agent knows."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.rpc.transport import PublishedRelease
from quorumseal.rules.state_machine import CoordinatorStateMachine
from tests.harness.agents import FakeTransport, branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, names
from tests.harness.in_memory_org import POLICY, witnessed_log

pytestmark = pytest.mark.slow


def list_files(people: CliOrg) -> list[str]:
    return [path.name for path in people.directory.iterdir()]


def test_fetch_refuses_a_status_file_under_a_policy_that_the_log_lacks(people: CliOrg) -> None:
    people.org.release()
    fork = branch_of(people.org)
    fork.change(expires=fork.now + 100 * DAY)
    fork.cosign_checkpoint()
    people.link.change_published = lambda honest: replace(honest, status=fork.status_file())

    assert "(log.fork)" in people.refused("rita", "fetch --status").text
    assert list_files(people) == [ARTIFACT]


def test_fetch_refuses_a_status_file_under_a_replaced_policy(people: CliOrg) -> None:
    people.org.release()
    older = people.org.status_file()
    people.org.change(expires=people.org.now + 100 * DAY)
    people.org.cosign_checkpoint()
    people.link.change_published = lambda honest: replace(honest, status=older)

    assert people.refused("rita", "fetch --status", exit_code=7).code == "status.stale"
    assert list_files(people) == [ARTIFACT]


@pytest.mark.parametrize("what", ["--status", "widget@2.0"])
@pytest.mark.parametrize("change", ["renewal", "new log"])
def test_a_file_from_before_a_revocation_and_a_policy_change_never_replaces_the_saved_one(
    people: CliOrg, what: str, change: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = people.org
    org.release()
    org.release(version="2.0")
    older = people.link.get_published(None)
    org.release(action="revoke")
    people.run("rita", "fetch --status")
    saved = (people.directory / "status.json").read_bytes()

    monkeypatch.setattr(CoordinatorStateMachine, "_append_status", lambda _: None)
    if change == "new log":
        people.link.start_new_log()
    else:
        org.change(expires=org.now + 100 * DAY)
    monkeypatch.setattr(people.link, "get_published", lambda _: older)

    assert people.refused("rita", f"fetch {what}", exit_code=7).code in ("status.stale", "status.missing")
    assert (people.directory / "status.json").read_bytes() == saved


@pytest.mark.parametrize("news", ["revocation", "revocation before a renewal", "policy"])
def test_fetch_keeps_a_colleagues_file_that_has_what_the_coordinator_hides(people: CliOrg, news: str) -> None:
    people.org.release()
    ahead = branch_of(people.org)
    if "revocation" in news:
        ahead.release(action="revoke")
    if news != "revocation":
        renewed = ahead if news == "policy" else people.org
        renewed.change(expires=renewed.now + 100 * DAY)
        renewed.cosign_checkpoint()
    people.build(ahead.status_file(), "status.json")

    assert people.refused("rita", "fetch --status", exit_code=7).code == "status.stale"
    assert (people.directory / "status.json").read_bytes() == ahead.status_file()


def test_fetch_keeps_a_colleagues_file_from_a_new_log_that_the_coordinator_hides(people: CliOrg) -> None:
    people.org.release()
    ahead = branch_of(people.org)
    FakeTransport(ahead).start_new_log()
    ahead.cosign_checkpoint()
    ahead.release(action="revoke")
    people.build(ahead.status_file(), "status.json")

    assert people.refused("rita", "fetch --status", exit_code=7).code == "status.stale"
    assert (people.directory / "status.json").read_bytes() == ahead.status_file()


def test_fetch_names_the_witnesses_of_a_new_policy_and_succeeds_after_one_has_cosigned(
    people: CliOrg,
) -> None:
    people.org.release()
    people.org.change(expires=people.org.now + 100 * DAY)

    refused = people.refused("rita", "fetch --status", exit_code=7)
    people.run("rita", "fetch --log log.transfer")

    assert refused.text.endswith("Repeat this command after alice, bob, or carol has run: quorumseal list")
    assert "status.json" not in list_files(people)
    people.run("alice", "list")
    people.run("rita", "fetch --status")


def test_fetch_downloads_again_if_a_release_is_revoked_during_the_download(people: CliOrg) -> None:
    org = people.org
    org.release()

    def revoke_afterward(published: PublishedRelease) -> PublishedRelease:
        people.link.change_published = lambda honest: honest
        org.release(action="revoke")
        return published

    people.link.change_published = revoke_afterward
    people.run("rita", "fetch --status")

    assert (people.directory / "status.json").read_bytes() == org.status_file()


def test_fetch_refuses_the_break_glass_bundle_of_a_release_that_was_ratified(people: CliOrg) -> None:
    emergency = people.org.release(action="break-glass")
    people.org.release()
    people.link.change_published = lambda honest: replace(honest, bundle=people.org.bundle(emergency))

    assert "(log.fork)" in people.refused("rita", "fetch widget@1.0").text
    assert list_files(people) == [ARTIFACT]


@pytest.mark.policy(rules=tuple(replace(rule, products=names("aux.tools")) for rule in POLICY.rules))
def test_fetch_on_windows_writes_no_bundle_whose_name_refers_to_a_device(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.release(product="aux.tools")
    monkeypatch.setattr("quorumseal.system.files.sys", SimpleNamespace(platform="win32"))

    assert people.run("rita", "fetch aux.tools@1.0", exit_code=None).code == "file.name"
    assert list_files(people) == [ARTIFACT]


def test_wait_does_not_retry_after_a_forged_checkpoint(people: CliOrg) -> None:
    people.org.submit_request()
    people.org.log_key = "thief"

    failed = people.run("rita", "wait widget@1.0 --timeout 1s", exit_code=None)

    assert failed.code == "log.proof"
    assert "Still waiting" not in failed.text


def test_wait_does_not_retry_after_its_timeout(people: CliOrg) -> None:
    outage = QuorumsealError("coordinator.unreachable", address="acme.example:7443", cause="closed")
    people.link.change_page = Mock(side_effect=[outage, people.org.page()])

    assert people.run("rita", "wait widget@1.0 --timeout 0", exit_code=7).code == "coordinator.unreachable"
    assert people.link.calls == ["read"]


def test_wait_confirms_nothing_while_the_log_lacks_one_of_the_signers_statements(people: CliOrg) -> None:
    people.org.submit_request()
    people.link.take = lambda _envelope: None
    people.run("alice", "approve widget@1.0 --yes", exit_code=None)

    assert people.run("alice", "wait --confirmed --timeout 0", exit_code=None).code == "log.withheld"


def test_wait_calls_no_bundle_ready_until_enough_witnesses_have_cosigned_a_new_policy(people: CliOrg) -> None:
    people.org.release()
    people.org.change(log=witnessed_log(threshold=2))
    people.refused("alice", "fetch widget@1.0", exit_code=7)

    waiting = people.run("alice", "wait widget@1.0 --timeout 1s", exit_code=5)
    assert "Its bundle will be ready as soon as a witness cosigns the log." in waiting.text

    assert "its bundle is ready" in people.run("bob", "wait widget@1.0 --timeout 1s").text
    people.run("alice", "fetch widget@1.0")
