# SPDX-License-Identifier: Apache-2.0
"""Keeps the signing hosts, which are the computers that hold release keys, informed of the active policy.

A signing host has no copy of the log. Until a signing host receives a new policy, the host still trusts the
people and keys that the policy removed. The coordinator therefore sends every new policy immediately, without
waiting for a release or a witness. The host verifies the policy against its pinned root of trust, stores it,
and responds with a receipt that the release key signs (see ``quorumseal.release_key.policy_receipts``).
"""

import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

from coordinator.services.context import WAIT_SECONDS, ServiceContext
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.release_key.policy_receipts import find_unconfirmed_keys
from quorumseal.release_key.signing_protocol import TABLE, PolicyUpdate, read_commands, send_policy
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.system.services import reporting

RETRY_SECONDS: Final = 10.0


class PolicySender:
    """Sends the active policy to every configured signing host until each host has returned a receipt.

    The policy is also sent to the host of a key that the policy no longer lists, because that host must stop
    signing. Receipts are kept only in memory, so a restarted coordinator sends the policy again, which is
    idempotent.
    """

    def __init__(self, context: ServiceContext) -> None:
        self._context = context
        self._progress: tuple[str, Mapping[Sequence[str], Envelope]] = ("", {})
        """The digest of the last policy that was sent, and its receipts by command.

        The threads that serve RPCs read this attribute.
        """

    @property
    def receipts(self) -> tuple[Envelope, ...]:
        """The signing hosts' receipts for the last policy that was sent."""
        _, receipts = self._progress
        return tuple(receipts.values())

    def follow(self, stop: threading.Event) -> None:
        """Send each new policy within a second, and retry failed attempts, until ``stop`` is set."""
        retry_at = 0.0
        while not stop.is_set():
            # An error here means that the database is unavailable, which the coordinator already reports.
            with suppress(QuorumsealError):
                if self._context.is_serving and (self._has_new_policy() or time.monotonic() >= retry_at):
                    self.send()
                    retry_at = time.monotonic() + RETRY_SECONDS
            stop.wait(WAIT_SECONDS)

    def send(self) -> None:
        """Send the active policy once to each host that has not confirmed it. ``doctor`` shows failures."""
        with self._context.log() as (state, history):
            update = PolicyUpdate(signed=load_policy(history, state.policy.digest).signed)

        last_sent, earlier_receipts = self._progress
        receipts = dict(earlier_receipts) if last_sent == state.policy.digest else {}

        with reporting(self._context, TABLE):
            configured = read_commands(self._context.settings_file)
            commands = {command for command in configured.values() if command}

            failures = []
            for command in commands - receipts.keys():
                try:
                    receipts[command] = send_policy(command, update)
                except UserFacingError as failure:
                    failures.append(failure)
            if failures:
                raise _not_confirmed(failures[0].reason, failures[0].next_step)

            if unconfirmed := find_unconfirmed_keys(state, receipts.values()):
                cause = f"No command under [{TABLE}] in coordinator.toml uses {fingerprint(unconfirmed[0])}"
                raise _not_confirmed(
                    cause,
                    'Add the settings that "quorumseal release-key create" printed to coordinator.toml.',
                )

        self._progress = state.policy.digest, receipts

    def _has_new_policy(self) -> bool:
        with self._context.log() as (state, _):
            last_sent, _ = self._progress
            return state.policy.digest != last_sent


def _not_confirmed(cause: str, next_step: str) -> UserFacingError:
    reason = f"A signing host has not confirmed the active policy, and may still trust removed keys. {cause}"
    return UserFacingError("release_key.policy_unconfirmed", reason, next_step)
