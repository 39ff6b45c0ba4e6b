# SPDX-License-Identifier: Apache-2.0
"""Obtains the release key's signatures for each valid release, and publishes them next to the bundle.

The coordinator builds the published files itself from the release request, and verifies each signature that
goes into them. A compromised signing host therefore cannot make the coordinator publish other content.
"""

import logging
from collections.abc import Mapping

from coordinator.release_key.export_queue import is_recent
from coordinator.release_key.threshold_signer import ThresholdSigner
from coordinator.services.context import ServiceContext
from quorumseal.errors import BadSignatureError, UserFacingError
from quorumseal.release_key import DIRECTORY
from quorumseal.release_key.signatures import files_of, messages_of
from quorumseal.release_key.signing_conditions import (
    MAX_STATUS_AGE,
    OUTDATED,
    check_may_sign,
    find_release_key,
)
from quorumseal.release_key.signing_protocol import (
    SignRequest,
    invalid_response_error,
    read_command,
    request_signatures,
)
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import find_witnessed_status
from quorumseal.statements.policy_settings import is_demo, threshold_keys_of


def make_files(
    context: ServiceContext, signer: ThresholdSigner, ceremony: CeremonyState
) -> Mapping[str, bytes]:
    """Have a release signed, and return the files to publish, by name.

    The result is empty if the product has no release key, or if an old release no longer meets the quorum.
    """
    with context.log() as (state, _):
        organization = state.root.organization
        key = find_release_key(state.policy, ceremony.request.product)
    if key is None:
        return {}

    threshold_key = threshold_keys_of(state.policy).get(ceremony.request.product)
    try:
        for_demo = threshold_key is not None and is_demo(state.policy)
        check_may_sign(key, ceremony.ceremony, state.policy, for_demo=for_demo)
    except UserFacingError as error:
        if error.code != OUTDATED or is_recent(ceremony, at=context.now()):
            raise
        logging.getLogger(DIRECTORY).warning("%s, so the release will not be signed", error.reason)
        return {}

    messages = messages_of(organization, ceremony.request, ceremony.policy, key)
    signatures: Mapping[bytes, bytes]
    if threshold_key:
        _require_fresh_status(context)
        signatures = signer.sign(state, threshold_key, key, ceremony.request.digest, messages)
    else:
        signatures = _sign(context, ceremony, messages)

    try:
        return files_of(organization, ceremony.request, ceremony.policy, key, signatures)
    except BadSignatureError:
        raise invalid_response_error() from None


def _sign(
    context: ServiceContext, ceremony: CeremonyState, messages: tuple[bytes, ...]
) -> Mapping[bytes, bytes]:
    """Request signatures from the signing host, and return them by message without verifying them."""
    command = read_command(context.settings_file, ceremony.request.product)
    _require_fresh_status(context)

    published = context.published(ceremony.request.digest)
    response = request_signatures(command, SignRequest(bundle=published.bundle, status=published.status))
    return dict(zip(messages, response.signatures, strict=False))


def _require_fresh_status(context: ServiceContext) -> None:
    """Request a new status entry and raise an error, unless a recent status entry has been witnessed.

    The signing host rejects a status that is older than ``MAX_STATUS_AGE``. The daily status entry can be too
    old if the host was unreachable for a while, or if a witness cosigned late.
    """
    with context.log() as (state, history):
        status = find_witnessed_status(state, history)

    fresh_after = context.now() - MAX_STATUS_AGE * 0.75
    if status is not None:
        has_active_policy = status.entry.policy == state.policy.digest
        if has_active_policy and status.entry.at > fresh_after:
            return

    context.renew_status(MAX_STATUS_AGE / 2)
    raise UserFacingError(
        "release.unwitnessed",
        "The release key cannot sign until the witnesses have cosigned the current log",
        "Ask a witness to run:",
        cause="release_key",
        command="quorumseal agent run --once",
    )
