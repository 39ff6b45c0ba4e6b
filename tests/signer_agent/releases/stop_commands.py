# SPDX-License-Identifier: Apache-2.0
"""The commands and checks that the tests of hidden stops share."""

from quorumseal.kernel.statements import Request
from quorumseal.rules.bundle_verification import verify_whole_release
from tests.harness.agents import code_of
from tests.harness.documents import ARTIFACT
from tests.harness.in_memory_org import InMemoryOrg

VETO = "reject widget@1.0 --reason Malware. --yes"
APPROVE = f"approve widget@1.0 {ARTIFACT} --yes"
WAIT = "wait --confirmed --timeout 0"


def has_valid_bundle(org: InMemoryOrg, request: Request) -> bool:
    return (
        code_of(lambda: verify_whole_release(org.bundle(request), org.trust, status=None, at=org.now)) is None
    )
