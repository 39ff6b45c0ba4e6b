# SPDX-License-Identifier: Apache-2.0
"""``fetch`` and ``wait`` fail if a response is missing, or does not fit what the agent knows."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, names
from tests.harness.in_memory_org import POLICY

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
