# SPDX-License-Identifier: Apache-2.0
"""Decides whether approvers can read an OCI artifact that has no file system, such as a Helm chart.

A requester could show approvers one chart, and push another. An artifact therefore warns, unless the diff of
the release's files is also the diff of the artifact. That takes three things of each layer:

1. The layer is a file of the release.
2. That file is compared with the file that was the same layer in the previous release.
3. If the file is a tar archive, it has one top-level directory and no links, as ``helm package`` writes it.
   We do not know which tool will unpack it. Helm, for one, merges directories and empties links.
"""

from quorumseal.record.finding_types import OCI_ARTIFACT, Finding, fact, warning
from signer_agent.inspection.contents.changed_files import ReleaseComparer
from signer_agent.inspection.contents.inventory_storage import InventoryCache
from signer_agent.inspection.contents.release_files import find_inventory, list_files, match_artifacts
from signer_agent.inspection.formats.file_collector import HARD_LINK
from signer_agent.inspection.images.model import ImagePlatform, LocalImage
from signer_agent.inspection.inspector_runner import InspectionInput
from signer_agent.inspection.inventory import ArchiveFormat, Inventory


def report_oci_artifact(
    image: LocalImage,
    platform: ImagePlatform,
    inputs: InspectionInput,
    comparer: ReleaseComparer,
    cache: InventoryCache,
) -> Finding:
    """Return a finding that names the files of which an artifact consists, or else a warning."""
    place = image.name_platforms([platform.name])
    by_digest = {f"sha256:{file.sha256}": file for file in list_files(inputs.artifacts)}
    if not platform.blobs or not by_digest.keys() >= set(platform.blobs):
        message = (
            "The diff cannot show an OCI artifact, such as a Helm chart. "
            "Ask for a request that also has each of its layers as a file"
        )
        return warning(OCI_ARTIFACT, message, [place])

    files = [by_digest[blob] for blob in platform.blobs]
    details = [f"{place}: {file.name}" for file in files]

    pairs = match_artifacts(inputs)
    compared_with = tuple(f"sha256:{pairs[file.name].sha256}" if file.name in pairs else "" for file in files)
    earlier = image.find_earlier(platform)
    if earlier and earlier.blobs != compared_with:
        message = "An OCI artifact consists of other files than before, so the diff may not show its changes"
        return warning(OCI_ARTIFACT, message, details)

    if not all(_is_plain(find_inventory(file, cache, comparer)) for file in files):
        message = (
            "The files of an OCI artifact are unavailable, or tools may unpack them differently. "
            "An archive needs one top-level directory, and no links"
        )
        return warning(OCI_ARTIFACT, message, details)
    return fact(OCI_ARTIFACT, "An OCI artifact consists of files of this release", details)


def _is_plain(inventory: Inventory | None) -> bool:
    if inventory is None or inventory.incomplete:
        return False
    if inventory.format is not ArchiveFormat.ARCHIVE:
        return True

    has_links = any(file.link or file.mode.endswith(HARD_LINK) for file in inventory.files.values())
    return inventory.top_directory not in ("", "./") and not has_links
