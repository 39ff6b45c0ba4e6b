# SPDX-License-Identifier: Apache-2.0
"""Writes the advice and the commands that limit the damage from a critical finding."""

import re
from collections.abc import Sequence
from datetime import datetime

from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.monitor.findings import Finding, Judge, Row, Status, version_numbers
from signer_agent.monitor.items import Item


def draw_finding(finding: Finding, screen: Screen) -> None:
    """Print a finding, which ends with its commands."""
    screen.say(finding.severity, finding.text)
    if finding.advice:
        screen.add(finding.advice)
    for command in finding.commands:
        screen.command("", command)


def advise(row: Row, judge: Judge, same_name: Sequence[Row]) -> tuple[str, tuple[str, ...]]:
    """Return the advice and the commands for an item. Each untrusted name is one quoted argument."""
    is_intrusion = row.status is not Status.INVALID
    advice = "If this was not intended, replace every token and notify the registry." if is_intrusion else ""
    if not row.seen.is_served or row.seen.item.is_withdrawn:
        return advice, ()
    step, command = _remedy(row, judge, same_name)
    return f"{advice} {step}".strip(), (" ".join(map(shell_quote, command)),) if command else ()


def _best_earlier_value(row: Row, same_name: Sequence[Row]) -> Item | None:
    """Return the highest acceptable release that a tag has had. An attacker can choose the last one."""

    def rank(other: Row) -> tuple[bool, list[int], datetime]:
        numbers = version_numbers(other.release.version) if other.release else []
        return other.release is not None, numbers, other.seen.since

    best = max((other for other in same_name if other.is_acceptable), key=rank, default=row)
    return None if best is row else best.seen.item


def _remedy(row: Row, judge: Judge, same_name: Sequence[Row]) -> tuple[str, list[str]]:
    """Return what to do, and the arguments of the command that does it, if there is one."""
    location, item = row.location, row.seen.item
    name = location.name
    previous = _best_earlier_value(row, same_name) if item.tag else None
    if item.tag and row.is_acceptable and previous is None:
        return "Revoke the later release, or restore the tag when the hold has ended.", []
    fitting = judge.releases if location.kind == "npm" else judge.releases_named_by(item)
    release = next((release for release in reversed(fitting) if release.is_valid and release.artifacts), None)
    registry = ["--registry", location.url] if location.url else []
    match location.kind:
        case "npm" if item.tag:
            if good := previous or (release if item.tag == "latest" else None):
                package = f"{name}@{good.version}"
                return "Restore the tag:", ["npm", "dist-tag", "add", *registry, "--", package, item.tag]
            if item.tag == "latest":
                return "Publish a good version, because npm cannot remove this tag.", []
            return "Remove the tag:", ["npm", "dist-tag", "rm", *registry, "--", name, item.tag]
        case "npm" if not re.fullmatch(r"\d+\.\d+\.\d+([-+][\w.+-]+)?", item.version):
            return "", []  # npm would read this name as a range, which could include good versions.
        case "npm":
            command = ["npm", "deprecate", *registry, f"{name}@{item.version}", "Do not install this version"]
            return "Deprecate it, although it then remains installable:", command
        case "oci":
            if digest := previous.sha256 if previous else next(iter(release.artifacts)) if release else "":
                return "Restore the tag:", ["crane", "tag", "--", f"{name}@sha256:{digest}", item.tag]
            # Deleting by digest is not the default, because the attacker can tag an image that is in use.
            fallback = f"delete @sha256:{item.sha256} instead, which removes the image with all of its tags"
            command = ["crane", "delete", f"{name}:{item.tag}"]
            return f"Delete the tag. If the registry refuses, {fallback}.", command
        case "git":
            reference = f"refs/{'heads' if item.name.startswith('branch ') else 'tags'}/{item.tag}"
            if previous:
                return "Restore it:", ["git", "push", "--force", name, f"{previous.fingerprint}:{reference}"]
            if release and not item.name.startswith("branch "):
                return f"Point it to the commit in the git-commit.txt of {release.ceremony.release}.", []
            return "Delete it:", ["git", "push", name, f":{reference}"]
    return "Then yank or delete the file on the index's website.", []
