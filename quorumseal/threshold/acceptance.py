# SPDX-License-Identifier: Apache-2.0
"""Counts a release's approvals as a holder does, without trusting the policy administrators.

The administrators can add an outsider to any role, or relax any rule. A holder therefore starts from the
policy that its own operator accepted, and applies every later policy only as a further restriction. Removals
and stricter rules take effect at once. Anything else takes effect when the operator accepts again.

The functions here take the list of *policies* from the accepted one to the active one, oldest first.
"""

from collections.abc import Sequence

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.ceremony import Ceremony, SignedDecision
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.tally import count
from quorumseal.rules.version_conflicts import has_same_terms
from quorumseal.statements.policy_settings import unblocks_of


class Approver(Frozen):
    """A key that can approve in one role, and the name of its owner."""

    role: str
    name: str
    is_machine: bool
    key: Key


def accepted_approvers(policies: Sequence[Policy], product: str) -> frozenset[Approver]:
    """Return the approvers that the accepted policy's release rule names, and that no later policy changed.

    A key that was removed and put back, or blocked and unblocked, does not count until it is accepted again.
    A passkey never counts, because the coordinator serves the page that chooses what a passkey signs.
    """
    accepted, *later = policies
    if (rule := accepted.find_rule(Action.RELEASE, product)) is None:
        return frozenset()
    unblocked = {key for policy in later for key in unblocks_of(policy)}
    return frozenset(
        Approver(role=role, name=signer.name, is_machine=signer.machine, key=key)
        for signer in accepted.signers
        if not (signer.machine and signer.roles & rule.requesters)  # Specification rule C4 excludes these.
        if all((signer.name in policy.persons) != signer.machine for policy in later)
        for role in signer.roles & {requirement.role for requirement in rule.quorum}
        for key in signer.keys
        if not key.is_passkey and key.id not in unblocked
        if all(role in policy.roles_held(signer.name, key) for policy in later)
    )


def check_accepted(ceremony: Ceremony, policies: Sequence[Policy], blocked: frozenset[str]) -> None:
    """Raise ``share.unaccepted`` unless accepted approvers form a quorum under every one of the policies.

    Args:
        ceremony: A regular release whose signatures have been verified.
        policies: The policies from the accepted one to the active one.
        blocked: The IDs of the blocked keys, whose approvals do not count.
    """
    request = ceremony.request
    own = ceremony.policy
    require(has_same_terms(request, own, policies[0]), "share.unaccepted")
    approvers = accepted_approvers(policies, request.product)

    def narrow(signed: SignedDecision) -> SignedDecision:
        if not isinstance(approval := signed.decision, Approval):
            return signed
        # A machine signer that is listed as a person downloads files, instead of comparing its own builds.
        owner = approval.signer, approval.signer not in own.persons, signed.key
        held = (known for known in approvers if (known.name, known.is_machine, known.key) == owner)
        roles = approval.roles & {approver.role for approver in held}
        return replace(signed, decision=replace(approval, roles=roles))

    narrowed = replace(ceremony, decisions=tuple(map(narrow, ceremony.decisions)))
    for rule in {policy.find_rule(Action.RELEASE, request.product) for policy in policies}:
        if rule is None or ceremony.rule is None:
            raise QuorumsealError("share.unaccepted")
        # The request is judged by its own policy, so that a new requester or CI job needs no acceptance.
        counting = replace(own, rules=(replace(rule, requesters=ceremony.rule.requesters),))
        require(count(narrowed, counting, blocked).is_approved, "share.unaccepted")
