# SPDX-License-Identifier: Apache-2.0
"""Hooks, which are functions that the core calls in an add-on's module.

Each hook consists of a protocol, which describes the module, and a ``Hook`` constant, which imports the
module on first use. An add-on implements a hook by listing the hook's name in its entry in
``quorumseal.addon_registry``.

The types in the signatures are imported only for the type checker. Importing them at run time would slow
down ``quorumseal verify``, and would require libraries that a consumer does not install.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final, Generic, Protocol, TypeVar, cast

from quorumseal.addon_registry import HOOK_MODULES
from quorumseal.errors import UserFacingError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from datetime import datetime
    from pathlib import Path

    from quorumseal.kernel.ceremony import Ceremony
    from quorumseal.kernel.documents import Subject
    from quorumseal.kernel.policy import Policy
    from quorumseal.kernel.signers import Key
    from quorumseal.kernel.statements import Request
    from quorumseal.kernel.verifier import VerifiedRelease
    from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
    from quorumseal.record.finding_types import Finding
    from quorumseal.replay.log_state import LogState
    from quorumseal.rpc.invitations import Invitation
    from quorumseal.statements.policy_settings import PolicySettings
    from quorumseal.terminal.screen import Progress
    from quorumseal.verification.trust_context import TrustContext
    from quorumseal.verification.verify import VerificationResult, VerifyOptions

_Module = TypeVar("_Module")


class Hook(Generic[_Module]):
    """A typed reference to the add-on module that is registered under a name."""

    def __init__(self, name: str) -> None:
        self.name = name

    @property
    def is_registered(self) -> bool:
        """Whether an add-on implements this hook."""
        return self.name in HOOK_MODULES

    def load(self) -> _Module:
        """Import and return the module, or raise ``usage.install`` if no add-on implements this hook."""
        if not self.is_registered:
            reason = f"No installed add-on provides the {self.name}"
            raise UserFacingError("usage.install", reason, "Reinstall Quorumseal with all of its add-ons.")
        return cast("_Module", import_module(HOOK_MODULES[self.name]))


class PlatformSignatureVerifier(Protocol):
    """Implements ``quorumseal verify --platform-signed``."""

    def verify_platform_signed_files(
        self,
        paths: Sequence[str],
        named: Sequence[str],
        context: TrustContext,
        options: VerifyOptions,
        progress: Progress,
        /,
    ) -> VerificationResult:
        """Verify platform-signed files against an approved release, skipping the files in ``named``."""


class ImageVerifier(Protocol):
    """Implements ``quorumseal verify --image``."""

    def verify_image_reference(
        self, address: str, context: TrustContext, options: VerifyOptions, /
    ) -> VerificationResult:
        """Verify that a container image belongs to an approved release, or raise an error."""


class ImageSignatureVerifier(Protocol):
    """Lets a publisher verify the release key's signatures before it attaches them to an image."""

    def open_image_signatures(
        self, data: bytes, organisation: str, release: VerifiedRelease, /
    ) -> list[JsonValue]:
        """Verify the content of ``images.json`` and return its images, or none if there is no release key."""


class ReleaseKeyFileVerifier(Protocol):
    """Lets the monitor verify the release key's files among a release's assets."""

    FILE_NAMES: str
    """A regular expression for the names of the signature files and the public key files."""

    def open_release_key_file(
        self, name: str, data: bytes, organisation: str, ceremony: Ceremony, newest: Policy, /
    ) -> tuple[Subject, ...]:
        """Verify a file and return the platform-signed files that it reports, or raise an error."""


class TimestampVerifier(Protocol):
    """Implements ``quorumseal verify --require-timestamp``."""

    def open_timestamp(self, verified: VerificationResult, root_file: str, /) -> datetime:
        """Verify a release's timestamp against an authority's root certificate, and return its time."""


class PolicyReceiptChecker(Protocol):
    """Checks that the computers that hold release keys have received the active policy."""

    def fetch_unconfirmed_keys(
        self, call_add_on: Callable[[str, bytes], bytes], state: LogState, /, *, wait_seconds: float
    ) -> list[Key]:
        """Return the release keys for which the coordinator has no receipt of the active policy."""


class PasskeyInviter(Protocol):
    """Implements ``quorumseal coordinator invite --phone``."""

    def read_page(self, settings_file: Path, /) -> str:
        """Return the origin of the approval page that the coordinator's settings specify."""

    def show_invitation(self, invitation: Invitation, page: str, /, *, as_json: bool) -> None:
        """Print the link that the invited person opens on their phone."""


class JobRequester(Protocol):
    """Requests a release as a CI job (``request --as-job``), or prints the audience for the job's token."""

    def request_as_job(
        self,
        release: tuple[str, str],
        artifacts: tuple[Subject, ...],
        evidence: Mapping[str, bytes],
        /,
        *,
        uploads: Mapping[bytes, str],
        download: str | None,
        ticket: str | None,
        address: str | None,
        as_json: bool,
    ) -> None:
        """Send a CI job's request to the coordinator at ``address``, or print the audience if it is None."""


class JobChecker(Protocol):
    """Lets an approver's agent verify that a request came from a CI job."""

    def check_job(
        self, request: Request, evidence: Mapping[str, bytes], settings: PolicySettings, /, *, at: datetime
    ) -> Finding:
        """Verify the job's OIDC token and return a finding that says what it proves, or raise an error."""


PLATFORM_SIGNATURE_VERIFIER: Final = Hook[PlatformSignatureVerifier]("platform signature verifier")
IMAGE_VERIFIER: Final = Hook[ImageVerifier]("image verifier")
IMAGE_SIGNATURE_VERIFIER: Final = Hook[ImageSignatureVerifier]("image signature verifier")
RELEASE_KEY_FILE_VERIFIER: Final = Hook[ReleaseKeyFileVerifier]("release key file verifier")
TIMESTAMP_VERIFIER: Final = Hook[TimestampVerifier]("timestamp verifier")
POLICY_RECEIPT_CHECKER: Final = Hook[PolicyReceiptChecker]("policy receipt checker")
PASSKEY_INVITER: Final = Hook[PasskeyInviter]("passkey inviter")
JOB_REQUESTER: Final = Hook[JobRequester]("job requester")
JOB_CHECKER: Final = Hook[JobChecker]("job checker")
