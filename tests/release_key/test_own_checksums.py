# SPDX-License-Identifier: Apache-2.0
"""Tests the warning about a team's own SHA256SUMS, which the release key's file would replace."""

import pytest

from quorumseal.frozen import replace
from signer_agent.review.local_artifacts import LocalArtifacts, findings_from_files
from tests.harness.documents import subject
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.release_key.harness import listing


@pytest.mark.parametrize(
    ("name", "product", "is_warned"),
    [("SHA256SUMS", "widget", True), ("SHA256SUMS", "gadget", False), ("linux/SHA256SUMS", "widget", False)],
)
def test_only_a_file_that_collides_with_a_release_keys_list_warns(
    name: str, product: str, is_warned: bool
) -> None:
    policy = replace(POLICY, release_keys=listing())
    request = InMemoryOrg().draft(product=product, artifacts=(subject(name, b"1"),))
    findings = findings_from_files(request, LocalArtifacts(), policy)
    assert any(finding.code == "look-alike-name" for finding in findings) == is_warned
