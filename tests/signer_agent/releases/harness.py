# SPDX-License-Identifier: Apache-2.0
"""A policy change that the tests of release commands share."""

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key


def revoke_dan(org: InMemoryOrg, good_until: str) -> None:
    stolen = RevokedKey(id=key("dan").id, good_until=good_until)
    others = tuple(signer for signer in org.state.policy.signers if signer.name != "dan")
    agents = tuple(agent for agent in org.settings.agents if agent.name != "dan")
    org.change(signers=others, revoked_keys=(stolen,), notes=replace(org.settings, agents=agents).to_json())
