# SPDX-License-Identifier: Apache-2.0
"""The ``notes`` of a policy: what the root expects of its coordinator.  No verifier judges them."""

from datetime import timedelta

from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key
from quorumseal.proofs.strict_json.objects import JsonObject, Name
from quorumseal.rules.calendar import Calendar, Span, WorkingTime
from quorumseal.rules.notes import find_notes


class AgentKey(JsonObject):
    """The key by which a signer's agent calls the coordinator.  A witness cosigns with the same key."""

    name: Name
    key: Key


class Terms(JsonObject):
    """What the root has signed beside the rules of format 1."""

    agents: tuple[AgentKey, ...] = ()
    calendar: Calendar = Calendar()
    deadline: Span = WorkingTime(count=3, in_days=True)
    """Of a request that names none."""
    max_extensions: int = 2
    turns: tuple[Name, ...] = ()
    """Roles that are invited one after another.  An approval that comes early counts all the same."""
    veto_window: timedelta = timedelta(minutes=10)
    """From the quorum of a break-glass to its commit."""
    report_within: timedelta = timedelta(days=3)
    break_glass_per_quarter: int = 3
    at_once: bool = False
    """This policy does not wait for open requests."""
    drill: bool = False
    """One person has all the keys."""


def terms_of(policy: Policy) -> Terms:
    """Return the usual ones if it has none that this version can read."""
    return find_notes(policy, Terms) or Terms()
