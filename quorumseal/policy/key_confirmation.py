# SPDX-License-Identifier: Apache-2.0
"""Decides whether the new keys in a proposal are known to belong to the people under whose names they appear.

The coordinator can enroll its own keys under any name, and a thief with one administrator's laptop can
propose them. Every administrator therefore gets a *reply* from the owner of the new keys, with the owner's
name and the fingerprint of one new key. All keys in an enrollment have signed it, so that fingerprint covers
the other keys. A reply never confirms the keys of another name, and no screen shows the expected fingerprint,
because an administrator could copy it from there instead of asking the owner.

A rotation needs no reply, because the owner's earlier key vouches for it. A person's new keys are confirmed
together, by one such enrollment or else by replies. If the two could be mixed, a thief could add a key for
which a stolen key vouches, and the owner's genuine reply would seem to confirm that key too.
"""

import re
from collections.abc import Collection, Mapping, Sequence, Set
from typing import Final, cast

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.signers import Key
from quorumseal.policy.fingerprints import fingerprint, joint_fingerprint, read_fingerprint
from quorumseal.policy.key_and_release_history import find_owners
from quorumseal.policy.proposal_builder import Keyring, keyring_of
from quorumseal.policy.proposal_review import ProposalReview, new_offline_keys
from quorumseal.policy.report_types import PolicyChange, PolicyError, change, notice, unsafe
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.rules.proposals import Enrollment, Proposal
from quorumseal.statements.policy_settings import unblocks_of

_UNCONFIRMED_KINDS: Final = {
    "key_added": "keys_unconfirmed",
    "passkey_added": "passkey_unconfirmed",
    "second_key_added": "keys_unconfirmed",
    "second_key_removed": "second_key_unconfirmed",
    "second_key_replaced": "second_key_unconfirmed",
    "root_key_added": "offline_key_unconfirmed",
    "everyday_key_in_root": "root_key_unconfirmed",
}
"""The kinds of change that show a new fingerprint, each with the kind that says the same without it."""


class Reply(Frozen, kw_only=False):
    """What the owner of a new key tells the administrators. ``str()`` returns the line to send."""

    name: str
    fingerprint: str
    code: str | None = None
    """The verification code of the owner's log. A phone has none, and none is read aloud."""

    def __str__(self) -> str:
        return "/".join(part for part in (self.name, self.fingerprint, self.code) if part)


def find_reply(text: str) -> Reply | None:
    """Parse ``NAME/FINGERPRINT`` or ``NAME/FINGERPRINT/CODE``, or return None for any other text."""
    match = re.fullmatch(r"([\w.-]+)/(.+?)(?:/([0-9]+:[0-9\s-]+))?", text.strip(), re.ASCII)
    if match is None:
        return None

    name, typed_fingerprint, code = match.groups()
    digits = read_fingerprint(typed_fingerprint)
    if not re.fullmatch("[0-9]{5}(-[0-9]{5}){9}", digits):
        return None
    return Reply(name, digits, code)


def confirmed_among(
    name: str, signing_keys: Collection[Key], agent_key: Key | None, replies: Collection[Reply]
) -> set[Key]:
    """Return the keys that this signer's replies cover: a passkey, or a signing key with the agent key."""
    confirmed = set()
    for key in signing_keys:
        if key.is_passkey and _has_replied(name, fingerprint(key), replies):
            confirmed.add(key)
        if agent_key and _has_replied(name, joint_fingerprint(key, agent_key), replies):
            confirmed |= {key, agent_key}
    return confirmed


def _has_replied(name: str, digits: str, replies: Collection[Reply]) -> bool:
    return any((reply.name, reply.fingerprint) == (name, digits) for reply in replies)


def check_replies_listed(proposal: Proposal, replies: Collection[Reply]) -> None:
    """Reject a proposal unless it lists the keys of each reply under the name in that reply."""
    keyring = keyring_of(proposal.policy)
    administrators = proposal.root.signers if proposal.root else ()

    for reply in sorted(replies, key=str):
        in_root = (key for signer in administrators if signer.name == reply.name for key in signer.keys)
        keys = {*keyring.keys_of(reply.name), *in_root}
        is_listed = confirmed_among(reply.name, keys, keyring.agents.get(reply.name), [reply])
        if not is_listed and reply.fingerprint not in map(fingerprint, keys):
            raise unsafe("confirmed_key_missing", name=reply.name)


