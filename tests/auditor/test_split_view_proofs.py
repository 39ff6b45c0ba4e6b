# SPDX-License-Identifier: Apache-2.0
"""The audit reports the proof of a split view, whichever file contains it."""

from pathlib import Path

import pytest

from quorumseal.rpc.transfer_files import SplitViewProof, write_transfer_file
from tests.auditor.harness import auditable_org, check, export_for_audit, run
from tests.harness.agents import branch_of
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log

pytestmark = pytest.mark.slow

SPLIT_VIEW = "has signed two histories"


def split(org: InMemoryOrg) -> SplitViewProof:
    """Have the coordinator sign two histories of the same size, and return the proof."""
    other = branch_of(org)
    other.submit_request(version="2.0")
    org.submit_request()
    frontier = org.state.witness_state.tree.nodes
    return SplitViewProof(smaller=other.checkpoint(), larger=org.checkpoint(), frontier=frontier, leaves=())


def test_a_proof_in_the_audited_copy_is_reported() -> None:
    org = auditable_org()
    proof = split(org)
    arguments = export_for_audit(org)
    write_transfer_file("log", [*org.export(), proof])

    assert SPLIT_VIEW in run(f"audit check {arguments}").text


@pytest.mark.parametrize("has_log", [False, True], ids=["alone", "in a copy of the log"])
def test_a_proof_from_a_colleague_is_reported(has_log: bool) -> None:
    org = auditable_org()
    proof = split(org)
    log = org.export() if has_log else []
    write_transfer_file("theirs", [*log, proof])

    assert SPLIT_VIEW in check(org, "--against theirs").text


def test_a_pack_keeps_the_proof_and_still_matches_its_log() -> None:
    org = auditable_org()
    write_transfer_file("theirs", [split(org)])

    run(f"audit export pack --log {export_for_audit(org)} --against theirs")

    assert SPLIT_VIEW in Path("pack/summary.json").read_text()
    assert run("audit check pack --trust trust.json --json").json["pack_differences"] == []


def test_a_proof_under_a_replaced_key_does_not_blame_only_the_coordinator() -> None:
    org = auditable_org()
    write_transfer_file("theirs", [split(org)])
    org.change(log=witnessed_log(by="new-log"))
    org.log_key = "new-log"

    assert "That key has since been replaced" in check(org, "--against theirs").text
