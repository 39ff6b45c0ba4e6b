# SPDX-License-Identifier: Apache-2.0
"""Several chains from one pin: the longest is the newest, and two that part are kept as evidence."""

import pytest

from quorumseal.proofs.strict_json.document import read_json
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.refusal import PolicyForkError
from quorumseal.verifier.bundle import read_version
from quorumseal.verifier.policy_chain import newest_policy
from tests.quorumseal.verifier.test_policy_chain import FIRST, LOG, ONE, OTHER_TWO, SECOND, THIRD, THREE
from tests.stage.changing import Change
from tests.stage.refusing import refuses
from tests.stage.simulated_log import SimulatedLog

CHAIN = (FIRST, SECOND, THIRD)


def test_the_longest_of_several_pasts_is_the_newest_in_any_order() -> None:
    for chains in ([CHAIN], [CHAIN[:1], CHAIN, CHAIN[:2]], [CHAIN, CHAIN[:2]]):
        assert newest_policy(chains, LOG.trust).policy.version == 3


def test_a_fork_is_refused_with_both_versions_as_evidence() -> None:
    log = SimulatedLog(ONE)
    log.adopt(Change(ONE, OTHER_TWO, "alice", number=300))
    for chains in ([CHAIN, log.versions], [log.versions, CHAIN]):
        with pytest.raises(PolicyForkError, match="two policies as version 2") as refused:
            newest_policy(chains, LOG.trust)
        evidence = read_json(refused.value.evidence, max_bytes=1 << 20)
        assert isinstance(evidence, dict)
        versions = evidence["versions"]
        assert isinstance(versions, list)
        assert [read_version(Fields(version)) for version in versions] == [chains[0][1], chains[1][1]]


def test_a_chain_below_the_trust_files_minimum_is_refused() -> None:
    trust = LOG.trust.raised_to(THREE.policy)
    assert newest_policy([CHAIN[:1], CHAIN], trust).policy.version == 3
    with refuses("policy_chain.below_minimum", match="policy version 2 is too old"):
        newest_policy([CHAIN[:2]], trust)


def test_a_gap_is_no_chain() -> None:
    with refuses("policy_chain.broken"):
        newest_policy([[FIRST, THIRD]], LOG.trust)
