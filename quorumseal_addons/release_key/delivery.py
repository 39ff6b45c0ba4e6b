# SPDX-License-Identifier: Apache-2.0
"""Has each release that stands signed, and publishes only what follows from its request."""

import logging
import threading
from collections.abc import Mapping
from datetime import timedelta
from functools import partial
from typing import Final

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.addon_api.release_exporters import publish_beside
from quorumseal.errors import BadSignatureError, UserFacingError
from quorumseal.kernel.signers import Key
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.notes import require_readable
from quorumseal.rules.state import LogState, find_witnessed_status
from quorumseal_addons.release_key import DIRECTORY
from quorumseal_addons.release_key.signatures import files_of, messages_of
from quorumseal_addons.release_key.signing_conditions import (
    MAX_STATUS_AGE,
    OUTDATED,
    check_may_sign,
    find_release_key,
)
from quorumseal_addons.release_key.signing_protocol import SignRequest, ask, read_command, wrong_answer
from quorumseal_addons.release_key.threshold.key_manager import ThresholdKeyManager

_MISSED_FOR: Final = timedelta(days=7)
"""So long it is a trouble that a release can get no signature.  A new key meets many older ones."""


def deliver(host: SubscriberHost, stop: threading.Event, key_manager: ThresholdKeyManager) -> None:
    publish_beside(host, DIRECTORY, partial(make_files, host, keeper=key_manager), stop, edition=edition_of)


def edition_of(state: LogState, ceremony_state: CeremonyState) -> str:
    key = find_release_key(state.policy, ceremony_state.request.product)
    return "" if key is None else key.id


def make_files(
    host: SubscriberHost, ceremony_state: CeremonyState, key_manager: ThresholdKeyManager | None = None
) -> Mapping[str, bytes]:
    with host.log() as (state, _):
        organisation, key = (
            state.root.organisation,
            find_release_key(state.policy, ceremony_state.request.product),
        )
    if key is None:
        return {}
    try:
        check_may_sign(key, ceremony_state.ceremony, state.policy)
    except UserFacingError as error:
        if error.code != OUTDATED or host.now() < ceremony_state.chain[-1].entry.at + _MISSED_FOR:
            raise
        logging.getLogger(DIRECTORY).warning("%s, so it gets no signature", error.reason)
        return {}
    messages, holders = (
        messages_of(organisation, ceremony_state.request, key),
        require_readable(state.settings).holders,
    )
    if key_manager and holders and holders.key == Key.of(key).id:
        _require_fresh_status(host)
        signatures: Mapping[bytes, bytes] = key_manager.sign(state, ceremony_state.request.digest, messages)
    else:
        signatures = _sign(host, ceremony_state, messages)
    try:
        return files_of(organisation, ceremony_state.request, key, signatures)
    except BadSignatureError:
        raise wrong_answer() from None


def _sign(
    host: SubscriberHost, ceremony_state: CeremonyState, messages: tuple[bytes, ...]
) -> Mapping[bytes, bytes]:
    """Return the signatures, unverified."""
    command = read_command(host.settings_file, ceremony_state.request.product)
    _require_fresh_status(host)
    published = host.published(ceremony_state.request.digest)
    answer = ask(command, SignRequest(bundle=published.bundle, status=published.status))
    return dict(zip(messages, answer.signatures, strict=False))


def _require_fresh_status(host: SubscriberHost) -> None:
    """The daily status entry is too old for the key's machine, if that was away or a witness came late."""
    with host.log() as (state, history):
        found = find_witnessed_status(state, history)
    since = host.now() - MAX_STATUS_AGE * 0.75
    if found is None or found.entry.policy != state.policy.digest or found.entry.at <= since:
        host.renew_status(MAX_STATUS_AGE / 2)
        reason = "The release key waits until witnesses have seen the log as it is now"
        raise UserFacingError(
            "release_key.waiting", reason, "A witness runs:", command="quorumseal agent run --once"
        )
