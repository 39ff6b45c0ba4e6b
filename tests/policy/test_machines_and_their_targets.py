# SPDX-License-Identifier: Apache-2.0
"""Tests which machines hold key shares, and how the target of a publisher is written."""

from quorumseal.frozen import replace
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.threshold_keys import holder_machines_of
from tests.harness.documents import signer
from tests.harness.in_memory_org import POLICY
from tests.rules.delivery_helpers import publishing_org


def test_only_machines_with_the_holders_role_are_share_holders() -> None:
    holder = signer("vault", "holders", machine=True)
    publisher = signer("pub", "publishers", machine=True)
    policy = replace(POLICY, signers=(*POLICY.signers, holder, publisher))

    assert holder_machines_of(policy) == {"vault"}


def test_an_image_target_is_written_without_an_empty_list_of_files() -> None:
    org = publishing_org(files=(), staging="ci.example/widget", location="oci:acme.example/widget")

    text = write_policy_config(policy_config_of(org.state.root, org.state.policy))

    assert 'staging = "ci.example/widget"' in text
    assert "files = []" not in text
