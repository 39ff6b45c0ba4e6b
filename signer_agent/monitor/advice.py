# SPDX-License-Identifier: Apache-2.0
"""Writes the advice that limits the damage from a critical finding.

The advice never includes a command or a value to restore. Both would be built from what the registry served,
so an attacker could steer a destructive command.
"""

from quorumseal.terminal.screen import Screen
from signer_agent.monitor.findings import Finding, Row, Status


def draw_finding(finding: Finding, screen: Screen) -> None:
    """Print a finding and its advice."""
    screen.say(finding.severity, finding.text)
    if finding.advice:
        screen.add(finding.advice)


def advise(row: Row) -> str:
    """Return what to do about an item that has a critical finding."""
    sentences = []
    if row.status is not Status.INVALID:
        sentences.append("If this was not intended, replace every token and notify the registry.")
    if row.seen.is_served and not row.seen.item.is_withdrawn:
        sentences.append(_remedy(row))
    return " ".join(sentences)


def _remedy(row: Row) -> str:
    if row.location.kind == "git" and row.seen.item.problem:
        return "Remove it, because Git can mistake it for another reference or a commit."
    if row.seen.item.is_branch:
        return "Restore the branch to a valid release, or remove it."
    if row.seen.item.tag:
        return "Restore the tag to a valid release, or remove it."
    if row.location.kind == "npm":
        return "Deprecate the version, although it then remains installable."
    return "Yank or delete the file on the index's website."
