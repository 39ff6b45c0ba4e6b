# SPDX-License-Identifier: Apache-2.0
"""Pairs the files of a release with those of the previous release, and finds their inventories."""

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from pathlib import PurePosixPath

from quorumseal.statements.sbom_files import is_sbom
from signer_agent.inspection.contents.changed_files import ReleaseComparer
from signer_agent.inspection.contents.inventory_storage import InventoryCache
from signer_agent.inspection.file_versions import without_exact_version, without_version
from signer_agent.inspection.formats.source_code import is_documentation
from signer_agent.inspection.inspector_runner import InspectionInput, LocalFile
from signer_agent.inspection.installers.tables import MAVEN_METADATA
from signer_agent.inspection.inventory import Inventory


def list_files(artifacts: Sequence[LocalFile]) -> list[LocalFile]:
    """Return the artifacts that are not images, in the order in which they get room in the diff."""
    files = [file for file in artifacts if file.uri is None]
    return sorted(files, key=lambda file: is_documentation(file.name))


def list_unpaired_earlier_files(inputs: InspectionInput, pairs: Mapping[str, LocalFile]) -> list[LocalFile]:
    """Return the files of the previous release that are not among the ``pairs`` from ``match_artifacts``."""
    if inputs.baseline is None:
        return []

    paired = {file.name for file in pairs.values()}
    return [file for file in list_files(inputs.baseline.artifacts) if file.name not in paired]


def find_inventory(artifact: LocalFile, cache: InventoryCache, comparer: ReleaseComparer) -> Inventory | None:
    """Return a file's inventory, or None if it is neither cached nor available."""
    inventory = cache.find(artifact.key)
    if inventory is None and artifact.path is not None:
        inventory = comparer.read(artifact.path, PurePosixPath(artifact.name).name, sha256=artifact.sha256)
        cache.keep(artifact.key, inventory)
    return inventory


def match_artifacts(inputs: InspectionInput) -> dict[str, LocalFile]:
    """Map the name of each release file to its counterpart in the previous release, if it has one.

    Two files match if their names differ only in the exact version. A POM or a ``.module`` file takes effect
    only under its exact name, but the other remaining files also match across spellings of the version. If
    exactly one of those then remains in each release, and both have the same extension, they match as well.
    """
    if inputs.baseline is None:
        return {}

    old = list_files(inputs.baseline.artifacts)
    new = list_files(inputs.artifacts)
    pairs = {}
    for strip_version in without_exact_version, without_version:
        old_by_name = _by_unversioned_name(old, inputs.baseline.version, strip_version)
        new_by_name = _by_unversioned_name(new, inputs.version, strip_version)
        for name, file in new_by_name.items():
            if name in old_by_name:
                pairs[file.name] = old_by_name[name]

        unpaired = list_unpaired_earlier_files(inputs, pairs)
        old = [file for file in unpaired if not is_maven_metadata(file.name)]
        new = [file for file in new if file.name not in pairs and not is_maven_metadata(file.name)]

    if len(old) == len(new) == 1 and _extension_of(old[0].name) == _extension_of(new[0].name):
        pairs[new[0].name] = old[0]

    return {name: earlier for name, earlier in pairs.items() if _is_same_kind(name, earlier.name)}


def guess_renamed_files(inputs: InspectionInput, pairs: Mapping[str, LocalFile]) -> dict[str, LocalFile]:
    """Pair the files that ``match_artifacts`` left over, if each is the only one with its extension.

    A wrong guess could hide a change, so the result may be used only to notice a broken build.
    """
    old_by_extension = defaultdict[str, list[LocalFile]](list)
    for file in list_unpaired_earlier_files(inputs, pairs):
        old_by_extension[_extension_of(file.name)].append(file)

    new_by_extension = defaultdict[str, list[LocalFile]](list)
    for file in list_files(inputs.artifacts):
        if file.name not in pairs:
            new_by_extension[_extension_of(file.name)].append(file)

    guesses = {}
    for extension, new in new_by_extension.items():
        old = old_by_extension[extension]
        if len(old) == len(new) == 1:
            guesses[new[0].name] = old[0]
    return guesses


def _is_same_kind(name: str, other: str) -> bool:
    """SBOMs and Maven metadata have their own rules, so text must not count as reviewed across kinds."""
    return is_sbom(name) == is_sbom(other) and is_maven_metadata(name) == is_maven_metadata(other)


def is_maven_metadata(name: str) -> bool:
    """Return whether a release file is a POM or Gradle's module file."""
    return any(row.pattern.fullmatch(PurePosixPath(name).name) for row in MAVEN_METADATA.rows)


def _extension_of(name: str) -> str:
    """Return a file's extension. The last part of a version, as in ``widget1.2``, is not an extension."""
    if is_sbom(name):  # An SBOM can succeed one in the other format, but no other JSON file.
        return "SBOM"
    return re.sub(r"\.\d.*", "", PurePosixPath(name).suffix)


def _by_unversioned_name(
    files: Sequence[LocalFile], version: str, strip_version: Callable[[str, str], str]
) -> dict[str, LocalFile]:
    """Index files by their names without the version, and omit those that share such a name.

    Otherwise, the requester could choose which of two files is compared. An omitted file counts as new.
    """
    groups = defaultdict[str, list[LocalFile]](list)
    for file in files:
        groups[strip_version(file.name, version)].append(file)
    return {name: group[0] for name, group in groups.items() if len(group) == 1}
