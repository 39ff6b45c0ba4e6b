# SPDX-License-Identifier: Apache-2.0
"""Tests release keys in policy.toml, and how they are shown to the administrators (A5)."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config, write_release_key
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.satisfiability import check_policy_config
from quorumseal.policy.threshold_keys import find_release_key_warnings
from tests.harness.documents import names, signer
from tests.harness.in_memory_org import POLICY, ROOT
from tests.harness.key_shares import with_threshold_keys
from tests.harness.keys import key, secret
from tests.policy.harness import FILE, context_of, draft_edit, error_of, org_from_file

PLAN = write_policy_config(policy_config_of(ROOT, POLICY))


def listing(label: str = "release", products: str = "widget") -> tuple[ReleaseKey, ...]:
    return (ReleaseKey(key=key(label), products=names(products)),)


@pytest.mark.parametrize("label", ["release", "release/p256"])
def test_a_release_key_survives_a_policy_file_round_trip(label: str) -> None:
    config = read_policy_config(
        write_policy_config(policy_config_of(ROOT, replace(POLICY, release_keys=listing(label))))
    )
    check_policy_config(config, is_first_policy=False)
    assert config.release_keys == listing(label)


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (write_release_key(*listing(products="nothing")), "which has no release rule"),
        (write_release_key(*listing(products="")), "must name a product"),
        (write_release_key(*listing()) + write_release_key(*listing("other")), "2 release keys for widget"),
        (write_release_key(*listing("dan/phone")), "that ssh-add -L prints"),
        (f'[[release_key]]\nkey = "{secret("dan/stick").public.ssh_line}"', "that ssh-add -L prints"),
        ('[[release_key]]\nkey = "ssh-ed25519 !"', "that ssh-add -L prints"),
    ],
    ids=lambda text: text[-24:],
)
def test_invalid_release_key_entries_in_the_policy_file_are_refused(lines: str, message: str) -> None:
    assert message in error_of(
        lambda: check_policy_config(read_policy_config(PLAN + lines), is_first_policy=False)
    )


def test_two_products_cannot_share_a_release_key() -> None:
    rules = tuple(replace(rule, products=names("widget toy")) for rule in POLICY.rules)
    shared = policy_config_of(ROOT, replace(POLICY, rules=rules, release_keys=listing(products="widget toy")))
    error = error_of(lambda: check_policy_config(shared, is_first_policy=False))
    assert "One release key lists toy and widget" in error
    separate = replace(shared, release_keys=(*listing(), *listing("other", "toy")))
    check_policy_config(separate, is_first_policy=False)


def test_moving_a_key_to_another_product_is_shown_as_weakening() -> None:
    old, new = (replace(POLICY, release_keys=listing(products=text)) for text in ("widget", "toy"))
    [shown] = compare_policies(ROOT, old, ROOT, new)
    assert shown.weakens
    assert "(previously widget)" in change_text(shown)


def check_listing(earlier: list[tuple[ReleaseKey, ...]], proposed: tuple[ReleaseKey, ...]) -> None:
    """Adopt a policy for each of the ``earlier`` listings, and check the next proposal as a signer does."""
    org = org_from_file(FILE.replace('"widget", "gadget"', '"widget", "gadget", "toy"'))
    for release_keys in earlier:
        org.change(release_keys=release_keys)
    config = replace(policy_config_of(org.state.root, org.state.policy), release_keys=proposed)
    proposal = draft_change(config, PolicyEditOptions(), (), context_of(org), at=org.now)
    check_change(proposal, context_of(org), at=org.now)


@pytest.mark.parametrize(
    "earlier",
    [
        pytest.param([listing(products="toy")], id="moved"),
        pytest.param([listing(products="toy"), (), listing("other")], id="moved after a gap"),
        pytest.param([listing(products="widget toy")], id="formerly shared"),
        pytest.param([listing(), listing(products="toy"), listing(), ()], id="moved there and back"),
    ],
)
def test_a_key_that_another_product_ever_had_is_refused(earlier: list[tuple[ReleaseKey, ...]]) -> None:
    assert "listed this release key for toy" in error_of(lambda: check_listing(earlier, listing()))


def test_a_key_can_return_to_its_own_product() -> None:
    check_listing([listing(), listing("other", "toy")], listing())


def test_a_release_key_is_revoked_by_its_fingerprint() -> None:
    org = org_from_file()
    org.change(release_keys=listing())
    policy = draft_edit(org, revoke=names(fingerprint(key("release")))).policy
    assert policy.release_keys == ()
    assert [revoked_key.id for revoked_key in policy.revoked_keys] == [key("release").id]


@pytest.mark.parametrize(("keys", "is_warned"), [("erin/phone", True), ("erin erin/phone", False)])
def test_a_proposal_warns_if_a_product_with_a_threshold_key_needs_a_phone(keys: str, is_warned: bool) -> None:
    engineers = (member for member in POLICY.signers if "security" not in member.roles)
    signers = (*engineers, signer(keys, "security"))
    policy = replace(POLICY, signers=signers, **with_threshold_keys(widget="alice bob"))
    texts = notice_texts(find_release_key_warnings(POLICY, policy))
    assert len(texts) == (1 if is_warned else 0)
    assert all(text.startswith("No regular release of widget can be") for text in texts)
