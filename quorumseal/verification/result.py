# SPDX-License-Identifier: Apache-2.0
"""The options and the result of a verification."""

from datetime import datetime
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerifiedRelease
from quorumseal.verification.trust_context import TrustContext

_RETIRED_ROOT: Final = (
    "Your trust file pins a retired root of trust, whose old keys could be used to forge a release. Get a new"
    ' trust file, or run "quorumseal trust update" with a status file from a source that you trust.'
)


class VerifyOptions(Frozen):
    """The options of ``quorumseal verify``, except for the trust file. ``verify()`` describes them."""

    bundle: str | None
    status: str | None
    product: str | None
    version: str | None
    renamed: bool
    allow_break_glass: bool
    allow_demo: bool
    offline: bool
    at: datetime
    require_timestamp: str | None = None
    """The path of the root certificate of the timestamp authority whose timestamp is required."""
    platform_signed: bool = False

    def __post_init__(self) -> None:
        if "" in (self.product, self.version):
            next_step = "If the value comes from a shell variable, check that the variable is set."
            raise UserFacingError("usage.arguments", "The expected product or version is empty", next_step)


class VerificationResult(Frozen):
    """The result of a successful verification: the files, and the approved release that they belong to."""

    files: tuple[ArtifactFile, ...]
    bundle: str
    """The path of the bundle that proved the release."""
    release: VerifiedRelease
    trust_context: TrustContext
    """The trust file and the status that the verification used."""
    revocations_known_until: datetime | None
    """The time up to which witnesses confirm that the release was not revoked, or None if that is unknown."""
    timestamped_at: datetime | None = None
    """The time by which the release was approved, according to a timestamp authority, if one was required."""
    copied_by: str | None = None
    """The release key that vouches for the platform-signed files, or None without ``--platform-signed``."""

    @property
    def platform_signed(self) -> tuple[str, ...]:
        """The paths of the files that no quorum approved, and that only the release key vouches for."""
        approved, pairs = set(self.request.artifacts), zip(self.files, self.release.artifacts, strict=True)
        unapproved = (file.path for file, subject in pairs if subject not in approved)
        return tuple(unapproved) if self.copied_by else ()

    @property
    def post_quantum(self) -> bool:
        """Whether the proof holds even if an attacker can forge Ed25519 and P-256 signatures (rule V8).

        It is always false with ``--platform-signed``, because release keys are classical.
        """
        return self.release.is_post_quantum and self.copied_by is None

    @property
    def request(self) -> Request:
        """The signed request that the quorum approved."""
        return self.release.commit.ceremony.request

    @property
    def product(self) -> str:
        return self.request.product

    @property
    def version(self) -> str:
        return self.request.version

    @property
    def provisional_until(self) -> datetime | None:
        """When the emergency (break-glass) approval expires, or None for a fully approved release."""
        return self.release.commit.ceremony.until

    @property
    def is_demo(self) -> bool:
        """Whether the policy is marked as a demo, in which one person holds all the keys.

        The mark is in the policy's free-form notes, because the signed format has no concept of a demo.
        """
        return (self.release.commit.ceremony.policy.notes or {}).get("drill") is True

    @property
    def warnings(self) -> tuple[str, ...]:
        """Sentences that the consumer should read even though verification succeeded."""
        demo = ("This is a demo release. One person holds all the keys.",) if self.is_demo else ()
        is_retired = self.release.newest_policy.root != self.trust_context.trust.root
        return (*demo, *([_RETIRED_ROOT] if is_retired else []), *self.trust_context.warnings)
