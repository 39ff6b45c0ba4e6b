# SPDX-License-Identifier: Apache-2.0
"""The trust file, in which a consumer records the root that they trust and their freshness requirements."""

from datetime import timedelta
from typing import Annotated

from quorumseal.kernel.documents import Document, read_file
from quorumseal.kernel.entries import Outcome
from quorumseal.proofs.strict_json.objects import Address, Digest, JsonName, Name


class TrustFile(Document, kw_only=True):
    """A pinned root, and the consumer's requirements for a status file."""

    TYPE = "https://quorumseal.dev/trust/v1"

    organization: Annotated[Name, JsonName("organisation")]
    """The name used in messages. It comes from this file, so a root cannot pose as another organization."""
    root: Digest
    oldest_policy: Digest | None = None
    """The digest of a policy that the newest policy must equal or descend from. This prevents rollback."""
    status_required: bool
    status_url: Address | None = None
    max_signed_age: timedelta
    max_witnessed_age: timedelta
    post_quantum_required: bool | None = None
    """Whether to refuse every proof that depends on a classical key (specification rule V8)."""
    revocations: tuple[Outcome, ...] | None = None
    """Revocations that the consumer has seen, but that the saved status does not contain (rule V6)."""

    @property
    def requires_status(self) -> bool:
        """Whether a fresh status is required (specification rule S2).

        To verify offline, the caller removes ``status_url``.
        """
        return self.status_required or self.status_url is not None


def read_trust(data: bytes) -> TrustFile:
    """Parse a trust file. It need not be canonical JSON, because people edit it and nothing hashes it."""
    return read_file(data, TrustFile, allow_noncanonical=True)
