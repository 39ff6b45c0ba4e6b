# SPDX-License-Identifier: Apache-2.0
"""The host interface for log subscribers, which are add-on services that react to the coordinator's log.

Subscribers send notifications, obtain timestamps, and upload files, for example. Each subscriber reads the
log at its own pace, as in the transactional outbox pattern. The coordinator's log writer therefore does no
work for subscribers, and a stuck subscriber does not delay the others.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, Protocol

from coordinator.api.service_calls import CallHandler, JobAdmission
from quorumseal.addon_api.host_interfaces import AddOnHost
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_store import StoredEntry
from quorumseal.rpc.transport import PublishedRelease
from quorumseal.rules.proposals import Proposal

MAX_PAUSE_SECONDS: Final = 60.0
"""The longest delay between two attempts at a delivery that keeps failing."""
WAIT_SECONDS: Final = 1.0
"""How long a subscriber waits for new entries before it checks whether it should stop."""


class SubscriberHost(AddOnHost, Protocol):
    """The operations that a coordinator offers to add-on services, in addition to those of every host."""

    @property
    def is_serving(self) -> bool:
        """Whether this coordinator is the active one, as opposed to a standby."""

    def now(self) -> datetime:
        """Return the current time according to the clock that timestamps log entries."""

    def entries(self, start: int, *, wait_seconds: float) -> Sequence[StoredEntry]:
        """Return a batch of entries from position ``start``, waiting up to ``wait_seconds`` for new ones.

        A standby returns no entries, so that only the active coordinator delivers anything.
        """

    def published(self, request: str | None) -> PublishedRelease:
        """Return the published files for a request digest, or only the status file if ``request`` is None."""

    def renew_status(self, max_age: timedelta) -> None:
        """Append a status entry for witnesses to cosign, unless the latest is newer than ``max_age``."""

    def has_published(self, request: str) -> bool:
        """Return whether a request's bundle can be fetched and is present in every configured location."""

    def is_uploading(self, ceremony: CeremonyState, /) -> bool:
        """Return whether the upload of an open request's files is in progress or may be about to start."""

    def proposals(self) -> Sequence[Proposal]:
        """Return the policy proposals that are waiting for signatures or waiting to become active."""

    def get_value(self, add_on: str, name: str) -> bytes | None:
        """Return the value that an add-on has stored in the database under ``name``, or None."""

    def put_value(self, add_on: str, name: str, data: bytes | None) -> None:
        """Store a value for an add-on in the database, or delete the value if ``data`` is None."""

    def answer_calls(self, add_on: str, handler: CallHandler) -> None:
        """Register the handler for the messages that agents send to an add-on with ``AgentHost.call``."""

    def admit_jobs(self, admit: JobAdmission) -> None:
        """Register the function that authenticates callers of the ``RequestReleaseForJob`` RPC."""

    def expect(self, add_on: str) -> None:
        """Declare that an add-on delivers files for releases, so that ``fetch`` can report pending ones."""

    def put_beside(self, add_on: str, release: str, files: Mapping[str, bytes]) -> None:
        """Replace the directory ``RELEASE.ADD_ON`` wherever bundles are published.

        If ``files`` is empty, the directory is removed.
        """
