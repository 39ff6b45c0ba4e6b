# SPDX-License-Identifier: Apache-2.0
"""A request that nobody can approve does not keep others from requesting its version."""

from pathlib import Path

from tests.harness.cli_org import CliOrg
from tests.harness.documents import subject
from tests.rules.staff_changes import remove_member


def test_a_request_that_nobody_can_approve_does_not_block_the_advised_build(people: CliOrg) -> None:
    org = people.org
    org.submit_request()
    remove_member(org, "rita")
    org.force_request("ci", on_behalf_of="dan", artifacts=(subject(content=b"decoy"),), notes={"future": 1})
    Path("new.bin").write_text("A new build.")
    assert "request widget@1.0 FILE" in people.run("alice", "list").text

    result = people.run("alice", "request widget@1.0 new.bin", "yes")

    assert "Another open request for this version has different files" in result.text
    signers = {ceremony.request.signer for ceremony in org.state.open_ceremonies.values()}
    assert signers == {"alice", "ci"}
