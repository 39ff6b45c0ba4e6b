# SPDX-License-Identifier: Apache-2.0
"""What the refusals of the coordinator's rules mean to a member, and what to do next.

A coordinator sends only a code and facts.  The words are always those of the machine that shows them.
"""

from quorumseal.cli.refusals import ExplainedError
from quorumseal.refusal import Refusal


def explain_to_member(refusal: Refusal) -> ExplainedError:
    return ExplainedError(refusal.code, "That was refused", "Run quorumseal doctor.", facts=refusal.facts)
