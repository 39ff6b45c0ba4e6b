# SPDX-License-Identifier: Apache-2.0
"""Changes every field of a root and a policy, and checks that the text on screen changes or a check fails."""

from contextlib import suppress

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.messages.formatting import expiry_text
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.proposal_checks import check_change, check_first_policy
from quorumseal.rules.proposals import Proposal
from tests.harness.documents import START, names
from tests.harness.keys import key
from tests.policy.harness import (
    apply_edit,
    context_of,
    draft_edit,
    first_proposal,
    org_from_file,
)
from tests.policy.mutants import mutated

pytestmark = [pytest.mark.slow, pytest.mark.exploration]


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
