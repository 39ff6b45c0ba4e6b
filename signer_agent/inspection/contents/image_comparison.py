# SPDX-License-Identifier: Apache-2.0
"""Compares the files of each platform of an image with those of the previous release.

The platforms of an image usually have the same changes, so each change and each finding is reported once,
with the platforms that have it. The review and the diff both start from ``compare_image``.

A platform that has nothing to compare with would fill the diff with a whole operating system. Its files are
only summarized, and a finding says so.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.record.finding_types import (
    FILES,
    IMAGE_NOT_INSPECTED,
    NOT_INSPECTED,
    Finding,
    critical,
    warning,
)
from quorumseal.record.severity import Severity
from signer_agent.inspection.contents.changed_files import FileChange, ReleaseComparer, list_changes
from signer_agent.inspection.contents.file_counts import FileCounts
from signer_agent.inspection.contents.image_file_system import read_file_system
from signer_agent.inspection.contents.inventory_storage import InventoryCache
from signer_agent.inspection.contents.oci_artifacts import report_oci_artifact
from signer_agent.inspection.contents.sandboxed_reader import compare_inventories
from signer_agent.inspection.formats.decompression import MAX_IMAGE_ENTRIES
from signer_agent.inspection.images.model import ImagePlatform, LocalImage
from signer_agent.inspection.inspector_runner import InspectionInput
from signer_agent.inspection.installers.controlling_files import CONTROLLING_FILE
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory, Versions
from signer_agent.inspection.observations import Detail, Observation, observe

MAX_CHANGES: Final = 2 * MAX_IMAGE_ENTRIES
"""The limit for the different changes of all platforms together, which bounds the use of memory."""
_SUMMARIZED: Final = observe(
    Severity.UNKNOWN,
    IMAGE_NOT_INSPECTED,
    "The diff only summarizes an image's files, because there is nothing to compare them with",
)
_WINDOWS: Final = Inventory(
    format=ArchiveFormat.IMAGE,
    incomplete="the files of Windows images cannot be reviewed. Check them with other tools",
    lacks_files=True,
)


class ComparedPlatform(Frozen, eq=False):
    """A platform whose layers were read."""

    new: ImagePlatform
    old: ImagePlatform | None
    """The previous version, or None if its files are unknown."""
    observations: Sequence[Observation]


class ChangeGroup(Frozen):
    """The changes that exactly the same platforms have."""

    place: str
    platform_names: Sequence[str]
    platform: ComparedPlatform
    """The first of those platforms, from whose layers the diff reads the files."""
    changes: Sequence[FileChange]


class ImageComparison(Frozen):
    """The result of comparing one image."""

    findings: Sequence[Finding]
    groups: Sequence[ChangeGroup]
    counts: FileCounts | None
    """The numbers of different paths in all platforms, and the size of the largest platform.

    This is None for an OCI artifact that consists of files of the release.
    """


def compare_image(
    image: LocalImage, inputs: InspectionInput, comparer: ReleaseComparer, cache: InventoryCache
) -> ImageComparison:
    """Read and compare every platform whose layers are available. The agent reports the others."""
    findings = list(_report_platforms(image, inputs))
    to_count = list(image.platforms)
    for platform in image.platforms:
        if platform.layers is None:
            finding = report_oci_artifact(image, platform, inputs, comparer, cache)
            findings.append(finding)
            if not finding.is_warning:  # Its contents are counted with the files of the release.
                to_count.remove(platform)

    compared = list[ComparedPlatform]()
    changes = dict[object, tuple[FileChange, list[ComparedPlatform]]]()
    paths = set[str]()
    sizes = list[tuple[int, int]]()

    for platform in image.platforms:
        new = _read_platform(platform, cache, comparer)
        if new is None:
            continue
        earlier = image.find_earlier(platform)
        old = _read_platform(earlier, cache, comparer)

        observations, platform_changes = _compare_files(old, new, comparer, is_first=inputs.is_first)
        has_old_files = old is not None and not old.incomplete
        result = ComparedPlatform(
            new=platform, old=earlier if has_old_files else None, observations=observations
        )
        compared.append(result)
        if new.incomplete:
            continue

        for change in platform_changes:
            identity = has_old_files, change.name, _identify(change.old), _identify(change.new)
            _, platforms = changes.setdefault(identity, (change, []))
            platforms.append(result)
        if len(changes) > MAX_CHANGES:
            message = f"Cannot fully inspect the artifact: its platforms have over {MAX_CHANGES:,} changes"
            findings.append(critical("unreadable", message, [image.name]))
            break

        paths.update(new.files)
        sizes.append((_size_of(new), _size_of(old)))

    groups = _group_changes(image, list(changes.values()))
    findings += _merge_observations(image, compared)
    if image.platforms and not to_count:
        counts = None
    elif to_count and len(sizes) == len(to_count):
        are_all_compared = all(platform.old for platform in compared)
        counts = _count(groups, len(paths), sizes, is_compared=are_all_compared)
    else:
        counts = FileCounts(is_read=False)
    return ImageComparison(findings=findings, groups=groups, counts=counts)


def _report_platforms(image: LocalImage, inputs: InspectionInput) -> Iterator[Finding]:
    """Report a new image, and a new or removed platform."""
    if inputs.baseline is None:
        return

    version = inputs.baseline.version
    if image.earlier_platforms is None:
        yield warning("new-artifact", f"New image that was not in version {version}", [image.name])
    elif image.earlier_platforms and image.platforms:
        old = {f"{image.name}/{platform.name}" for platform in image.earlier_platforms}
        new = {f"{image.name}/{platform.name}" for platform in image.platforms}
        if added := sorted(new - old):
            yield warning("new-artifact", f"New platform that was not in version {version}", added)
        if removed := sorted(old - new):
            # A computer whose platform is gone may run another one, such as linux/386 for linux/amd64.
            yield warning("removed-artifact", "Platforms that only the previous release has", removed)


def _read_platform(
    platform: ImagePlatform | None, cache: InventoryCache, comparer: ReleaseComparer
) -> Inventory | None:
    if platform is None or not platform.has_local_layers:
        return None
    if platform.name.partition("/")[0] == "windows":
        return _WINDOWS
    return read_file_system(platform.layers or (), cache, until=comparer.until)


def _compare_files(
    old: Inventory | None, new: Inventory, comparer: ReleaseComparer, *, is_first: bool
) -> tuple[list[Observation], list[FileChange]]:
    if old is not None and not old.incomplete:
        observations, changes = comparer.compare(old, new)
        return [observation for observation in observations if observation.code != FILES], changes

    observations = [] if new.incomplete else [_SUMMARIZED]
    for observation in compare_inventories(old, new, Versions(), until=comparer.until):
        if is_first and observation.code == CONTROLLING_FILE:
            observation = replace(observation, severity=Severity.FACT)
        observations.append(replace(observation, message=observation.uncompared_message))
    return observations, list_changes(None, new)


def _identify(file: ContainedFile | None) -> object:
    return (file.digest, file.link, file.mode) if file else None


def _size_of(inventory: Inventory | None) -> int:
    return sum(file.size for file in inventory.files.values()) if inventory else 0


def _group_changes(
    image: LocalImage, changes: Sequence[tuple[FileChange, list[ComparedPlatform]]]
) -> list[ChangeGroup]:
    by_platforms = defaultdict[tuple[ComparedPlatform, ...], list[FileChange]](list)
    for change, platforms in changes:
        by_platforms[tuple(platforms)].append(change)

    groups = []
    for sharing, shared in by_platforms.items():
        names = [platform.new.name for platform in sharing]
        place = image.name_place(names)
        groups.append(ChangeGroup(place=place, platform_names=names, platform=sharing[0], changes=shared))
    return groups


def _merge_observations(image: LocalImage, compared: Sequence[ComparedPlatform]) -> Iterator[Finding]:
    """Yield one finding for each kind of observation, in which each detail appears once."""
    kinds = dict[Observation, dict[Detail | None, list[str]]]()
    for platform in compared:
        for observation in platform.observations:
            platforms_of = kinds.setdefault(replace(observation, details=()), {})
            for detail in observation.details or [None]:
                platforms_of.setdefault(detail, []).append(platform.new.name)

    for kind, platforms_of in kinds.items():
        details = []
        for detail, platforms in platforms_of.items():
            is_refusal = kind.severity is Severity.CRITICAL
            place = image.name_platforms(platforms) if is_refusal else image.name_place(platforms)
            if detail:
                details.append(detail.describe(place))
            elif place:
                details.append(place)

        # A base update changes more binaries than an approval can name, so they are only counted.
        code = IMAGE_NOT_INSPECTED if kind.code == NOT_INSPECTED else kind.code
        yield replace(kind.to_finding(), code=code, details=tuple(details))


def _count(
    groups: Sequence[ChangeGroup], files: int, sizes: Sequence[tuple[int, int]], *, is_compared: bool
) -> FileCounts:
    changes = [change for group in groups for change in group.changes]
    changed = {change.name for change in changes if change.old and change.new}
    added = {change.name for change in changes if change.old is None}
    removed = {change.name for change in changes if change.new is None}

    return FileCounts(
        is_compared=is_compared,
        files=files,
        size=max(size for size, _ in sizes),
        changed=len(changed),
        added=len(added),
        removed=len(removed),
        previous_size=max(previous_size for _, previous_size in sizes),
    )
