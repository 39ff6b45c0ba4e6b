# SPDX-License-Identifier: Apache-2.0
"""A member issues trust files only from a current copy of the log."""

from datetime import UTC, datetime

import pytest

from quorumseal.statements.policy_settings import PolicySettings
from tests.harness.cli_org import CliOrg
from tests.harness.documents import DAY
from tests.harness.in_memory_org import InMemoryOrg


def test_no_trust_file_is_issued_from_a_log_that_the_coordinator_has_frozen(people: CliOrg) -> None:
    people.link.org = org = InMemoryOrg(at=datetime.now(UTC).replace(microsecond=0) - 2 * DAY)
    refused = people.run("dan", "policy show --trust", exit_code=7)
    assert refused.out == ""
    assert "[status.stale]" in refused.text

    org.wait(2 * DAY)
    assert people.run("dan", "policy show --trust").json["root"] == org.state.root.digest


@pytest.mark.parametrize("status_url", [None, "https://acme.example/status.json"])
def test_the_export_says_whether_users_can_miss_a_revocation(people: CliOrg, status_url: str | None) -> None:
    settings = PolicySettings(status_url=status_url)
    people.link.org = InMemoryOrg(at=datetime.now(UTC).replace(microsecond=0), notes=settings.to_json())

    exported = people.run("dan", "policy show --trust")

    assert exported.json.get("status_url") == status_url
    assert ("does not require a recent status.json" in exported.text) is (status_url is None)
