# SPDX-License-Identifier: Apache-2.0
"""Reports which kinds of key a quorum depends on: classical keys, and keys that sign without a touch.

A classical key is one without a second key for ML-DSA-44, so a quantum computer could forge its signatures.
The warnings about classical keys stay silent in the two normal situations: an organization in which every key
is hybrid, and the day-to-day policy changes of an organization that has not started to use hybrid keys.
"""

from collections.abc import Callable, Iterator, Set

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action, LogConfig, Policy, Root, Rule
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.root_chain import open_chain
from quorumseal.kernel.signers import Key
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.report_types import PolicyNotice, notice
from quorumseal.policy.satisfiability import can_reach_quorum, rules_for
from quorumseal.replay import index_keys
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.rules.proposals import Proposal


def describe_touch(root: Root, policy: Policy) -> list[PolicyNotice]:
    """Say which quorums a script could fill, because they need no touch, and what a touch does not prove."""
    # Only security keys and passkeys have an application, and only their signatures record a touch.
    quorums = _quorums_within_reach(root, policy, lambda key: key.application is None)
    summary = notice("touchless_quorums", quorums=quorums) if quorums else notice("touch_required")
    return [summary, notice("touch_proves_little")]


def warn_of_classical_quorums(root: Root, policy: Policy) -> list[PolicyNotice]:
    """Return at most one warning, which names all the quorums that classical keys can fill."""
    if not any(key.is_hybrid for signer in (*root.signers, *policy.signers) for key in signer.keys):
        return [notice("all_keys_classical")]
    quorums = _quorums_within_reach(root, policy, lambda key: not key.is_hybrid)
    if sum(not witness.key.is_hybrid for witness in policy.log.witnesses) >= policy.log.threshold:
        quorums.append(policy.log)
    return [notice("classical_quorums", quorums=quorums)] if quorums else []


def warn_of_classical_signatures(
    proposal: Proposal, context: PolicyContext, own_keys: Set[Key]
) -> Iterator[PolicyNotice]:
    """Warn an administrator who is about to sign a proposal with ``own_keys`` about its classical parts."""
    state, root = context.state, proposal.root or context.state.root
    signatures = [(root, proposal.policy_signatures), (state.root, proposal.root_signatures)]
    for signing_root, on_document in signatures if proposal.root else signatures[:1]:
        key_ids = {signature.keyid for signature in on_document}
        signed = {key for key in signing_root.keys if key.id in key_ids or key in own_keys}
        hybrid = {key for key in signed if key.is_hybrid}
        is_complete = _can_administer(signing_root, signed.__contains__)
        is_avoidable = _can_administer(signing_root, _is_hybrid)
        if is_complete and is_avoidable and not _can_administer(signing_root, hybrid.__contains__):
            yield notice("classical_completion")
            break
    # A forger could have inserted the active policy, which hybrid signatures would now endorse (limit 16).
    previous = context.history.find(index_keys.POLICIES, newest=2)[0]
    previous_root = load_policy(context.history, previous.entry.policy).root
    if _can_administer(root, _is_hybrid) and not open_chain(state.signed, previous_root.digest)[1]:
        yield notice("classical_predecessor")


def _is_hybrid(key: Key) -> bool:
    return key.is_hybrid


def _can_administer(root: Root, is_usable: Callable[[Key], bool]) -> bool:
    return sum(any(map(is_usable, signer.keys)) for signer in root.signers) >= count_seats(root.quorum)


def _quorums_within_reach(
    root: Root, policy: Policy, is_usable: Callable[[Key], bool]
) -> list[Rule | Root | LogConfig]:
    """Return the rules (merged into one for each action) and the root whose quorums usable keys can fill."""
    signers = [signer for signer in policy.signers if any(map(is_usable, signer.keys))]
    reachable = [rule for rule in policy.rules if can_reach_quorum(rule, signers)]
    quorums: list[Rule | Root | LogConfig] = [
        replace(rules[0], products=frozenset(product for rule in rules for product in rule.products))
        for action in Action
        if (rules := rules_for(action, reachable))
    ]
    return [*quorums, root] if _can_administer(root, is_usable) else quorums
