# SPDX-License-Identifier: Apache-2.0
"""The kinds of row in the table of rules. ``sources`` explains the names in the field ``rule``."""

from collections.abc import Callable, Mapping
from typing import Any

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Entry
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.proposals import Proposal
from tests.harness.in_memory_org import InMemoryOrg

type Input = Envelope | Proposal | Entry
"""What the coordinator is asked to log: a statement, a policy, or a finished entry such as a cosignature."""


class Row(Frozen, kw_only=False):
    """What the audit does about one rule."""

    rule: str


class Refusal(Row, kw_only=False):
    """A rule by which an honest coordinator refuses the input that ``story`` returns."""

    story: Callable[[InMemoryOrg], Input]
    policy: Mapping[str, Any] | None = None
    """The changes to the organization's first policy."""
    limits: Mapping[str, object] | None = None
    """Lower values for constants, by their import paths within the package ``quorumseal``."""
    is_first: bool = False
    """Whether the input arrives while the log is still empty."""
    earlier_answer: str | None = None
    """The answer of an earlier check, if that check keeps the state machine from reaching this rule."""


class Violation(Refusal, kw_only=False):
    """If the input is logged, the audit reports a violation at its position."""

    words: str | None = None
    """A part of the audit's message, if the message does not quote the code of the refusal."""


class Unreplayable(Refusal, kw_only=False):
    """If the input is logged, every reader refuses the log, and so the audit fails."""

    error: str = ""


class Incomplete(Refusal, kw_only=False):
    """If the input is logged, the audit is incomplete, because a newer coordinator may have been right."""


class Ending(Row, kw_only=False):
    """A rule that ends the request that ``story`` leaves open, which is a violation."""

    story: Callable[[InMemoryOrg], Request]
    policy: Mapping[str, Any] | None = None
    limits: Mapping[str, object] | None = None


class Repeats(Row, kw_only=False):
    """A check that refuses only what the rule ``same_as`` also refuses. That rule's row writes the log."""

    same_as: str


class OnlyCoordinator(Row, kw_only=False):
    """A rule that protects the coordinator's resources, and that only the coordinator is meant to check."""

    reason: str


class Unprovable(Row, kw_only=False):
    """A rule that no log can prove to be broken."""

    reason: str
