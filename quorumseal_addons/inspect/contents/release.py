# SPDX-License-Identifier: Apache-2.0
"""What is new in a release's artifacts since the one before.  No baseline is an empty baseline."""

import re
from collections.abc import Collection, Iterator, Sequence
from pathlib import PurePosixPath

from quorumseal.addon_api.inspectors import InspectionInput, LocalFile
from quorumseal.record.findings import Finding
from quorumseal_addons.inspect.contents.inventory import ArchiveFormat, Inventory
from quorumseal_addons.inspect.contents.inventory_cache import InventoryCache
from quorumseal_addons.inspect.contents.sandboxed_reader import compare_inventories, read_inventory
from quorumseal_addons.inspect.findings import NOT_JUDGED, fact, place_finding, warning


def compare_release(inputs: InspectionInput, scripted: Collection[str], *, until: float) -> Iterator[Finding]:
    """``scripted`` are packages that run a command where they are installed, as the evidence says."""
    memory, last = InventoryCache(inputs.memory), inputs.baseline
    pairs = match_artifacts(inputs)
    yield NOT_JUDGED
    if last is None:
        yield fact("baseline", "No earlier release stands, so everything counts as new")
    else:
        yield fact("baseline", f"Compared with {last.version}")
    for artifact in _files_in(inputs.artifacts):
        found = _compare_file(inputs, artifact, pairs.get(artifact.name), memory, scripted, until)
        yield from (
            place_finding(finding, artifact.name) if len(inputs.artifacts) > 1 else finding
            for finding in found
        )
    if any(file.uri for file in inputs.artifacts):
        from quorumseal_addons.inspect.contents.registry_images import compare_images

        yield from compare_images(inputs, memory, until)


def _files_in(artifacts: Sequence[LocalFile]) -> list[LocalFile]:
    return [file for file in artifacts if file.uri is None]


def _compare_file(
    inputs: InspectionInput,
    artifact: LocalFile,
    earlier: LocalFile | None,
    memory: InventoryCache,
    scripted: Collection[str],
    until: float,
) -> Iterator[Finding]:
    new = _find_inventory(artifact, memory, until)
    if new is None:
        return  # the review warns of a file that is not here
    old = _find_inventory(earlier, memory, until) if earlier else None
    if inputs.baseline and earlier is None:
        yield warning("new-artifact", f"{inputs.baseline.version} had no such file")
    elif inputs.baseline and old is None:
        says = f"This machine has no copy of {inputs.baseline.version}, so everything counts as new"
        # Of one plain file, the copy would show no more than its size.
        yield (fact if new.format is ArchiveFormat.FILE else warning)("baseline-missing", says)
    yield from compare_inventories(old, new, until=until, packages_with_scripts=scripted)


def _find_inventory(artifact: LocalFile, memory: InventoryCache, until: float) -> Inventory | None:
    found = memory.find(artifact.key)
    if found is None and artifact.path is not None:
        found = read_inventory(artifact.path, PurePosixPath(artifact.name).name, until=until)
        memory.keep(artifact.key, found)
    return found


def match_artifacts(inputs: InspectionInput) -> dict[str, LocalFile]:
    """Return the earlier artifact for each new one: the same name but for the version, or the only other."""
    if inputs.baseline is None:
        return {}
    named = _by_plain_name(inputs.baseline.artifacts, inputs.baseline.version)
    new = _by_plain_name(inputs.artifacts, inputs.version)
    found = {file.name: named[name] for name, file in new.items() if name in named}
    left = [file for file in _files_in(inputs.artifacts) if file.name not in found]
    rest = [file for name, file in named.items() if name not in new]
    if (
        len(left) == len(rest) == 1
        and PurePosixPath(left[0].name).suffix == PurePosixPath(rest[0].name).suffix
    ):
        found[left[0].name] = rest[0]
    return found


def _by_plain_name(artifacts: Sequence[LocalFile], version: str) -> dict[str, LocalFile]:
    pattern = re.compile(rf"(?<![0-9A-Za-z.])v?{re.escape(version.removeprefix('v'))}(?![0-9A-Za-z])")
    return {pattern.sub("*", file.name): file for file in _files_in(artifacts)}
