# SPDX-License-Identifier: Apache-2.0
"""Adds container images to a diff, with summaries of their settings and of their system packages.

The changed files of an image appear in the diff like those of any other artifact. What is not a file, or is
too long to read, appears as a summary. The finished diff has this order, and leaves out an empty summary::

    settings       How a container starts, such as its user and its entry point.
    /app/main.py   The first changed files, as long as they are short.
    packages       The system packages whose versions changed, such as "+openssl 3.0.15".
    /etc/passwd    The other changed files.
    directories    For a platform that has no previous version, the number of files in each directory.
    labels         Labels and annotations.

A summary looks like a changed file, but its name does not start with a slash, as every path in an image does.
A name can be preceded by a *place*, which says to which image and platforms it applies.

There are two steps, because ``DiffBuilder.finish`` sorts the files, and the summaries have fixed positions.
``add_images`` comes before it, and ``insert_summaries`` comes after it.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from quorumseal.frozen import replace
from quorumseal.record.finding_types import CANNOT_SHOW, Finding, warning
from quorumseal.terminal.formatting import count_text, size_text
from signer_agent.inspection.contents.changed_files import FileChange, ReleaseComparer
from signer_agent.inspection.contents.image_comparison import ChangeGroup, compare_image
from signer_agent.inspection.contents.inventory_storage import InventoryCache
from signer_agent.inspection.diff.model import ChangedFile, ChangeKind, DiffLine, ReleaseDiff
from signer_agent.inspection.diff.packages import DiffBuilder, describe_change
from signer_agent.inspection.diff.reading import Package
from signer_agent.inspection.images.model import ImagePlatform, LocalImage
from signer_agent.inspection.images.settings import SettingChange, compare_settings, report_settings
from signer_agent.inspection.inspector_runner import InspectionInput
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory

_PACKAGE_DATABASE: Final = re.compile(r"/var/lib/dpkg/status(?:\.d/[^/]+)?|(?:/usr)?/lib/apk/db/installed")
_PACKAGE_FIELD: Final = re.compile(rb"^(Package: |P:|Version: |V:)(\S{1,200})$", re.MULTILINE)
_MAX_DATABASE_BYTES: Final = 8 << 20
_MAX_LINES_BEFORE_PACKAGES: Final = 25
_MAX_SUMMARIZED_DIRECTORIES: Final = 50

type _Line = tuple[str, str]
"""The sign and the text of a line in a summary."""


@dataclass
class ImageSummaries:
    """What ``add_images`` collects for ``insert_summaries``."""

    settings: list[ChangedFile]
    labels: list[ChangedFile]
    packages: list[ChangedFile] = field(default_factory=list)
    directories: list[ChangedFile] = field(default_factory=list)
    files_in_directories: list[ChangedFile] = field(default_factory=list)
    """The files that ``directories`` only counts. The JSON output lists each of them."""
    is_every_image_compared: bool = True
    """If this is false, the diff gives no total of its changes, because the total would be misleading."""


def add_images(
    builder: DiffBuilder, inputs: InspectionInput, comparer: ReleaseComparer, cache: InventoryCache
) -> ImageSummaries:
    """Add the changed files and the findings of all images to ``builder``, and return their summaries."""
    changes = compare_settings(inputs.images)
    findings = report_settings(changes, is_first=inputs.is_first)
    # The details of these findings are the names of the changed settings. The summaries show those names with
    # their values, so only the warnings are kept, and without their details.
    warnings = tuple(replace(found, details=()) for found in findings if found.is_warning)
    builder.findings += warnings

    runtime = [change for change in changes if not change.is_label]
    labels = [change for change in changes if change.is_label]
    summaries = ImageSummaries(
        settings=_summarize_settings("settings", "How a container starts", runtime, warnings),
        labels=_summarize_settings("labels", "Labels and annotations, which describe the image", labels, ()),
    )

    for image in inputs.images:
        comparison = compare_image(image, inputs, comparer, cache)
        builder.findings += image.problems
        if not image.platforms:
            message = "Not included in the diff: the image is unavailable or does not match the request"
            builder.findings.append(warning("not-shown", message, [image.name]))
        builder.findings += map(_without_listed_files, comparison.findings)
        if comparison.counts and not comparison.counts.is_compared:
            summaries.is_every_image_compared = False
        _add_changes(builder, summaries, image, comparison.groups, comparer.until)
    return summaries


def insert_summaries(diff: ReleaseDiff, summaries: ImageSummaries) -> ReleaseDiff:
    """Return the diff with each summary in its position."""
    position = _find_position_for_packages(diff.files)
    files = (
        *summaries.settings,
        *diff.files[:position],
        *summaries.packages,
        *diff.files[position:],
        *summaries.directories,
        *summaries.labels,
    )
    summarized = tuple(summaries.files_in_directories)
    return replace(
        diff, files=files, summarized_files=summarized, is_counted=summaries.is_every_image_compared
    )


def _add_changes(
    builder: DiffBuilder,
    summaries: ImageSummaries,
    image: LocalImage,
    groups: Sequence[ChangeGroup],
    until: float,
) -> None:
    """Add one image's changed files to ``builder``, and its packages and directories to ``summaries``.

    Each group has the changes that exactly the same platforms share. ``platform_names`` lists those
    platforms, and ``place`` is their label in the diff. The changed files are the same in all of them, so
    they are read from only the first one, which is ``platform``.

    ``until`` is the deadline for reading files, as a value of ``time.monotonic``.
    """
    platforms_by_line = defaultdict[_Line, list[str]](list)
    for group in groups:
        platform = group.platform
        if platform.old is None:
            summaries.directories.append(_summarize_directories(group))
            summaries.files_in_directories += _list_files(group)
            continue

        old = _as_package(platform.old)
        new = _as_package(platform.new)
        builder.add_changes(old, new, group.changes, platform.observations, place=group.place)
        for line in _compare_packages(group.changes, old, new, until):
            platforms_by_line[line] += group.platform_names

    # Platforms whose databases differ can still have the same update, which is shown only once. Such
    # platforms are in different groups, so the place of each line is computed again.
    lines_by_place = defaultdict[str, list[_Line]](list)
    for line, platforms in platforms_by_line.items():
        lines_by_place[image.name_place(dict.fromkeys(platforms))].append(line)
    for place, lines in lines_by_place.items():
        about = "The versions of the system packages, according to the image's own database"
        summaries.packages.append(_make_summary("packages", place, about, lines))


def _summarize_directories(group: ChangeGroup) -> ChangedFile:
    lines = [("+", line) for line in _describe_directories(group.changes)]
    about = "There is no previous version of these files, so they are only counted. --json lists them all"
    return _make_summary("directories", group.place, about, lines)


def _list_files(group: ChangeGroup) -> Iterator[ChangedFile]:
    """Yield a group's files without their lines."""
    prefix = f"{group.place}: " if group.place else ""
    for change in group.changes:
        file = describe_change(change, prefix + change.name, ())
        yield replace(file, is_labeled=bool(prefix), is_in_image=True)


