# SPDX-License-Identifier: Apache-2.0
"""Which statements the coordinator takes.  It refuses by this, agents predict by it, the audit compares."""

from datetime import datetime

from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Statement
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState


def admit(statement: Statement, key: Key, state: LogState, history: History, *, at: datetime) -> None:
    """Refuse a statement that this key has signed, or is about to sign.  It has its digest."""
    raise NotImplementedError
