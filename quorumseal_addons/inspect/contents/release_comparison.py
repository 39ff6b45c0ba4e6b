# SPDX-License-Identifier: Apache-2.0
"""Compares each artifact of a release with its counterpart in the previous release.

If the counterpart is unavailable, all contents of the artifact are treated as new (ADR 17).
"""

import re
from collections.abc import Collection, Iterator, Sequence
from pathlib import PurePosixPath

from quorumseal.addon_api.inspector_runner import InspectionInput, LocalFile
from quorumseal.record.finding_types import Finding
from quorumseal_addons.inspect.contents.inventory import ArchiveFormat, Inventory
from quorumseal_addons.inspect.contents.inventory_storage import InventoryCache
from quorumseal_addons.inspect.contents.sandboxed_reader import compare_inventories, read_inventory
from quorumseal_addons.inspect.findings import NOT_ASSESSED, fact, label_finding, warning


def compare_release(inputs: InspectionInput, scripted: Collection[str], *, until: float) -> Iterator[Finding]:
    """Yield the findings for all files and container images of a release.

    Args:
        inputs: The release and its baseline.
        scripted: The dependencies that have an install script, according to the evidence.
        until: The deadline, as a value of ``time.monotonic``.
    """
    cache, baseline = InventoryCache(inputs.memory), inputs.baseline
    pairs = match_artifacts(inputs)
    yield NOT_ASSESSED
    if baseline is None:
        says = "There is no valid earlier release to compare with, so all contents are treated as new"
        yield fact("baseline", says)
    else:
        yield fact("baseline", f"The previous release is {baseline.version}")
    for artifact in _files_in(inputs.artifacts):
        found = _compare_file(inputs, artifact, pairs.get(artifact.name), cache, scripted, until)
        for finding in found:
            yield label_finding(finding, artifact.name) if len(inputs.artifacts) > 1 else finding
    if any(file.uri for file in inputs.artifacts):
        from quorumseal_addons.inspect.contents.registry_images import compare_images

        yield from compare_images(inputs, cache, until)


def _files_in(artifacts: Sequence[LocalFile]) -> list[LocalFile]:
    return [file for file in artifacts if file.uri is None]


def _compare_file(
    inputs: InspectionInput,
    artifact: LocalFile,
    earlier: LocalFile | None,
    cache: InventoryCache,
    scripted: Collection[str],
    until: float,
) -> Iterator[Finding]:
    new = _find_inventory(artifact, cache, until)
    if new is None:
        return  # The agent's review already warns about release files that are not available locally.
    old = _find_inventory(earlier, cache, until) if earlier else None
    if inputs.baseline and earlier is None:
        yield warning("new-artifact", f"New release file that was not in version {inputs.baseline.version}")
    elif inputs.baseline and old is None:
        says = f"No local copy of {inputs.baseline.version} was found, so all contents are treated as new"
        # For a file that is not an archive, the previous version would add little more than its size.
        yield (fact if new.format is ArchiveFormat.FILE else warning)("baseline-missing", says)
    yield from compare_inventories(old, new, until=until, packages_with_scripts=scripted)


def _find_inventory(artifact: LocalFile, cache: InventoryCache, until: float) -> Inventory | None:
    found = cache.find(artifact.key)
    if found is None and artifact.path is not None:
        found = read_inventory(artifact.path, PurePosixPath(artifact.name).name, until=until)
        cache.keep(artifact.key, found)
    return found


def match_artifacts(inputs: InspectionInput) -> dict[str, LocalFile]:
    """Map the name of each release file to its counterpart in the previous release, if it has one.

    Two files match if their names differ only in the version. If exactly one file remains unmatched in each
    release, and both have the same extension, those two files match as well.
    """
    if inputs.baseline is None:
        return {}
    named = _by_unversioned_name(inputs.baseline.artifacts, inputs.baseline.version)
    new = _by_unversioned_name(inputs.artifacts, inputs.version)
    found = {file.name: named[name] for name, file in new.items() if name in named}
    left = [file for file in _files_in(inputs.artifacts) if file.name not in found]
    rest = [file for name, file in named.items() if name not in new]
    is_only_pair = len(left) == len(rest) == 1
    if is_only_pair and PurePosixPath(left[0].name).suffix == PurePosixPath(rest[0].name).suffix:
        found[left[0].name] = rest[0]
    return found


def _by_unversioned_name(artifacts: Sequence[LocalFile], version: str) -> dict[str, LocalFile]:
    pattern = re.compile(rf"(?<![0-9A-Za-z.])v?{re.escape(version.removeprefix('v'))}(?![0-9A-Za-z])")
    return {pattern.sub("*", file.name): file for file in _files_in(artifacts)}
