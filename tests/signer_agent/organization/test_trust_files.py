# SPDX-License-Identifier: Apache-2.0
"""A member issues trust files only from a current copy of the log."""

from datetime import UTC, datetime

import pytest

from quorumseal.frozen import replace
from tests.harness.cli_org import CliOrg
from tests.harness.documents import DAY
from tests.harness.in_memory_org import InMemoryOrg


def test_no_trust_file_is_issued_from_a_log_that_the_coordinator_has_frozen(people: CliOrg) -> None:
    people.link.org = org = InMemoryOrg(at=datetime.now(UTC).replace(microsecond=0) - 2 * DAY)
    refused = people.run("dan", "policy show --trust", exit_code=7)
    assert (refused.out, "[status.stale]" in refused.text) == ("", True)

    org.wait(2 * DAY)
    assert people.run("dan", "policy show --trust").json["root"] == org.state.root.digest


@pytest.mark.parametrize(
    ("url", "option"), [(None, " --status status.json"), ("https://acme.example/status.json", "")]
)
def test_a_new_root_suggests_a_trust_update_that_needs_a_file_only_without_a_status_url(
    people: CliOrg, url: str | None, option: str
) -> None:
    people.org.change(notes=replace(people.org.settings, status_url=url).to_json())
    name = people.run("alice", "policy edit --renew-root --yes --json").json["proposal"]
    adopted = people.run("bob", f"policy sign {name} --yes", exit_code=None)
    assert f"quorumseal trust update --trust trust.json{option}\n" in adopted.out
