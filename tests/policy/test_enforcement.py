# SPDX-License-Identifier: Apache-2.0
"""Each function that accepts a proposal or a policy file applies the shared checks."""

from datetime import timedelta

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.signers import MAX_SIGNERS
from quorumseal.policy.bootstrap import preview_first_policy, read_initial_signers
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.proposal_builder import DraftBase, draft, keyring_of
from quorumseal.policy.proposal_checks import MAX_POLICY_LIFETIME, check_change, check_first_policy
from tests.harness.documents import DAY, START, names
from tests.harness.keys import key
from tests.kernel.results import MALFORMED, answer
from tests.policy.harness import (
    FILE,
    context_of,
    draft_edit,
    error_of,
    first_proposal,
    org_from_file,
    with_policy,
)

ALICES_KEYS = (key("alice"), key("alice/witness"))


@pytest.mark.parametrize("lifetime", [timedelta(0), MAX_POLICY_LIFETIME + DAY], ids=["expired", "too long"])
def test_a_signer_refuses_a_change_that_has_expired_or_lasts_over_two_years(lifetime: timedelta) -> None:
    org = org_from_file()
    proposal = with_policy(draft_edit(org), expires=org.now + lifetime)
    error = error_of(lambda: check_change(proposal, context_of(org), at=org.now))
    assert "not within the next two years" in error


def test_no_change_is_drafted_while_the_current_settings_are_unreadable() -> None:
    """The draft would silently drop the settings that this version does not know."""
    org = org_from_file()
    org.change_by_newer_version()
    config = read_policy_config(FILE)
    assert (
        answer(draft_change, config, PolicyEditOptions(), (), context_of(org), at=org.now)
        == "policy.unreadable"
    )


def test_a_key_that_is_not_blocked_cannot_be_unblocked() -> None:
    org = org_from_file()
    assert "Cannot unblock dan" in error_of(lambda: draft_edit(org, unblock=names("dan")))


def test_an_initial_signer_refuses_a_first_policy_without_a_root() -> None:
    proposal = replace(first_proposal(), root_payload=None)
    error = error_of(lambda: check_first_policy(proposal, "acme", "alice", ALICES_KEYS, at=START))
    assert "does not create acme" in error


def test_an_initial_signer_refuses_a_first_policy_that_uses_a_signing_key_as_an_agent_key() -> None:
    honest = first_proposal()
    assert honest.root is not None
    keyring = keyring_of(honest.policy)
    keyring = replace(keyring, agents={**keyring.agents, "ci": key("ci")})
    hostile = draft(policy_config_of(honest.root, honest.policy), keyring, DraftBase(), at=START)
    assert (
        answer(check_first_policy, hostile, "acme", "alice", ALICES_KEYS, at=START)
        == "proposal.invalid agents"
    )


def test_nobody_is_invited_whose_name_is_too_long_for_a_witness() -> None:
    file = FILE.replace("acme", "a" * 64)
    assert read_initial_signers(file.replace("rita", "r" * 63))
    assert answer(read_initial_signers, file.replace("rita", "r" * 64)) == MALFORMED


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('without_keys = ["pat"]', 'without_keys = ["pat", "zoe"]', "without_keys lists zoe"),
        ("[root]", '[witnesses]\nmembers = ["bob", "zoe"]\nthreshold = 1\n[root]', "[witnesses] lists zoe"),
    ],
)
def test_previewing_the_first_policy_refuses_a_file_with_an_unknown_name(
    old: str, new: str, message: str
) -> None:
    config = read_policy_config(FILE.replace(old, new))
    assert message in error_of(lambda: preview_first_policy(config, at=START))


def test_people_and_machines_together_cannot_exceed_the_limit_on_signers() -> None:
    machines = "".join(f"machine{number} = []\n" for number in range(MAX_SIGNERS - 1))
    file = FILE.replace("[machines]\n", f"[machines]\n{machines}")
    assert "at most 1,000 signers" in error_of(lambda: read_initial_signers(file))
