# SPDX-License-Identifier: Apache-2.0
"""Loads ``policy.toml`` from the data directory as the draft of the policy that the initial signers sign."""

from datetime import UTC, datetime

from coordinator.membership.operator_changes import store_bootstrap_config
from coordinator.server.settings import POLICY_FILE, CoordinatorSettings
from coordinator.storage.storage import Transaction
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.kernel.signers import Key
from quorumseal.policy.bootstrap import preview_first_policy, read_initial_signers
from quorumseal.policy.policy_file_reader import MAX_POLICY_FILE_BYTES, read_policy_config
from quorumseal.rules.proposals import check_size
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote


def origin_of(organization: str, first_key: Key) -> str:
    """Return a log origin that is derived from its first key, and differs from other logs and witnesses."""
    return f"{organization}/log/{first_key.id[-8:]}"


def read_policy_file(path: str) -> str:
    """Return the text of a policy file, or raise an error if it is too large or is not UTF-8."""
    try:
        return read_bytes(path, MAX_POLICY_FILE_BYTES).decode()
    except UnicodeDecodeError, FormatError:
        raise UserFacingError(
            "usage.file", f"{shell_quote(path)} is not a policy file", "Check the file name."
        ) from None


def store_first_policy_draft(transaction: Transaction, settings: CoordinatorSettings) -> tuple[str, ...]:
    """Store the current policy file in the database, and return the initial signers.

    The log must be empty.
    """
    path = str(settings.directory.path / POLICY_FILE)
    policy_file = read_policy_file(path)
    organization, initial_signers = read_initial_signers(policy_file, path)
    if organization != settings.organization:
        reason = f"{shell_quote(path)} is for {organization}, not for {settings.organization}"
        raise UserFacingError("usage.settings", reason, "Correct the organization's name in the policy file.")

    # Otherwise, the policy would turn out to be too large only after everyone has enrolled.
    config = read_policy_config(policy_file)
    preview = preview_first_policy(config, at=datetime.now(UTC))
    check_size(*preview)

    log_key = settings.public_log_keys()[0]
    store_bootstrap_config(transaction, policy_file, origin=origin_of(organization, log_key), log_key=log_key)
    return initial_signers
