# SPDX-License-Identifier: Apache-2.0
"""Adds container images to a diff, with summaries of their settings and of their system packages.

A summary looks like a changed file, but its name does not start with a slash, as every path in an image does.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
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


class ImageDiffs:
    """Adds the files of a release's images to ``builder``. Pass its result to ``complete`` afterward."""

    def __init__(
        self, builder: DiffBuilder, inputs: InspectionInput, comparer: ReleaseComparer, cache: InventoryCache
    ) -> None:
        self._builder = builder
        self._until = comparer.until
        self._packages = list[ChangedFile]()
        self._overviews = list[ChangedFile]()
        self._summarized = list[ChangedFile]()
        self._is_counted = True

        # The values follow these findings at once, so the findings need not repeat the names.
        self._settings = compare_settings(inputs.images)
        findings = report_settings(self._settings, is_first=inputs.is_first)
        self._setting_warnings = tuple(replace(found, details=()) for found in findings if found.is_warning)
        builder.findings += self._setting_warnings

        for image in inputs.images:
            comparison = compare_image(image, inputs, comparer, cache)
            builder.findings += image.problems
            if not image.platforms:
                message = "Not included in the diff: the image is unavailable or does not match the request"
                builder.findings.append(warning("not-shown", message, [image.name]))
            builder.findings += map(_without_listed_files, comparison.findings)
            if comparison.counts:
                self._is_counted &= comparison.counts.is_compared
            self._add_image(image, comparison.groups)

    def _add_image(self, image: LocalImage, groups: Sequence[ChangeGroup]) -> None:
        package_lines = defaultdict[tuple[str, str], dict[str, None]](dict)
        for group in groups:
            platform = group.platform
            if platform.old is None:
                self._summarize(group)
                continue

            old = _as_package(platform.old)
            new = _as_package(platform.new)
            self._builder.add_changes(old, new, group.changes, platform.observations, place=group.place)
            for line in _compare_packages(group.changes, old, new, self._until):
                package_lines[line].update(dict.fromkeys(group.platform_names))

        by_place = defaultdict[str, list[tuple[str, str]]](list)
        for line, platforms in package_lines.items():
            by_place[image.name_place(platforms)].append(line)
        for place, lines in by_place.items():
            about = "The versions of the system packages, according to the image's own database"
            self._packages.append(_make_summary("packages", place, about, lines))

    def _summarize(self, group: ChangeGroup) -> None:
        label = f"{group.place}: " if group.place else ""
        for change in group.changes:
            file = describe_change(change, label + change.name, ())
            self._summarized.append(replace(file, is_labeled=bool(label), is_in_image=True))

        lines = [("+", line) for line in _describe_directories(group.changes)]
        about = "There is no previous version of these files, so they are only counted. --json lists them all"
        self._overviews.append(_make_summary("directories", group.place, about, lines))

    def complete(self, diff: ReleaseDiff) -> ReleaseDiff:
        """Return the diff with the settings first, the packages near the top, and the labels last."""
        runtime = [change for change in self._settings if not change.is_label]
        labels = [change for change in self._settings if change.is_label]
        first = _summarize_settings("settings", "How a container starts", runtime, self._setting_warnings)
        last = _summarize_settings("labels", "Labels and annotations, which describe the image", labels, ())

        position = _find_place_for_packages(diff.files)
        files = (
            *first,
            *diff.files[:position],
            *self._packages,
            *diff.files[position:],
            *self._overviews,
            *last,
        )
        return replace(
            diff, files=files, summarized_files=tuple(self._summarized), is_counted=self._is_counted
        )


def _without_listed_files(finding: Finding) -> Finding:
    """Omit the names of files that the diff cannot show, because it names each of them at its end."""
    return replace(finding, details=()) if finding.code == CANNOT_SHOW else finding


def _as_package(platform: ImagePlatform) -> Package:
    paths = tuple(str(layer.path) for layer in platform.layers or ())
    return Package(platform.name, Inventory(format=ArchiveFormat.IMAGE), None, layer_paths=paths)


def _make_summary(name: str, place: str, about: str, lines: Iterable[tuple[str, str]]) -> ChangedFile:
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


def _find_place_for_packages(files: Sequence[ChangedFile]) -> int:
    """Let a short change to the application precede the packages, which stay near the top."""
    lines = 0
    for position, file in enumerate(files):
        lines += 2 + sum(map(len, file.hunks))
        if lines > _MAX_LINES_BEFORE_PACKAGES or not file.hunks or _PACKAGE_DATABASE.fullmatch(file.path):
            return position
    return len(files)


def _compare_packages(
    changes: Sequence[FileChange], old: Package, new: Package, until: float
) -> list[tuple[str, str]]:
    """Return a line for each Debian or Alpine package version that only one of the two images lists."""
    databases = [change for change in changes if _PACKAGE_DATABASE.fullmatch(change.name)]
    before = _read_packages(old, [change.old for change in databases], until)
    after = _read_packages(new, [change.new for change in databases], until)
    if before is None or after is None:
        return []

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
    name = ""
    for field, value in _PACKAGE_FIELD.findall(database):
        if field.startswith(b"P"):
            name = value.decode(errors="replace")
        else:
            yield name, value.decode(errors="replace")


def _describe_directories(changes: Sequence[FileChange]) -> Iterator[str]:
    """Count the files in the first two levels of directories, starting with those of the last layers."""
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
