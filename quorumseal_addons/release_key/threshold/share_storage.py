# SPDX-License-Identifier: Apache-2.0
"""What a holder keeps in the home.  Nothing is secret: the share follows from it and the agent key."""

from pathlib import Path

from quorumseal.kernel.policy import Policy
from quorumseal.proofs.strict_json.document import DEFAULT_MAX_BYTES
from quorumseal.system.files import read_bytes, remove_file, replace_file
from quorumseal_addons.release_key.threshold.dkg import ThresholdKey, read_shared_key
from quorumseal_addons.release_key.threshold.protocol import write_message


class StoredShares:
    """A copy of the key in shares, and the holder's yes to handing it on."""

    def __init__(self, home: Path) -> None:
        self._copy, self._agreement = home / "key-shares.json", home / "key-shares.agreed"

    def find_key(self) -> ThresholdKey | None:
        return (
            read_shared_key(read_bytes(str(self._copy), DEFAULT_MAX_BYTES)) if self._copy.exists() else None
        )

    def keep(self, made: ThresholdKey) -> None:
        replace_file(str(self._copy), write_message(made))

    def forget(self) -> None:
        remove_file(str(self._copy))

    def has_agreed(self, policy: Policy, old: ThresholdKey) -> bool:
        return self._agreement.exists() and self._agreement.read_bytes() == _agreement(policy, old)

    def agree(self, policy: Policy, old: ThresholdKey) -> None:
        replace_file(str(self._agreement), _agreement(policy, old))


def _agreement(policy: Policy, old: ThresholdKey) -> bytes:
    """For one policy alone.  Else a yes to a holder who was removed would count if they are named again."""
    return f"{policy.digest} {old.digest}".encode()
