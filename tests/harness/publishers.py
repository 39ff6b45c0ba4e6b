# SPDX-License-Identifier: Apache-2.0
"""Policy changes that give an ``InMemoryOrg`` a publisher and targets."""

from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.statements.policy_settings import PUBLISHERS, AgentKey, Target
from tests.harness.documents import ARTIFACT, signer
from tests.harness.in_memory_org import POLICY, SETTINGS
from tests.harness.keys import key

PYPI: Final = Target(
    name="widget-pypi",
    product="widget",
    files=(ARTIFACT,),
    location="pypi:widget https://pypi.acme.example/simple",
    publisher="pub",
)
DOWNLOADS: Final = replace(PYPI, name="downloads", location=None)
"""A target that also receives each release's bundle."""


def with_targets(*targets: Target, **settings: Any) -> dict[str, Any]:
    """Return the policy fields for the publisher ``pub`` and these targets."""
    agents = (*SETTINGS.agents, AgentKey(name="pub", key=key("pub/witness")))
    return {
        "signers": (*POLICY.signers, signer("pub", PUBLISHERS, machine=True)),
        "notes": replace(SETTINGS, agents=agents, targets=targets or None, **settings).to_json(),
    }
