# SPDX-License-Identifier: Apache-2.0
"""The promises that the recovery procedures must keep in every history."""

from enum import Enum


class Invariant(Enum):
    """A promise that the manuals make."""

    NEW_TRUST_FILES_REJECT_OLD_POLICIES = (
        "A newly issued trust file accepts no release on the strength of a superseded policy alone."
    )
    PROCEDURES_SUCCEED = (
        "While honest members hold a root quorum, every documented procedure succeeds, whatever two members"
        " have blocked."
    )
    STOLEN_KEYS_COUNT_FOR_NOTHING = (
        "After a recovery with the correct --since, no release verifies that needed any of the victim's keys"
        " after the theft."
    )
    HONEST_RELEASES_SURVIVE = (
        "Every other release that was not revoked still verifies, provided that it did not need the victim,"
        " or that before the theft the recovery's drafter stored it or a trusted witness cosigned it."
    )
    SIGNED_POLICIES_ARE_ACTIVE = "If the last signature on a policy succeeds, that policy is active."
    BLOCKED_KEYS_MAKE_NO_STATEMENTS = (
        "A blocked key makes no statement until a policy explicitly unblocks it."
    )
    RESTORES_KEEP_ONE_HISTORY = (
        "After a restore, a revocation that any consulted copy contained still applies, and no returning"
        " member stops the coordinator."
    )
    YES_SIGNS_ONLY_KNOWN_PROPOSALS = (
        "The option --yes signs no proposal that the signer neither drafted nor named, except for a change of"
        " the log alone."
    )
    CONFIRMED_STOPS_HOLD = (
        "Once a stop is reported as confirmed, no vetoed request gets a bundle, no later status file omits"
        " the hold or revocation, and no publisher or signing host acts against the stop."
    )
    SAVED_STATUS_FILES_ARE_COMPLETE = (
        "No status file that an honest agent saves omits a revocation that is in effect in that agent's log."
    )
    VETOES_NEED_NO_OPEN_REQUEST = (
        "A member with a veto can veto an unapproved version, even if the coordinator has ended its request."
    )
    VETOES_APPLY_TO_VERSIONS = (
        "In a log that has a veto, the version gets no bundle from approvers who were not shown that veto."
    )
    NOTHING_IS_DISCARDED_SILENTLY = (
        "A recovery discards one side of a split view only if the operator names it and each affected agent's"
        " owner agrees, and --yes then approves no version that lost a stop."
    )
    DELIVERIES_FOLLOW_APPROVALS = (
        "A target has no revoked release, and no release whose approvers did not see that target."
    )
    EMERGENCIES_ARE_LIMITED = (
        "An emergency gets no bundle and no delivery during its veto window, and then verifies only with"
        " --allow-break-glass."
    )
    CALLED_OFF_EMERGENCIES_STOP = (
        "Once its regular request is vetoed or canceled, or that request's key is blocked, an emergency gets"
        " no commit, and no publisher with that log starts to deliver it."
    )

    def check(self, holds: bool, violation: str) -> None:
        if not holds:
            raise InvariantViolationError(self, violation)


class InvariantViolationError(AssertionError):
    """The product broke a promise."""

    def __init__(self, invariant: Invariant, violation: str) -> None:
        super().__init__(f"{invariant.name} is violated.\nPromise: {invariant.value}\nViolation: {violation}")
        self.invariant = invariant
