# SPDX-License-Identifier: Apache-2.0
"""The keys that this coordinator holds for its log: the present one, and perhaps the next."""

from collections.abc import Callable, Sequence

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import LogConfig
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.keys import PrivateKey


class LogKeys:
    """The policy says which of them signs."""

    def __init__(self, read_keys: Callable[[], Sequence[PrivateKey]]) -> None:
        self._read_keys = read_keys
        self._held: dict[Key, PrivateKey] = {}

    def read_again(self) -> None:
        """The operator may have made the next key since the start."""
        self._held = {**self._held, **{Key.of(key.public): key for key in self._read_keys()}}

    def find_error(self, log: LogConfig) -> UserFacingError | None:
        if log.key in self._held:
            return None
        return UserFacingError(
            "coordinator.log_key",
            "this coordinator lacks the key that the policy names for the log",
            "Put that key here and start again, or have the root sign the proposal for a new log.",
        )

    def key_for(self, log: LogConfig) -> PrivateKey:
        if log.key not in self._held:
            self.read_again()
        if error := self.find_error(log):
            raise error
        return self._held[log.key]
