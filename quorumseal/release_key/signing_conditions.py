# SPDX-License-Identifier: Apache-2.0
"""The conditions under which a release key may sign.

Third-party tools accept a release key's signature indefinitely, so these conditions are stricter than the
checks of ``quorumseal verify``.
"""

from datetime import timedelta
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.signers import Key, load_key
from quorumseal.kernel.tally import count
from quorumseal.policy.fingerprints import read_fingerprint
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.statements.notes import request_notes, require_readable
from quorumseal.statements.policy_settings import is_demo, settings_of

MAX_STATUS_AGE: Final = timedelta(hours=2)
"""The maximum age of a witnessed status. A malicious coordinator can hide a revocation for this long."""
OUTDATED: Final = "release_key.outdated"


def find_release_key(policy: Policy, product: str) -> PublicKey | None:
    """Return the product's release key, or None if the policy has no usable release key for the product."""
    for listed in policy.release_keys:
        if product not in listed.products:
            continue
        key = load_key(listed.key)
        if key is not None and key.is_plain:
            return key
    return None


def check_may_sign(key: PublicKey, ceremony: Ceremony, newest: Policy, *, for_demo: bool = False) -> None:
    """Raise an error unless the newest policy assigns the product to ``key`` and would approve the release.

    The caller must already have verified that the release is valid. The approvals are counted again under the
    newest policy, because a malicious coordinator could backdate approvals from signers who were removed.
    Break-glass releases are never signed. A key share that was created in a demo (``for_demo``) signs only
    demo releases, and no other key signs them, even if a later policy is no longer a demo.

    A key that the policy lists for several products signs nothing. Other tools cannot tell products apart, so
    the product with the weakest rule could get signatures for the file names and images of all the others.
    """
    request = ceremony.request
    release = f"{request.product} {request.version}"

    products: set[str] = set()
    for listed in newest.release_keys:
        if listed.key == Key.of(key):
            products.update(listed.products)
    if products != {request.product}:
        shown = read_fingerprint(key.fingerprint)
        reason = f"The policy does not assign the key {shown} to {request.product} alone"
        next_step = "Each product needs its own release key. To see the keys in the policy, run:"
        raise UserFacingError(
            "release_key.not_allowed", reason, next_step, cause="product", command="quorumseal policy show"
        )

    if request.action is not Action.RELEASE:
        reason = f"{release} is not fully approved, and a release key's signature never expires"
        next_step = "Request the regular approvals for the release first."
        raise UserFacingError("release_key.not_allowed", reason, next_step, cause="provisional")

    try:
        for notes in (settings_of(newest), settings_of(ceremony.policy), request_notes(request)):
            require_readable(notes)
    except QuorumsealError as error:
        reason = f"This version of Quorumseal cannot fully read the policy or the request for {release}"
        next_step = "Upgrade Quorumseal on the coordinator and on the computers that hold the release key."
        raise UserFacingError(error.code, reason, next_step) from None

    if is_demo(newest) != for_demo or is_demo(ceremony.policy) != for_demo:
        reason = "A demo's key signs only demo releases, and a real release key signs none"
        raise UserFacingError("release_key.not_allowed", reason, "Create a real organization.", cause="demo")

    if not count(ceremony, newest).is_approved:
        reason = f"The approvers of {release} do not form a quorum under the active policy"
        next_step = "Request the same version with the same files again, and have it approved."
        raise UserFacingError(OUTDATED, reason, next_step)
