# SPDX-License-Identifier: Apache-2.0
"""The statements that signers sign in a ceremony: requests, approvals, and rejections."""

from datetime import datetime, timedelta
from typing import Annotated, Final

from quorumseal.errors import require
from quorumseal.kernel.documents import NOTHING, Predicate, Subject, are_distinct
from quorumseal.kernel.policy import Action
from quorumseal.proofs.strict_json.objects import Bounds, Digest, Name, ProductVersion

MAX_OPEN_TIME: Final = timedelta(days=90)
MAX_ARTIFACTS: Final = 1000


class Statement(Predicate, kw_only=True):
    """The base class for documents that are signed by a single signer."""

    signer: Name
    signed_at: datetime


class Request(Statement, kw_only=True):
    """A request for an action, such as a release, under one policy. Its digest identifies its ceremony."""

    TYPE = "https://quorumseal.dev/request/v1"

    policy: Digest
    action: Action
    product: Name
    version: ProductVersion
    artifacts: Annotated[tuple[Subject, ...], Bounds(0, MAX_ARTIFACTS)]
    """The artifacts to release or revoke. A revoked artifact is also revoked in other versions."""
    expires: datetime
    waivers: frozenset[Name]
    lifts: frozenset[Digest]
    """The commit digests of the holds and revocations that will not apply to this release."""
    on_behalf_of: Name | None = None
    """The person on whose behalf a machine signer makes the request, as claimed by that machine signer."""

    @property
    def requesters(self) -> frozenset[str]:
        """The request's signer, and the person named in ``on_behalf_of`` if there is one."""
        return frozenset({self.signer, self.on_behalf_of or self.signer})

    @property
    def approval_subjects(self) -> tuple[Subject, ...]:
        """The in-toto subjects that an approval of this request must have (specification rule D).

        Standard tools treat any statement that names a file as a permanent approval of that file, so only
        the approval of a regular release names the artifacts.
        """
        return self.artifacts if self.action is Action.RELEASE else NOTHING

    def check(self) -> None:
        require(self.signed_at < self.expires <= self.signed_at + MAX_OPEN_TIME, "format.malformed")
        require(are_distinct(artifact.name for artifact in self.artifacts), "format.malformed")
        if self.action.releases:
            require(bool(self.artifacts), "format.malformed")
        if self.lifts:
            require(self.action is Action.RELEASE, "format.malformed")


class Decision(Statement, kw_only=True):
    """The base class for approvals and rejections, which answer a request in one or more roles."""

    request: Digest
    roles: frozenset[Name]


class Approval(Decision, kw_only=True):
    """A signer's approval of a request."""

    TYPE = "https://quorumseal.dev/approval/v1"

    checks: frozenset[Name]
    """The names of the checks that passed, according to the signer."""


class Rejection(Decision, kw_only=True):
    """A signer's rejection of a request, which cannot be withdrawn.

    A requester's rejection cancels the request, and a rejection in a veto role vetoes it. Any other rejection
    only prevents that signer's approvals from counting (specification rule C3).
    """

    TYPE = "https://quorumseal.dev/rejection/v1"
