# SPDX-License-Identifier: Apache-2.0
"""The files that a key share holder keeps in the agent home directory.

The files contain no unencrypted secrets. The key share is decrypted from them with the private agent key.
"""

from pathlib import Path

from quorumseal.kernel.policy import Policy
from quorumseal.proofs.strict_json.document import DEFAULT_MAX_BYTES
from quorumseal.system.files import read_bytes, remove_file, replace_file
from quorumseal_addons.release_key.threshold.dkg import ThresholdKey, read_threshold_key
from quorumseal_addons.release_key.threshold.protocol import write_message


class StoredShares:
    """Stores the public record of a threshold key, and the holder's agreement to reshare that key."""

    def __init__(self, home: Path) -> None:
        self._record_file, self._agreement_file = home / "key-shares.json", home / "key-shares.agreed"

    def find_key(self) -> ThresholdKey | None:
        """Return the stored record of the threshold key, or None if there is no stored record."""
        return (
            read_threshold_key(read_bytes(str(self._record_file), DEFAULT_MAX_BYTES))
            if self._record_file.exists()
            else None
        )

    def save_key(self, record: ThresholdKey) -> None:
        """Store the record of a threshold key, replacing any previous record."""
        replace_file(str(self._record_file), write_message(record))

    def delete_key(self) -> None:
        """Delete the stored record of the threshold key."""
        remove_file(str(self._record_file))

    def has_agreed(self, policy: Policy, old: ThresholdKey) -> bool:
        """Return whether the holder has agreed to reshare the key ``old`` under exactly this policy."""
        return self._agreement_file.exists() and self._agreement_file.read_bytes() == _agreement(policy, old)

    def agree(self, policy: Policy, old: ThresholdKey) -> None:
        """Record that the holder agrees to reshare the key ``old`` to the holders that ``policy`` lists."""
        replace_file(str(self._agreement_file), _agreement(policy, old))


def _agreement(policy: Policy, old: ThresholdKey) -> bytes:
    """Return the content of the agreement file, which is valid for only one policy.

    Otherwise, an old agreement would apply again if a holder were removed and later added back.
    """
    return f"{policy.digest} {old.digest}".encode()
