# SPDX-License-Identifier: Apache-2.0
"""Tests that a witness with a hybrid key must cosign with both of its keys."""

from tests.harness.agents import code_of
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log


def test_a_hybrid_witness_counts_only_with_both_signature_lines() -> None:
    org = InMemoryOrg(log=witnessed_log("wendy/hybrid"))
    release = org.release(witness="")
    assert code_of(lambda: org.cosign_checkpoint("wendy")) == "cosignature.unlisted"
    assert not org.ceremony_state_of(release).is_witnessed

    org.cosign_checkpoint("wendy/hybrid")
    assert org.ceremony_state_of(release).is_witnessed
