# SPDX-License-Identifier: Apache-2.0
"""Says who signed a policy and what it changes.

One stolen key is enough to propose a policy. A summary therefore has only fixed words and signers' names,
and never a setting's value, which could be a phishing link. Every change that is not named is counted.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from quorumseal.kernel.policy import Action, Policy, Root
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.proofs.signatures.dsse import Signature
from quorumseal.statements.policy_settings import has_readable_settings
from quorumseal.terminal.formatting import count_text, names_text

_MEMBERSHIP_VERBS: Final = {"signer_added": "adds", "signer_removed": "removes"}
_KEY_CHANGES: Final = ("key_added", "key_removed", "key_revoked", "passkey_added")


def name_signers(signatures: Iterable[Signature], root: Root) -> list[str]:
    """Return the administrators who made these signatures, which the coordinator has already verified."""
    key_ids = {signature.keyid for signature in signatures}
    return sorted(signer.name for signer in root.signers if any(key.id in key_ids for key in signer.keys))


def summarize_changes(old_root: Root, old: Policy, new_root: Root, new: Policy) -> list[str]:
    """Return a sentence for each kind of change."""
    if not has_readable_settings(old) or not has_readable_settings(new):
        return ["The coordinator's version of Quorumseal cannot read what it changes."]

    changes = compare_policies(old_root, old, new_root, new)
    signers = {signer.name for signer in (*old.signers, *new.signers)}
    added_or_removed = {change.about for change in changes if change.kind in _MEMBERSHIP_VERBS}

    named = defaultdict(set)
    unnamed = 0
    for change in changes:
        if change.kind in _MEMBERSHIP_VERBS:
            named[_MEMBERSHIP_VERBS[change.kind]].add(change.about)
        elif change.kind == "signer":
            named["changes the roles of"].add(change.about)
        elif change.kind in _KEY_CHANGES and change.about in signers:
            if change.about not in added_or_removed:
                named["changes the keys of"].add(change.about)
        elif change.kind == "expires":
            named["changes"].add("the expiry date")
        elif change.about == "root":
            named["changes"].add("the root of trust")
        elif change.about in list(Action):
            named["changes the rules for"].add(change.about)
        else:
            unnamed += 1

    sentences = [f"It {verb} {names_text(sorted(names))}." for verb, names in named.items()]
    if unnamed:
        sentences.append(f"It makes {count_text(unnamed, 'change')} to other parts of the policy.")
    return sentences
