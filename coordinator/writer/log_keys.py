# SPDX-License-Identifier: Apache-2.0
"""The private keys that sign checkpoints: the current log key and, during a rotation, the next key."""

from collections.abc import Callable, Sequence

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import LogConfig
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.keys import PrivateKey


class LogKeys:
    """A cache of the coordinator's log keys. The active policy determines which key is used for signing."""

    def __init__(self, read_keys: Callable[[], Sequence[PrivateKey]]) -> None:
        self._read_keys = read_keys
        self._keys: dict[Key, PrivateKey] = {}

    def reload(self) -> None:
        """Reload the keys, because the operator may have generated a new key since startup."""
        self._keys = {**self._keys, **{Key.of(key.public): key for key in self._read_keys()}}

    def find_error(self, log: LogConfig) -> UserFacingError | None:
        """Return an error if the key that ``log`` names is not loaded, and None otherwise."""
        if log.key in self._keys:
            return None
        return UserFacingError(
            "coordinator.log_key",
            "this coordinator does not have the log key that the policy specifies",
            "Put that key in the data directory and restart the coordinator, or ask the policy "
            "administrators to sign the proposal for a new log.",
        )

    def key_for(self, log: LogConfig) -> PrivateKey:
        """Return the private key that ``log`` names, reloading the keys if needed. Raise if it is missing."""
        if log.key not in self._keys:
            self.reload()
        if error := self.find_error(log):
            raise error
        return self._keys[log.key]
