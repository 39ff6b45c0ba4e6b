# SPDX-License-Identifier: Apache-2.0
"""From a statement, or from the passing of time, to entries: all that a coordinator decides."""

from datetime import datetime

from quorumseal.kernel.statements import Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.history import History, Store
from quorumseal.rules.proposals import Proposal
from quorumseal.rules.state import LogState


class Step:
    """Work on a log at one instant.  A method that refuses has written nothing."""

    def __init__(self, state: LogState | None, store: Store, *, at: datetime) -> None:
        self.state = state
        """None until the organisation is founded."""
        self.store, self.at = store, at

    def submit(self, envelope: Envelope) -> Statement:
        """Log a request, decision or declaration, and what follows from it.  Sending it again is harmless."""
        raise NotImplementedError

    def cosign(self, note: bytes) -> None:
        """Log a witness's cosignature, if it adds to what is witnessed.

        The caller has checked that the checkpoint is one of this log.
        """
        raise NotImplementedError

    def adopt(self, proposal: Proposal) -> None:
        """Log a proposal that its root has signed; refuse one that must still wait."""
        raise NotImplementedError

    def settle(self) -> None:
        """Write what the passing of time demands: aborts, commits after a veto window, a daily status."""
        raise NotImplementedError


def next_change(state: LogState) -> datetime:
    """Return when ``settle`` next has something to write."""
    raise NotImplementedError


def has_arrived(envelope: Envelope, history: History) -> bool:
    """Whether a statement stands where it counts: a decision in its own ceremony."""
    raise NotImplementedError
