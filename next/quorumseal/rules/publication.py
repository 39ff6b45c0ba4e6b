# SPDX-License-Identifier: Apache-2.0
"""What is published follows from the log alone, since cosignatures stand in it as notes."""

from collections.abc import Callable, Sequence
from datetime import datetime
from typing import TypeAlias

from quorumseal.kernel.roots import SignedPolicy
from quorumseal.kernel.status import Status
from quorumseal.kernel.verifier import Bundle
from quorumseal.rules.cases import Case
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState

Prover: TypeAlias = Callable[[int, int, int], Sequence[bytes]]
"""From the position of a log's first entry, an index and a size to the path of inclusion."""


def make_bundle(case: Case, history: History, prove: Prover) -> Bundle:
    """Return the bundle of a witnessed case."""
    raise NotImplementedError


def bundle_name(case: Case) -> str:
    """Return the name under which ``verify`` finds it."""
    raise NotImplementedError


def make_status(
    state: LogState, history: History, prove: Prover, *, at: datetime
) -> tuple[SignedPolicy, Status] | None:
    """Return the newest status that witnesses have seen, for the log's key to sign."""
    raise NotImplementedError