def _without_listed_files(finding: Finding) -> Finding:
    """Omit the names of files that the diff cannot show, because it names each of them at its end."""
    return replace(finding, details=()) if finding.code == CANNOT_SHOW else finding


def _as_package(platform: ImagePlatform) -> Package:
    """Return a ``Package`` that reads a platform's files. That class is an artifact, not a system package."""
    paths = tuple(str(layer.path) for layer in platform.layers or ())
    return Package(platform.name, Inventory(format=ArchiveFormat.IMAGE), None, layer_paths=paths)


def _make_summary(name: str, place: str, about: str, lines: Iterable[_Line]) -> ChangedFile:
    hunk = tuple(DiffLine(sign, number, f"{text}\n") for number, (sign, text) in enumerate(lines, 1))
    return ChangedFile(
        name=f"{place}: {name}" if place else name,
        change=ChangeKind.CHANGED,
        hunks=(hunk,),
        is_labeled=bool(place),
        is_in_image=True,
        about=about,
    )


def _summarize_settings(
    name: str, about: str, changes: Sequence[SettingChange], warnings: tuple[Finding, ...]
) -> list[ChangedFile]:
    if not changes:
        return []
    lines = [line for change in changes for line in change.lines]
    return [replace(_make_summary(name, "", about, lines), warnings=warnings)]


def _find_position_for_packages(files: Sequence[ChangedFile]) -> int:
    """Let a short change to the application precede the packages, which stay near the top.

    The packages go before the first file that would push them too far down, that has no lines to read, or
    that is a package database, whose raw lines are easier to understand after their summary.
    """
    lines = 0
    for position, file in enumerate(files):
        lines += 2 + sum(map(len, file.hunks))  # A file's heading needs room too.
        if lines > _MAX_LINES_BEFORE_PACKAGES or not file.hunks or _PACKAGE_DATABASE.fullmatch(file.path):
            return position
    return len(files)


def _compare_packages(changes: Sequence[FileChange], old: Package, new: Package, until: float) -> list[_Line]:
    """Return a line for each Debian or Alpine package version that only one of the two images lists."""
    databases = [change for change in changes if _PACKAGE_DATABASE.fullmatch(change.name)]
    before = _read_packages(old, [change.old for change in databases], until)
    after = _read_packages(new, [change.new for change in databases], until)
    if before is None or after is None:
        return []

    # Sort by name, and put the old version of a package before its new version.
    differing = sorted(before ^ after, key=lambda package: (package[0], package in after, package))
    return [("+" if package in after else "-", " ".join(package)) for package in differing]


def _read_packages(
    package: Package, databases: Sequence[ContainedFile | None], until: float
) -> set[tuple[str, str]] | None:
    """Return the names and versions in these databases, or None if one of them cannot be read."""
    files = [file for file in databases if file and not file.link]
    if sum(file.size for file in files) > _MAX_DATABASE_BYTES:
        return None

    contents = package.read(files, until)
    if not all(file.digest in contents for file in files):
        return None
    return {listed for text in contents.values() for listed in _list_packages(text)}


def _list_packages(database: bytes) -> Iterator[tuple[str, str]]:
    """Yield each name and version. Both Debian and Alpine write a package's name before its version."""
    name = ""
    for key, value in _PACKAGE_FIELD.findall(database):
        if key.startswith(b"P"):
            name = value.decode(errors="replace")
        else:
            yield name, value.decode(errors="replace")


def _describe_directories(changes: Sequence[FileChange]) -> Iterator[str]:
    """Count the files in the first two levels of directories, starting with those of the application.

    ``changes`` is already sorted by ``FileChange.image_order``, which guesses that the application is in the
    image's last layers. The limit on directories therefore tends to cut off the base image first.
    """
    by_directory = defaultdict[str, list[FileChange]](list)
    for change in changes:
        if not change.name.endswith("/"):
            directories = change.name.split("/")[:-1]
            by_directory["/".join(directories[:3]) + "/"].append(change)

    for directory, inside in list(by_directory.items())[:_MAX_SUMMARIZED_DIRECTORIES]:
        size = size_text(sum(change.new.size for change in inside if change.new))
        if len(inside) == 1:
            yield f"{inside[0].name}: {size}"
        else:
            yield f"{directory}: {count_text(len(inside), 'file')}, {size}"

    if len(by_directory) > _MAX_SUMMARIZED_DIRECTORIES:
        yield f"and {len(by_directory) - _MAX_SUMMARIZED_DIRECTORIES:,} more directories"
