# SPDX-License-Identifier: Apache-2.0
"""An outlet is a coordinator's service that follows the log: it notifies, timestamps or uploads.

The log is its outbox, so the writer does nothing for it, and an outlet that is stuck stops no other.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, Protocol

from quorumseal.addon_api.host import AddOnHost
from quorumseal.addon_api.rpc import CallHandler, JobAdmission
from quorumseal.rules.log_store import StoredEntry
from quorumseal.rules.proposals import Proposal
from quorumseal.wire.transport import PublishedRelease

MAX_PAUSE_SECONDS: Final = 60.0
WAIT_SECONDS: Final = 1.0


class SubscriberHost(AddOnHost, Protocol):
    """What only a coordinator offers."""

    @property
    def is_serving(self) -> bool:
        """Else it stands by."""

    def now(self) -> datetime:
        """By the clock that dates the log."""

    def entries(self, start: int, *, wait_seconds: float) -> Sequence[StoredEntry]:
        """Return some entries from a position on.  A standby has none, so only one coordinator delivers."""

    def published(self, request: str | None) -> PublishedRelease: ...

    def renew_status(self, max_age: timedelta) -> None:
        """Give the witnesses a new status entry to cosign, unless the last one is younger."""

    def has_published(self, request: str) -> bool:
        """Whether a bundle can be fetched, and lies in every place that the settings name."""

    def proposals(self) -> Sequence[Proposal]:
        """Return those that wait for signatures, or for their turn."""

    def get_value(self, add_on: str, name: str) -> bytes | None:
        """Return what an add-on has kept in the database."""

    def put_value(self, add_on: str, name: str, data: bytes | None) -> None: ...

    def answer_calls(self, add_on: str, handler: CallHandler) -> None:
        """Have this answer what agents send by ``AgentHost.call``."""

    def admit_jobs(self, admit: JobAdmission) -> None:
        """Have this decide who may call ``StartForJob``."""

    def expect(self, add_on: str) -> None:
        """Have ``fetch`` say so while an add-on has not delivered for a release."""

    def put_beside(self, add_on: str, release: str, files: Mapping[str, bytes]) -> None:
        """Replace the directory ``RELEASE.ADD_ON`` wherever bundles are published; without files, remove it."""
