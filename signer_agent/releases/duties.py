# SPDX-License-Identifier: Apache-2.0
"""Collects the duties that follow from the log, and from what this agent knows apart from it.

This module's main tests are in ``tests/signer_agent/releases/test_interruptions.py`` and
``tests/signer_agent/releases/test_ratification.py``.
"""

from collections.abc import Iterable
from datetime import datetime
from typing import NamedTuple

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.record.duties import find_key_duty
from quorumseal.record.next_steps import KeyDuty, NextStep, PendingAction
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.replay.ceremony_state import ceremonies_in_any_case
from quorumseal.rules.proposal_document import Proposal
from signer_agent.agent import Agent
from signer_agent.releases.release_history import version_numbers
from signer_agent.signing.statements import now


class Duty(NamedTuple):
    """A step that one signer owes, and the release that it belongs to."""

    record: ReleaseRecord
    step: NextStep


def read_unfinished(agent: Agent) -> list[ReleaseRecord]:
    """Return the record of every version for which anyone may have a duty."""
    report = agent.signing_report()
    opposed = {stop.release for stop in agent.lost_objections() if stop.release}

    versions = find_unfinished_versions(agent.state, agent.history, at=now())
    for release in sorted(opposed.union(report.unsigned, report.waiting)):
        product, _, version = release.partition("@")
        if version:  # A name without a version stands for the product's key.
            ceremonies = ceremonies_in_any_case(agent.history, product, version)
            versions += [(product, ceremony.request.version) for ceremony in ceremonies]
    return agent.records(dict.fromkeys(versions))


def duties_of(name: str, records: Iterable[ReleaseRecord]) -> list[Duty]:
    """Return what a signer owes, most urgent first."""
    duties = []
    for record in records:
        for step in record.next_steps:
            if step.is_owed_by(name):
                own_reports = tuple(holder for holder in step.holders if holder.name == name)
                duties.append(Duty(record, replace(step, holders=own_reports)))
    return _sort_duties(duties)


def read_key_duty(agent: Agent, proposals: Iterable[Proposal]) -> KeyDuty | None:
    """Return the duty to revoke or unblock keys, if there is one and the owner is an administrator."""
    if agent.settings.name not in agent.state.root.persons:
        return None
    return find_key_duty(agent.state, proposals)


def _sort_duties(duties: Iterable[Duty]) -> list[Duty]:
    """Sort by urgency and deadline, but keep a product's equally urgent releases in ascending version order.

    Approving a higher version first would cause a warning about the lower one.
    """
    groups: dict[object, list[Duty]] = {}
    for duty in sorted(duties, key=lambda duty: (_urgency(duty), _deadline(duty))):
        groups.setdefault((_urgency(duty), duty.record.product), []).append(duty)

    ordered = []
    for group in groups.values():
        ordered += sorted(group, key=lambda duty: version_numbers(duty.record.version))
    return ordered


def _urgency(duty: Duty) -> tuple[int, bool, bool]:
    request = duty.record.request(duty.step.request or "")
    rank = list(PendingAction).index(duty.step.action)
    return -rank, request.action is Action.RELEASE, not request.ratifies


def _deadline(duty: Duty) -> datetime:
    return duty.record.request(duty.step.request or "").deadline
