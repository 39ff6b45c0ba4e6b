# SPDX-License-Identifier: Apache-2.0
"""The types in which ``duties`` says who has to do what."""

from enum import StrEnum
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen, Hidden
from quorumseal.record.awaited_holders import AwaitedHolder


class PendingAction(StrEnum):
    """What a release is waiting for, listed from least to most urgent."""

    WAIT = "wait"
    """Nobody can continue until a hold has ended."""
    REPORT = "report"
    REPLACE_BUNDLE = "replace-bundle"
    """Users have the bundle of an emergency, which expires although the release is ratified."""
    ATTEND_HOLDER = "attend-holder"
    """A key share holder needs its operator, for example to accept a policy."""
    FINISH_DELIVERY = "finish-delivery"
    """An upload needs approval at the registry, has not appeared in time, or cannot succeed without a fix."""
    WITHDRAW = "withdraw"
    """A person must remove a revoked release from a target, because the publisher could not."""
    PUBLISH = "publish"
    REQUEST_AGAIN = "request-again"
    """An approved release needs new approvals, because it is invalid or the release key refuses it."""
    REPEAT = "repeat"
    """A release request ended without a decision."""
    RERUN_JOB = "rerun-job"
    RATIFY = "ratify"
    CANNOT_FINISH = "cannot-finish"
    """The rules refuse everyone, so the policy administrators have to change them."""
    WITNESS = "witness"
    VETO = "veto"
    DECIDE = "decide"
    ESCALATE_AGAIN = "escalate-again"
    OBJECT_AGAIN = "object-again"
    """The signer's objection never reached the log, and a request that it opposes is open."""
    REVOKE = "revoke"
    HOLD = "hold"
    """Like ``REVOKE``, this repeats an interrupted stop, or stops a release that is valid but disputed."""


REPEATING_ACTIONS: Final = (PendingAction.REPEAT, PendingAction.REQUEST_AGAIN, PendingAction.RATIFY)
"""The actions that ``quorumseal request`` takes."""
ACTIONS_AT_TARGET: Final = (PendingAction.FINISH_DELIVERY, PendingAction.WITHDRAW)
"""The actions that a person takes at a registry or a publisher, and not with a Quorumseal command."""


class NextStep(Frozen, kw_only=False):
    """A pending action, the signers who are able to take it, and the digest of the request behind it."""

    signers: tuple[str, ...]
    action: PendingAction
    request: str | None = None
    is_optional: bool = False
    """Whether this is only a possibility, such as repeating an expired request, and nobody owes it."""
    needs_files: bool = False
    """Whether the signer has to bring their own build."""
    options: tuple[str, ...] = ()
    """The command-line options without which the command would be refused, or would achieve less."""
    refusal: Hidden[QuorumsealError | None] = None
    """For ``CANNOT_FINISH`` and ``WAIT``, the rule that refuses."""
    holders: Hidden[tuple[AwaitedHolder, ...]] = ()
    """For ``ATTEND_HOLDER``, what the coordinator reports about each holder."""
    targets: Hidden[tuple[str, ...]] = ()
    """For ``REPLACE_BUNDLE``, ``FINISH_DELIVERY``, and ``WITHDRAW``, the targets at which to act."""
    is_bundle_void: Hidden[bool] = False
    """For ``REQUEST_AGAIN``, whether the published bundle depends on a revoked key."""

    def is_owed_by(self, name: str | None) -> bool:
        """Return whether the named signer is among those of whom this step is expected."""
        return name in self.signers and not self.is_optional


class KeyDuty(Frozen):
    """The administrators' duty to revoke or unblock the blocked keys. It belongs to no release."""

    owners: tuple[str, ...]
    signers: tuple[str, ...]
    """The administrators who have to act now."""
    is_proposed: bool
    """Whether a proposal would end this duty, so that only signatures are missing."""


class UnloggedFacts(Frozen):
    """What the reader of a release knows about it apart from the log. None of it authorizes anything."""

    lacks_signature: bool = False
    """Whether the coordinator reports that the release key has not signed the release."""
    awaited_holders: tuple[AwaitedHolder, ...] = ()
    """The holders for which the coordinator reports that the signature is waiting."""
    reader: str = ""
    """The signer to whom the remaining fields apply."""
    opposed: frozenset[str] = frozenset()
    """The digests of the requests that the reader opposes with an objection that never reached the log."""
    has_fetched: bool = False
    """Whether the reader has downloaded the bundle and signature files of the release's newest approval."""
