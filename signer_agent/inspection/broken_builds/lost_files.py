# SPDX-License-Identifier: Apache-2.0
"""Notices the loss of half of the files of a release or a package, or of all files of one type."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from quorumseal.record.finding_types import LOST_FILES
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from signer_agent.inspection.file_versions import without_version
from signer_agent.inspection.formats.source_code import is_auxiliary
from signer_agent.inspection.inspector_runner import InspectionInput
from signer_agent.inspection.inventory import ArchiveFormat, Inventory
from signer_agent.inspection.observations import Detail, Observation, observe

MIN_FILES_OF_LOST_TYPE: Final = 3
_MAX_EXAMPLES: Final = 3
_GENERATED_METADATA: Final = re.compile(
    r"(?:^|/)[^/]*\.(?:dist|egg)-info/|^(?:PKG-INFO$|DEBIAN/|META-INF/(?:maven/|[^/]*$))"
)
_TYPE: Final = re.compile(r"(?<=[^/])(?:\.d\.[cm]?ts|\.[a-z][a-z0-9]{0,15})\Z")
"""Matches an extension. TypeScript's declarations are a type of their own."""


def check_release_files(inputs: InspectionInput) -> Iterator[Observation]:
    """Warn if the release has at most half as many files as its baseline. Images are not counted."""
    baseline = inputs.baseline
    if baseline is None:
        return

    old_names = [file.name for file in baseline.artifacts if file.uri is None]
    new_names = [file.name for file in inputs.artifacts if file.uri is None]
    if _has_halved(len(old_names), len(new_names)):
        kept = {without_version(name, inputs.version) for name in new_names}
        lost = [name for name in old_names if without_version(name, baseline.version) not in kept]
        details = [_describe_counts(old_names, new_names), *_list_examples(lost)]
        yield observe(
            Severity.WARNING, LOST_FILES, "The release has lost at least half of its files", details
        )


def check_package_files(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Warn if a package has at most half as many files as before, or has lost every file of one type."""
    old_names = _list_contents(old)
    new_names = _list_contents(new)

    if _has_halved(len(old_names), len(new_names)):
        if new.format is ArchiveFormat.FILE and not new_names:
            yield observe(Severity.WARNING, LOST_FILES, "The file is now empty", new.files)
        else:
            details = [_describe_counts(old_names, new_names), *_list_examples(old_names - new_names)]
            yield observe(
                Severity.WARNING, LOST_FILES, "A package has lost at least half of its files", details
            )
        return

    # A source distribution has a project's development files, whose types come and go in honest releases.
    if "PKG-INFO" in new.files:
        return

    remaining_types = _group_by_type(new_names).keys()
    for file_type, names in sorted(_group_by_type(old_names).items()):
        if len(names) >= MIN_FILES_OF_LOST_TYPE and file_type not in remaining_types:
            details = [Detail(f"*{file_type}", note=f"{len(names):,} files before"), *_list_examples(names)]
            yield observe(Severity.WARNING, LOST_FILES, "A package has lost every file of one type", details)


def _has_halved(before: int, after: int) -> bool:
    return before > 0 and 2 * after <= before


def _list_contents(package: Inventory) -> set[str]:
    """Return the names of the files that count. Even a package without any code has metadata."""
    return {
        name for name, file in package.files.items() if file.size and not _GENERATED_METADATA.search(name)
    }


def _group_by_type(names: Iterable[str]) -> dict[str, list[str]]:
    groups = defaultdict[str, list[str]](list)
    for name in names:
        file_type = _TYPE.search(name.lower())
        if file_type and not is_auxiliary(name):
            groups[file_type[0]].append(name)
    return groups


def _describe_counts(old_names: Collection[str], new_names: Collection[str]) -> Detail:
    """The counts are a detail, so that the warnings of several packages can share one message."""
    return Detail(f"{count_text(len(old_names), 'file')} before, and {len(new_names):,} now")


def _list_examples(lost: Iterable[str]) -> list[Detail]:
    """Return a few of the lost files. Users would miss tests and documentation least."""
    ordered = sorted(lost, key=lambda name: (is_auxiliary(name), name.startswith("."), name))
    return [Detail(name, note="lost") for name in ordered[:_MAX_EXAMPLES]]
