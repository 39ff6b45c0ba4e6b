# SPDX-License-Identifier: Apache-2.0
"""Tests which machines hold key shares, and how the target of a publisher is written."""

from quorumseal.frozen import replace
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.threshold_keys import find_release_key_warnings, holder_machines_of
from tests.harness.documents import signer
from tests.harness.in_memory_org import POLICY
from tests.release_key.harness import listing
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


def test_replacing_the_release_key_of_an_image_says_how_delivered_images_get_new_signatures() -> None:
    policy = publishing_org(
        files=(), staging="ci.example/widget", location="oci:acme.example/widget"
    ).state.policy
    current = replace(policy, release_keys=listing())

    _, advice = notice_texts(find_release_key_warnings(current, replace(policy, release_keys=listing("new"))))

    assert 'runs "quorumseal publish" for each version' in advice
