# SPDX-License-Identifier: Apache-2.0
"""The rows for the checks that the coordinator's server adds to those of the state machine."""

from typing import Final

from tests.auditor.broken_rules.rows import OnlyCoordinator, Repeats, Unprovable

_MESSAGE_SIZE: Final = "This limits a network message. The logged content has limits of its own."
_SENT_ATTACHMENTS: Final = "The log does not record which attachments were sent, and they can be erased."
_ATTACHMENT_SIZE: Final = "This limits what is stored beside the log. The log itself has only the digests."
_RECOVERY_MARKS: Final = "A recovery's marks are in the database, and describe entries that the log lacks."

ROWS: Final = (
    # Statements and cosignatures.
    Repeats("take_statement: coordinator.not_set_up", same_as="_current_state: log.empty"),
    OnlyCoordinator("SubmitStatement: limit.size", _MESSAGE_SIZE),
    OnlyCoordinator("SubmitCosignature: limit.size", _MESSAGE_SIZE),
    OnlyCoordinator("_charge: statement.quota attachments", "The operator configures this storage quota."),
    Unprovable("take_statement: attachment.mismatch missing", _SENT_ATTACHMENTS),
    Unprovable("check_attachments: attachment.mismatch unlisted", _SENT_ATTACHMENTS),
    OnlyCoordinator("check_attachments: statement.too_large attachments #1", _ATTACHMENT_SIZE),
    OnlyCoordinator("check_attachments: statement.too_large attachments #2", _ATTACHMENT_SIZE),
    Repeats("check_attachments: unreadable", same_as="check_readable: unreadable #1"),
    # Proposals.
    Repeats("take_proposal: proposal.stale expired", same_as="check_adoptable: proposal.stale expired"),
    Repeats(
        "_with_valid_signatures: proposal.unsigned no_signature",
        same_as="build_signed_policy: proposal.unsigned",
    ),
    OnlyCoordinator("take_proposal: proposal.too_large", "This limits the storage for pending proposals."),
    Unprovable("take_proposal: proposal.stale", "The log does not record who drafted the first policy."),
    Unprovable("take_proposal: proposal.log_key", "Without the key, there is no signed log to audit."),
    Unprovable("take_proposal: proposal.incomplete #1", _RECOVERY_MARKS),
    Unprovable("take_proposal: proposal.incomplete #2", _RECOVERY_MARKS),
    Unprovable("maintain_proposals: proposal.stale", "The log does not record when a proposal arrived."),
)
