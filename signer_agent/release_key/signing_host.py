# SPDX-License-Identifier: Apache-2.0
"""The logic of the signing host, which is the computer that holds a release key.

The host assumes that an attacker may control the coordinator and write every request. To prevent a rollback,
the host stores the newest root of trust and policy that it has verified, and rejects older versions.

The host accepts a new root or policy only through the command that the coordinator runs. The CI pipeline that
calls ``sign --script`` cannot change the root of trust or the policy. If the pipeline could change them,
former policy administrators who can run the pipeline could sign their own policy with their old keys, and
have it adopted by a host that has not yet learned of their removal.
"""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, read_payload, write_file
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.root_chain import SignedPolicy, open_chain
from quorumseal.kernel.status_file import StatusFile, VerifiedStatus, open_status
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.release_key.signatures import messages_of
from quorumseal.release_key.signing_conditions import MAX_STATUS_AGE, check_may_sign
from quorumseal.release_key.signing_protocol import SignRequest, SignResponse
from quorumseal.rules.bundle_verification import verify_whole_release
from quorumseal.system.files import open_regular_file, read_bytes, replace_file
from quorumseal.system.output_files import not_replaceable_error, read_existing

STATE_FILE_NAME: Final = "memory.json"
KEY_NAME: Final = "release.key"
POLICY_NOT_RECEIVED: Final = "release_key.policy_not_received"
_LOCK_NAME: Final = "lock"


class SigningHostState(Document):
    """The policy and revocations that the host has verified, saved so that no later request can hide them."""

    TYPE = "https://quorumseal.dev/release-key-memory/v1"

    trust: TrustFile
    revocations: tuple[Outcome, ...] = ()


def create_host_state(directory: Path, trust: TrustFile) -> None:
    """Create the signing host's state file and lock file in ``directory``, pinning the given trust file."""
    lock = str(directory / _LOCK_NAME)
    if read_existing(lock):
        raise not_replaceable_error(lock, "an empty lock file")

    replace_file(lock, b"")
    replace_file(str(directory / STATE_FILE_NAME), write_file(SigningHostState(trust=trust)))


def read_host_state(directory: Path) -> SigningHostState:
    """Read the signing host's saved trust file and revocations from ``directory``."""
    return read_file(read_bytes(str(directory / STATE_FILE_NAME), MAX_DOCUMENT_BYTES), SigningHostState)


def adopt_policy(signed: SignedPolicy, directory: Path) -> Policy:
    """Verify a policy that the coordinator sent, and make it the oldest policy that this host accepts."""
    with _state_lock(directory):
        saved = read_host_state(directory)
        policy, is_post_quantum = open_chain(signed, saved.trust.root)
        # Otherwise, a forged successor of a classical root could become the pin, and pass as post-quantum.
        require(is_post_quantum or not saved.trust.post_quantum_required, "release.not_post_quantum")
        require(saved.trust.oldest_policy in (None, *policy.lineage), "policy.too_old")

        trust = replace(saved.trust, root=policy.root, oldest_policy=policy.digest)
        _save_if_changed(saved, replace(saved, trust=trust), directory)
    return policy


def handle_sign_request(
    sign_request: SignRequest, directory: Path, key: PrivateKey, *, at: datetime
) -> SignResponse:
    """Verify the coordinator's signing request and sign the release, first adopting the request's policy."""
    signed = read_file(sign_request.status, StatusFile).signed
    adopt_policy(signed, directory)
    ceremony = open_sign_request(sign_request, directory, key.public, at=at)

    root = read_payload(signed.roots[-1].payload, Root)
    messages = messages_of(root.organization, ceremony.request, ceremony.policy, key.public)
    signatures = tuple(key.sign(message) for message in messages)
    return SignResponse(signatures=signatures)


def open_sign_request(
    sign_request: SignRequest, directory: Path, key: PublicKey, *, at: datetime
) -> Ceremony:
    """Verify a signing request, and return the approved ceremony if ``key`` may sign that release.

    The bundle must verify, and a recent status file must list the release. The status file must name exactly
    the policy that this host has adopted.
    """
    with _state_lock(directory):
        trust, status = _open_status(sign_request.status, directory)

    strict = replace(
        trust, status_required=True, max_signed_age=MAX_STATUS_AGE, max_witnessed_age=MAX_STATUS_AGE
    )
    commit = verify_whole_release(sign_request.bundle, strict, status=status, at=at)
    require(commit.entry.digest in status.commits, "release.unlisted")
    check_may_sign(key, commit.ceremony, status.policy)
    return commit.ceremony


def _open_status(status_file: bytes, directory: Path) -> tuple[TrustFile, VerifiedStatus]:
    """Verify a status file, and add to it every revocation that this host has seen before.

    New revocations are saved even if the request is rejected afterward.
    """
    saved = read_host_state(directory)
    status = open_status(status_file, saved.trust)
    require(saved.trust.oldest_policy in (None, *status.policy.lineage), "policy.too_old")
    require(status.policy.digest == saved.trust.oldest_policy, POLICY_NOT_RECEIVED)

    revocations = status.revocations.union(saved.revocations)
    in_order = tuple(sorted(revocations, key=lambda outcome: outcome.commit))
    _save_if_changed(saved, replace(saved, revocations=in_order), directory)
    return saved.trust, replace(status, revocations=revocations)


def _save_if_changed(saved: SigningHostState, updated: SigningHostState, directory: Path) -> None:
    if updated != saved:
        replace_file(str(directory / STATE_FILE_NAME), write_file(updated))


@contextmanager
def _state_lock(directory: Path) -> Iterator[None]:
    """Lock the state file, so that concurrent requests cannot overwrite each other's updates."""
    with open_regular_file(str(directory / _LOCK_NAME)) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
