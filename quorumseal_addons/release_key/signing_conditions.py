# SPDX-License-Identifier: Apache-2.0
"""When a release key may sign.  Its signatures never lapse, so it asks for more than ``verify`` does."""

from datetime import timedelta
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.signers import Key, load_key
from quorumseal.kernel.tally import count
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules.notes import request_notes, require_readable
from quorumseal.rules.policy_settings import is_demo, settings_of

MAX_STATUS_AGE: Final = timedelta(hours=2)
"""For so long after witnesses last vouched for the log, a coordinator could hide a revocation."""
OUTDATED: Final = "release_key.outdated"


def find_release_key(policy: Policy, product: str) -> PublicKey | None:
    keys = (load_key(key.key) for key in policy.release_keys if product in key.products)
    return next((key for key in keys if key is not None and key.is_plain), None)


def check_may_sign(key: PublicKey, ceremony: Ceremony, newest: Policy) -> None:
    """Refuse a release that the newest policy does not give to this key, or would not approve.

    The caller has proved that it stands.  But the coordinator dates the log, so only today's people count.
    """
    request = ceremony.request
    release = f"{request.product} {request.version}"
    if not any(
        release_key.key == Key.of(key) and request.product in release_key.products
        for release_key in newest.release_keys
    ):
        reason = f"The policy does not let the key {key.fingerprint} sign {request.product}"
        raise UserFacingError(
            "release_key.product", reason, "See which key does:", command="quorumseal policy show"
        )
    if request.action is not Action.RELEASE:
        reason = f"{release} has no full approval, and a release key's signature never lapses"
        raise UserFacingError("release_key.provisional", reason, "Have it ratified first.")
    try:
        for notes in (settings_of(newest), settings_of(ceremony.policy), request_notes(request)):
            require_readable(notes)
    except QuorumsealError as error:
        reason = f"This version of Quorumseal cannot read all of the policy and the request for {release}"
        next_step = "Upgrade Quorumseal on the coordinator and on the machines that hold the release key."
        raise UserFacingError(error.code, reason, next_step) from None
    if is_demo(newest):
        raise UserFacingError("release_key.demo", "A demo gets no signature", "Found a real organization.")
    if not count(ceremony, newest).is_approved:
        reason = f"Those who approved {release} are no quorum under today's policy"
        raise UserFacingError(OUTDATED, reason, "Release its files again as a new version.")
