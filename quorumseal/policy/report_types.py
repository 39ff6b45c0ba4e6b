# SPDX-License-Identifier: Apache-2.0
"""The types in which this package reports changes, warnings, and errors.

Every report has a ``kind``, which says what happened, and named facts, such as the key or rule involved.
``quorumseal.messages`` has a sentence template for every kind of report, and
tests/policy/test_policy_text.py checks that each template shows all the facts of its report.
Facts can contain untrusted text, which the templates escape.
"""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen

type PolicyFact = str | int | datetime | timedelta | Frozen | Collection[PolicyFact] | None
"""A name, a number, a time, a part of a policy such as a ``Key`` or ``Rule``, or a collection of these."""


class PolicyNotice(Frozen):
    """Something that a signer should know about a policy or proposal, such as a warning."""

    kind: str
    facts: Mapping[str, PolicyFact]


class PolicyChange(PolicyNotice):
    """One difference between two policies."""

    about: str
    """The signer, the action, or the part of the policy that the change affects."""
    weakens: bool
    """Whether the change may allow a release that was not possible before, or gives anyone more authority."""


class PolicyError(QuorumsealError):
    """A ``policy.toml`` file or a proposal is not acceptable.

    Attributes:
        code: The stable error code, which many kinds of problem share.
        problem: The specific problem and its facts.
        revokes_blocked_keys: Whether the failed draft revoked blocked keys, so that unblocking might help.
    """

    def __init__(self, code: str, kind: str, /, **facts: PolicyFact) -> None:
        super().__init__(code)
        self.problem = notice(kind, **facts)
        self.revokes_blocked_keys = False


def notice(kind: str, /, **facts: PolicyFact) -> PolicyNotice:
    return PolicyNotice(kind=kind, facts=facts)


def change(kind: str, about: str, /, *, weakens: bool = False, **facts: PolicyFact) -> PolicyChange:
    return PolicyChange(kind=kind, about=about, weakens=weakens, facts=facts)


def invalid(kind: str, /, **facts: PolicyFact) -> PolicyError:
    """Return the error for a mistake in ``policy.toml`` or in the options of ``policy edit``."""
    return PolicyError("policy.incorrect", kind, **facts)


def unworkable(kind: str, /, **facts: PolicyFact) -> PolicyError:
    """Return the error for a policy under which a necessary quorum could never be reached."""
    return PolicyError("policy.unworkable", kind, **facts)


def unsafe(kind: str, /, **facts: PolicyFact) -> PolicyError:
    """Return the error for a proposal that must not be signed."""
    return PolicyError("proposal.unsafe", kind, **facts)
