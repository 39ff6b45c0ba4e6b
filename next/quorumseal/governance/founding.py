# SPDX-License-Identifier: Apache-2.0
"""The first ``policy.toml`` of a team, and the proposals that a coordinator drafts."""

from collections.abc import Mapping, Sequence, Set
from datetime import datetime

from quorumseal.kernel.signers import Key
from quorumseal.rules.history import History
from quorumseal.rules.proposals import Enrolment, Proposal
from quorumseal.rules.state import LogState


def suggest_policy_file(
    organisation: str, products: Sequence[str], roles_of: Mapping[str, Set[str]], *, drill: bool = False
) -> str:
    """Return a ``policy.toml`` with the defaults for these people."""
    raise NotImplementedError


def read_founders(policy_file: str) -> tuple[str, tuple[str, ...]]:
    """Return the organisation and whom to invite; refuse a file with which nobody could work."""
    raise NotImplementedError


def draft_founding(
    policy_file: str, enrolments: Sequence[Enrolment], *, origin: str, log_key: Key, at: datetime
) -> Proposal:
    raise NotImplementedError


def draft_log_change(
    state: LogState, history: History, *, origin: str, log_key: Key, at: datetime
) -> Proposal:
    """Draft the present policy with another key for the log; with another origin, it starts a new log."""
    raise NotImplementedError
