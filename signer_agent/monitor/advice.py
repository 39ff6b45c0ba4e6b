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
    if row.status is Status.UNAPPROVED:
        sentences.append("If this was not intended, replace every token and notify the registry.")

    if row.item.tag:
        sentences.append("Restore the tag to a valid release, or remove it.")
    elif row.location.kind == "pypi" and row.status is Status.INVALID:
        sentences.append("Yank the release or delete the file on the index's website.")
    elif row.location.kind == "pypi":
        sentences.append(
            "Delete the file on the index's website, because pip installs a yanked file for a pinned version."
        )
        sentences.append("Never use its version for a new release.")
    elif not row.item.is_withdrawn:
        sentences.append("Deprecate the version, although it then remains installable.")
    return " ".join(sentences)
