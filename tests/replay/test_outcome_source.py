# SPDX-License-Identifier: Apache-2.0
"""Ranking two heads through the index gives the same answer as searching the whole list of outcomes."""

from quorumseal.frozen import replace
from quorumseal.kernel.entries import heads_of
from quorumseal.kernel.witness_checks import OutcomeSource
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.log_state import outcome_source_of, outcomes_of
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log


def test_a_head_is_current_exactly_if_it_does_not_precede_the_last_policy() -> None:
    org = InMemoryOrg()
    candidates = {digest_of(b"unknown")}
    settled = 0
    for number, step in enumerate(
        ["release", "release", "policy", "release", "log", "release", "policy", "retire", "release", "policy"]
    ):
        log = witnessed_log(origin=f"acme/{number}")
        if step == "release":
            org.release(str(number))
        elif step == "retire":
            kept = outcomes_of(org.state, org.store)[1:]
            org.adopt(replace(org.propose(log=log, seen=heads_of(kept)[-1]), inherited=kept))
        else:
            org.change(log=log if step == "log" else org.state.policy.log)
        outcomes = outcomes_of(org.state, org.store)
        heads = heads_of(outcomes)
        settled = settled if step == "release" else len(outcomes)
        candidates |= {*heads}
        for source in outcome_source_of(org.state, org.store), OutcomeSource.of(outcomes):
            current = {
                head for head in candidates if source.is_current(head, org.state.witness_state.settled)
            }
            assert current == {*heads[settled:]}
