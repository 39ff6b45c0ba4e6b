# SPDX-License-Identifier: Apache-2.0
"""Until the founders have signed, ``policy.toml`` in the directory says what they are offered."""

from coordinator.membership.operations import store_founding
from coordinator.server.settings import POLICY_FILE, CoordinatorSettings
from coordinator.storage.storage import Transaction
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.governance.bootstrap import read_founders
from quorumseal.governance.policy_file_reader import MAX_POLICY_FILE_BYTES
from quorumseal.kernel.signers import Key
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote


def origin_of(organisation: str, first_key: Key) -> str:
    """Return a name for a log that no other log has, and no witness."""
    return f"{organisation}/log/{first_key.id[-8:]}"


def read_policy_file(path: str) -> str:
    try:
        return read_bytes(path, MAX_POLICY_FILE_BYTES).decode()
    except (UnicodeDecodeError, FormatError):
        raise UserFacingError(
            "usage.file", f"{shell_quote(path)} is no policy.toml", "Check the name."
        ) from None


def offer_founding(transaction: Transaction, settings: CoordinatorSettings) -> tuple[str, ...]:
    """Store the file as it is now, and return the founders.  The log must be empty."""
    path = str(settings.directory.path / POLICY_FILE)
    policy_file = read_policy_file(path)
    organisation, founders = read_founders(policy_file, path)
    if organisation != settings.organisation:
        reason = f"{shell_quote(path)} is for {organisation}, not for {settings.organisation}"
        raise UserFacingError("usage.settings", reason, "Correct its name there.")
    log_key = settings.public_log_keys()[0]
    store_founding(transaction, policy_file, origin=origin_of(organisation, log_key), log_key=log_key)
    return founders