def find_unconfirmed_keys(
    proposal: Proposal,
    state: LogState,
    history: LogHistory,
    enrollments: Sequence[Enrollment],
    replies: Collection[Reply],
    *,
    must_reply: Set[str] = frozenset(),
) -> dict[str, set[Key]]:
    """Return, by name, the new keys that no reply covers, unless an earlier key vouches for all of them.

    A reply confirms exactly the keys that it covers. An enrollment confirms nothing if it is by invitation or
    has a retired key, because the coordinator could replay an old one. Each key counts only for the purpose
    that its owner gave it. ``enrollments`` must have verified signatures. The old keys of the signers in
    ``must_reply`` vouch for nothing.
    """
    old = keyring_of(state.policy)
    new = keyring_of(proposal.policy)
    still_blocked = state.blocked - unblocks_of(proposal.policy)
    suspect = {key.id for key in proposal.policy.revoked_keys} | still_blocked
    offline = new_offline_keys(proposal.root or state.root, proposal.policy, state)
    offline_owners = {owner for owner, _ in offline}

    # Offline keys are never enrolled, so only a reply can confirm them.
    vouched_for = set()
    for enrollment in enrollments:
        name = enrollment.name
        if name in must_reply or name in offline_owners:
            continue

        valid = {key for key in old.keys_of(name) if key.id not in suspect}
        has_all_keys = _added_keys(name, old, new) <= _listed_as_enrolled(enrollment, new)
        if has_all_keys and _can_confirm(enrollment, valid, old, history):
            vouched_for.add(name)

    unconfirmed = {}
    for name in sorted((new.signing.keys() | offline_owners) - vouched_for):
        missing = _added_keys(name, old, new)
        missing -= confirmed_among(name, new.signing.get(name, ()), new.agents.get(name), replies)
        for owner, key in offline:
            if owner == name and not _has_replied(name, fingerprint(key), replies):
                missing.add(key)

        if missing:
            unconfirmed[name] = missing
    return unconfirmed


def _added_keys(name: str, old: Keyring, new: Keyring) -> set[Key]:
    """Return the keys that a signer gains, or that get another purpose."""
    added = set(new.signing.get(name, ())) - set(old.signing.get(name, ()))
    agent_key = new.agents.get(name)
    if agent_key and agent_key != old.agents.get(name):
        added.add(agent_key)
    return added


def _can_confirm(enrollment: Enrollment, valid: Set[Key], old: Keyring, history: LogHistory) -> bool:
    """Return whether a valid signing key vouches for an enrollment whose new keys were never listed."""
    # The agent key cannot vouch, because it has no passphrase.
    if enrollment.voucher == old.agents.get(enrollment.name):
        return False
    if not _is_vouched(enrollment, valid):
        return False

    new_ids = {key.id for key in enrollment.keys} - {key.id for key in old.keys_of(enrollment.name)}
    return not find_owners(history, new_ids)


def _listed_as_enrolled(enrollment: Enrollment, keyring: Keyring) -> set[Key]:
    """Return the enrolled keys that a keyring lists for the purpose that their owner gave them."""
    as_signing_key = set(keyring.signing.get(enrollment.name, ())) & {enrollment.key}
    as_agent_key = set(enrollment.keys[1:]) & {keyring.agents.get(enrollment.name)}
    return as_signing_key | as_agent_key


def _is_vouched(enrollment: Enrollment, valid: Set[Key]) -> bool:
    """Return whether one of its signer's valid keys vouches for an enrollment.

    If the signer has or gains a hybrid key, a classical key alone is not enough for an agent's enrollment.
    Otherwise, an attacker who forges classical signatures could enroll hybrid keys of their own.
    """
    if enrollment.voucher not in valid:
        return False
    if enrollment.agent_key is None:
        return True

    has_hybrid_proof = any(key.is_hybrid for key in {enrollment.voucher, *enrollment.keys} & valid)
    involves_hybrid = any(key.is_hybrid for key in (*enrollment.keys, *valid))
    return has_hybrid_proof or not involves_hybrid


def check_all_confirmed(unconfirmed: Collection[str], replies: Collection[Reply]) -> None:
    """Raise ``enrollment.unconfirmed`` if ``find_unconfirmed_keys`` has returned any name."""
    for name in unconfirmed:
        if any(reply.name == name for reply in replies):
            raise PolicyError("enrollment.unconfirmed", "reply_insufficient", name=name)
        raise PolicyError("enrollment.unconfirmed", "enrollment_unconfirmed", name=name)


def hide_keys(review: ProposalReview, unconfirmed: Mapping[str, Set[Key]]) -> ProposalReview:
    """Return a review that neither shows the unconfirmed keys, nor asks the signer to compare them.

    A removal is never rewritten, even if the proposal gives the same key to someone else.
    """
    hidden = [key for keys in unconfirmed.values() for key in keys]
    differences: list[PolicyChange] = []
    for difference in review.differences:
        if difference.kind not in _UNCONFIRMED_KINDS or difference.facts["key"] not in hidden:
            differences.append(difference)
            continue
        redacted = _without_fingerprint(difference)
        if redacted not in differences:
            differences.append(redacted)

    unknowns = []
    for unknown in review.unknowns:
        if unknown.kind != "confirm_new_keys":
            unknowns.append(unknown)
            continue
        owners = set(cast("list[str]", unknown.facts["names"]))
        if names := sorted(owners - unconfirmed.keys()):
            unknowns.append(notice("confirm_new_keys", names=names))

    return replace(review, differences=tuple(differences), unknowns=tuple(unknowns))


def _without_fingerprint(difference: PolicyChange) -> PolicyChange:
    kind = _UNCONFIRMED_KINDS[difference.kind]
    if difference.kind == "passkey_added":  # The text names the page at which the passkey is registered.
        return replace(difference, kind=kind)

    owner = difference.facts.get("name", difference.about)
    return change(kind, difference.about, name=owner, weakens=True)
