# SPDX-License-Identifier: Apache-2.0
"""What signers sign in a ceremony: a request, approvals and rejections."""

from datetime import datetime, timedelta
from typing import Annotated, Final

from quorumseal.errors import require
from quorumseal.kernel.documents import NOTHING, Predicate, Subject, are_distinct
from quorumseal.kernel.policy import Action
from quorumseal.proofs.strict_json.objects import Bounds, Digest, Name, ProductVersion

MAX_OPEN_TIME: Final = timedelta(days=90)
MAX_ARTIFACTS: Final = 1000


class Statement(Predicate, kw_only=True):
    """What one signer says."""

    signer: Name
    signed_at: datetime


class Request(Statement, kw_only=True):
    """Asks for an action under one policy.  Its digest is the name of its ceremony."""

    TYPE = "https://quorumseal.dev/request/v1"

    policy: Digest
    action: Action
    product: Name
    version: ProductVersion
    artifacts: Annotated[tuple[Subject, ...], Bounds(0, MAX_ARTIFACTS)]
    """To release; or to revoke, also where another version has them."""
    expires: datetime
    waivers: frozenset[Name]
    lifts: frozenset[Digest]
    """The commits of holds and revocations that shall not apply to this release."""
    on_behalf_of: Name | None = None
    """The person for whom a machine asks, on its word."""

    @property
    def requesters(self) -> frozenset[str]:
        return frozenset({self.signer, self.on_behalf_of or self.signer})

    @property
    def approval_subjects(self) -> tuple[Subject, ...]:
        """D.  To a stock tool, whatever names a file approves it, and for good."""
        return self.artifacts if self.action is Action.RELEASE else NOTHING

    def check(self) -> None:
        require(self.signed_at < self.expires <= self.signed_at + MAX_OPEN_TIME, "format.malformed")
        require(are_distinct(artifact.name for artifact in self.artifacts), "format.malformed")
        require(bool(self.artifacts) or not self.action.releases, "format.malformed")
        require(not self.lifts or self.action is Action.RELEASE, "format.malformed")


class Decision(Statement, kw_only=True):
    """An answer to a request, in some roles."""

    request: Digest
    roles: frozenset[Name]


class Approval(Decision, kw_only=True):
    """A yes."""

    TYPE = "https://quorumseal.dev/approval/v1"

    checks: frozenset[Name]
    """Those that passed."""


class Rejection(Decision, kw_only=True):
    """A no, which is final.  It cancels, vetoes, or only leaves its signer out (C3)."""

    TYPE = "https://quorumseal.dev/rejection/v1"
