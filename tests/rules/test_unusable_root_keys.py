# SPDX-License-Identifier: Apache-2.0
"""Tests that administrators cannot lock themselves out with keys that this version cannot use."""

from quorumseal.frozen import replace
from tests.harness.agents import code_of
from tests.harness.documents import need, signer
from tests.harness.in_memory_org import ROOT, InMemoryOrg
from tests.harness.keys import key


def test_a_root_is_refused_if_its_quorum_needs_a_key_with_an_unknown_scheme() -> None:
    org = InMemoryOrg()
    unusable = replace(key("erin"), scheme="future")
    erin = replace(signer("erin", "root"), keys=(unusable,))
    root = replace(ROOT, signers=(*ROOT.signers, erin), quorum=(need("root", 4),))

    assert code_of(lambda: org.change("alice bob carol", root)) == "proposal.invalid root"
