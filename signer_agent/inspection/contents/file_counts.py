# SPDX-License-Identifier: Apache-2.0
"""Counts the files of an artifact or of a whole release, and how many of them have changed.

An approver may take "0 changed" as a reason to skip the diff. A number therefore appears only if it covers
everything, and never for a part of an archive or for some of a release's artifacts.
"""

from collections.abc import Collection
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.record.finding_types import FILES, Finding, fact
from quorumseal.terminal.formatting import count_text, size_text
from signer_agent.inspection.inventory import ArchiveFormat, Inventory

NO_FILES: Final = Inventory(format=ArchiveFormat.ARCHIVE)
"""The other version of an artifact that was added to a release, or removed from it."""


class FileCounts(Frozen):
    """The numbers for one artifact. Those of the changes are meaningful only if ``is_compared`` is set."""

    is_read: bool = True
    is_compared: bool = False
    files: int = 0
    size: int = 0
    changed: int = 0
    added: int = 0
    removed: int = 0
    previous_size: int = 0

    @property
    def is_unchanged(self) -> bool:
        return self.is_compared and not (self.changed or self.added or self.removed)


def count_files(old: Inventory | None, new: Inventory | None) -> FileCounts:
    """Count an artifact's files and changes. Pass None for a version that is unavailable."""
    if new is None or new.incomplete:
        return FileCounts(is_read=False)
    if old is None or old.incomplete:
        return FileCounts(files=len(new.files), size=_total_size(new))

    old = old.named_like(new)
    in_both = old.files.keys() & new.files.keys()
    changed = [name for name in in_both if not old.files[name].is_installed_like(new.files[name])]
    return FileCounts(
        is_compared=True,
        files=len(new.files),
        size=_total_size(new),
        changed=len(changed),
        added=len(new.files) - len(in_both),
        removed=len(old.files) - len(in_both),
        previous_size=_total_size(old),
    )


def count_removed_files(old: Inventory | None) -> FileCounts:
    """Count the files of an artifact that the release no longer has."""
    if old is None or old.incomplete:
        return FileCounts(is_read=False)
    return count_files(old, NO_FILES)


def describe_counts(artifacts: Collection[FileCounts]) -> str:
    """Return the totals of one or more artifacts as a finding's message."""
    if not all(counts.is_read for counts in artifacts):
        return "The files were not counted, because not all of them could be read"

    files = count_text(sum(counts.files for counts in artifacts), "file")
    size = size_text(sum(counts.size for counts in artifacts))
    if not all(counts.is_compared for counts in artifacts):
        return f"{files}, {size}"

    changed = sum(counts.changed for counts in artifacts)
    added = sum(counts.added for counts in artifacts)
    removed = sum(counts.removed for counts in artifacts)
    previous_size = size_text(sum(counts.previous_size for counts in artifacts))
    return (
        f"{files} ({changed} changed, {added} added, {removed} removed), {size} (previously {previous_size})"
    )


def report_counts(by_artifact: Collection[tuple[str, FileCounts]]) -> Finding:
    """Return a release's totals. A screen shows only the first details, so unchanged artifacts come last."""
    details = []
    if len(by_artifact) > 1:
        for name, counts in sorted(by_artifact, key=lambda named: named[1].is_unchanged):
            details.append(f"{name}: {describe_counts([counts])}")

    totals = describe_counts([counts for _, counts in by_artifact])
    return fact(FILES, totals, details)


def _total_size(inventory: Inventory) -> int:
    return sum(file.size for file in inventory.files.values())
