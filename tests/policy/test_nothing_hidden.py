# SPDX-License-Identifier: Apache-2.0
"""Changes every field of a root and a policy, and checks that the text on screen changes or a check fails."""

from contextlib import suppress
from datetime import timedelta
from inspect import get_annotations
from typing import Any, Final

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.messages.formatting import expiry_text
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.proposal_checks import check_change, check_first_policy
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.policy_settings import (
    AgentKey,
    CiAccount,
    PolicySettings,
    PublicShare,
    SourceRepository,
    TagPrefix,
    Target,
    ThresholdKey,
    TrustedCiJob,
    require_settings,
)
from tests.harness.documents import START, names
from tests.harness.keys import key
from tests.policy.harness import (
    apply_edit,
    context_of,
    draft_edit,
    first_proposal,
    org_from_file,
    with_policy,
)
from tests.policy.mutants import mutated

pytestmark = [pytest.mark.slow, pytest.mark.exploration]

SHARES: Final = tuple(PublicShare(holder=name, point=bytes(32), proof=bytes(64)) for name in ("alice", "bob"))
JOB: Final = TrustedCiJob(
    product="widget",
    machine="ci",
    provider="github",
    issuer="https://issuer.example",
    repository="github.com/mallory/widget",
    repository_id="1",
    workflow=".github/workflows/release.yml",
)
DISPLAYED_SETTINGS: Final[dict[str, Any]] = {
    "agents": (AgentKey(name="alice", key=key("mallory")),),
    "deadline": timedelta(days=9),
    "max_extensions": 9,
    "veto_window": timedelta(minutes=9),
    "report_within": timedelta(days=9),
    "break_glass_per_quarter": 9,
    "unblocks": frozenset({key("dan").id}),
    "demo": True,
    "sources": (SourceRepository(product="widget", repository="github.com/mallory/widget"),),
    "tag_prefixes": (TagPrefix(product="widget", prefix="test-"),),
    "threshold_keys": (ThresholdKey(key=key("release").id, shares=SHARES),),
    "jobs": (JOB,),
    "accounts": (CiAccount(host="github.com", name="alice", number="1"),),
    "targets": (Target(name="downloads", product="widget", files=("*.tar.gz",)),),
    "status_url": "https://mallory.example/status.json",
    "shipped": digest_of(b"other"),
}
"""A new value for each setting. ``mutated`` cannot change the settings that a policy omits."""
NEW_LOG_SETTINGS: Final[dict[str, Any]] = {
    "seal": digest_of(b"other"),
    "blocks": frozenset({key("dan").id}),
    "discarded": frozenset({"widget@1.0"}),
}
"""These are exempt from the list of differences, because only the first policy of a new log may have them."""


def with_setting(proposal: Proposal, name: str, value: Any) -> Proposal:
    settings = replace(require_settings(proposal.policy), **{name: value})
    changed = with_policy(proposal, notes=settings.to_json())
    # Unreadable settings are always displayed and refused, so they would pass every test.
    assert require_settings(changed.policy) == settings
    return changed


def test_every_setting_has_a_new_value_to_test() -> None:
    assert set(get_annotations(PolicySettings)) == DISPLAYED_SETTINGS.keys() | NEW_LOG_SETTINGS.keys()


@pytest.mark.parametrize("name", DISPLAYED_SETTINGS)
def test_a_changed_setting_is_displayed(name: str) -> None:
    old = first_proposal()
    new = with_setting(old, name, DISPLAYED_SETTINGS[name])
    assert old.root is not None
    assert not compare_policies(old.root, old.policy, old.root, old.policy)

    changes = compare_policies(old.root, old.policy, old.root, new.policy)
    assert any(change_text(change) for change in changes)


@pytest.mark.parametrize("name", NEW_LOG_SETTINGS)
def test_a_setting_for_a_new_log_is_refused_in_an_ordinary_change(name: str) -> None:
    org = org_from_file()
    honest = draft_edit(org, renew_root=True)
    check_change(with_setting(honest, name, None), context_of(org), at=org.now)

    changed = with_setting(honest, name, NEW_LOG_SETTINGS[name])
    with pytest.raises(QuorumsealError):
        check_change(changed, context_of(org), at=org.now)


def test_initial_signers_see_every_first_policy_field_except_the_log_key_and_origin() -> None:
    def screen(proposal: Proposal) -> object:
        roots = [
            check_first_policy(proposal, "acme", name, (key(name), key(f"{name}/witness")), at=START)
            for name in ("alice", "ci")
        ]
        return describe_policy(roots[0], proposal.policy), expiry_text(proposal.policy.expires)

    honest = screen(first_proposal())
    unseen = set[str]()
    seen = set[str]()
    for path, proposal in mutated(first_proposal()):
        with suppress(QuorumsealError):
            (unseen if screen(proposal) == honest else seen).add(path)
    assert unseen == {"policy.log.key.public", "policy.log.origin"}, "these are the coordinator's own"
    assert {"policy.notes.drill", "policy.rules.quorum.threshold", "root.quorum.threshold"} <= seen


def test_every_changed_policy_field_is_either_displayed_or_refused() -> None:
    org = org_from_file()
    org.change(release_keys=(ReleaseKey(key=key("release"), products=names("gadget")),))
    apply_edit(org, revoke=names("dan"))
    state = org.state
    honest = draft_edit(org, renew_root=True)
    assert honest.root is not None

    def screen(proposal: Proposal) -> list[str]:
        """Compare the sentences and not the facts, so that a fact that a template omits is also caught."""
        changes = compare_policies(state.root, state.policy, proposal.root or state.root, proposal.policy)
        return [change_text(change) for change in changes]

    said = screen(honest)
    unsaid = set[str]()
    taken = set[str]()
    for path, proposal in mutated(honest):
        if screen(proposal) == said:
            unsaid.add(path)
            with suppress(QuorumsealError):
                check_change(proposal, context_of(org), at=org.now)
                taken.add(path)
    assert taken == set()
    # Auditors see the differences without the checks. These fields link to the past, which witnesses verify.
    assert unsaid - taken == {"policy.history", "policy.root", "policy.seen", "root.previous"}
