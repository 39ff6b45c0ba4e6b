# SPDX-License-Identifier: Apache-2.0
"""The rules that compare an artifact with its previous version and that have to parse untrusted text.

Callers run them through ``sandboxed_reader.compare_inventories``. The rule for files that the diff cannot
show needs no parsing, and is in ``changed_files``.
"""

import posixpath
import re
from collections.abc import Iterator
from typing import Final

from quorumseal.record.severity import Severity
from signer_agent.inspection.formats.debian_package import list_followed_links
from signer_agent.inspection.installers import npm
from signer_agent.inspection.installers.controlling_files import CONTROLLING_FILE, compare_controlling_files
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory, Versions
from signer_agent.inspection.observations import Observation, observe, observe_new
from signer_agent.inspection.url_logins import mask_address

NEW_ADDRESS: Final = "new-address"
RPM_NOT_INSPECTED: Final = "rpm-not-inspected"
_VERSION_SUFFIX: Final = re.compile(r"(?:^|[-_./])v?\d.*", re.DOTALL)
_PRIVILEGED_PROGRAMS: Final = (
    "setuid or similar programs, which give any user extra privileges, often those of root"
)
_CONTAINER_FILES: Final = ("/etc/passwd", "/etc/group", "/etc/ld.so.preload")
"""These files decide whose privileges a container has, and what is loaded into all of its programs."""
_MAX_LINKS_FOLLOWED: Final = 40


def find_changes(old: Inventory | None, new: Inventory, versions: Versions) -> list[Observation]:
    """Compare two inventories, and return the findings in the order of their importance.

    Args:
        old: The previous version of the artifact. If it is None, all contents are treated as new, so that an
            attacker gains nothing by making the previous version unavailable.
        new: The artifact under review.
        versions: The versions of the two releases.
    """
    old = old or Inventory(format=new.format)
    if new.format is ArchiveFormat.IMAGE:
        return [*_check_structure(old, new), *_check_image(old, new)]

    observations = [
        *_check_structure(old, new),
        *_check_privileges(old, new),
        *_check_top_directory(old, new),
        *compare_controlling_files(old, new, versions),
        *_check_npm_publication(old, new),
        *_find_saved_image(new),
    ]

    if addresses := sorted({mask_address(address) for address in new.addresses - old.addresses}):
        observations.append(
            observe_new(Severity.WARNING, NEW_ADDRESS, "network addresses in the code", addresses)
        )

    return sorted(observations, key=lambda observation: observation.severity.rank)


def _check_structure(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Report whatever makes the list of files an incomplete description of what gets installed."""
    if new.incomplete:
        text = f"Cannot fully inspect the artifact: {new.incomplete}"
        yield observe(Severity.CRITICAL, "unreadable", text, new.faulty_entries)
    if old.incomplete:
        text = f"Cannot fully inspect the previous release: {old.incomplete}"
        yield observe(Severity.CRITICAL, "baseline-unreadable", text, old.faulty_entries)
    if new.format is ArchiveFormat.FILE and any(name.endswith(".rpm") for name in new.files):
        text = "The contents and install scripts of RPM packages were not inspected"
        yield observe(Severity.WARNING, RPM_NOT_INSPECTED, text)

    if new.outside:
        text = "Paths that lead outside the directory where the archive is unpacked"
        yield observe(Severity.CRITICAL, "writes-outside", text, new.outside)
    if links := list(list_followed_links(old, new)):
        text = "An upgrade follows these symbolic links from the previous release and writes to their targets"
        yield observe(Severity.CRITICAL, "follows-old-link", text, links)

    if new.misleading:
        text = "File names that contain invisible characters"
        yield observe(Severity.CRITICAL, "hidden-names", text, new.misleading)
    if new.duplicates:
        text = "Duplicate file names, so installers may keep different files"
        yield observe(Severity.CRITICAL, "duplicate-names", text, new.duplicates)


def _check_privileges(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Report the programs that run with extra privileges, unless they already did."""
    privileged = {name for name, file in old.files.items() if file.is_set_uid}
    programs = [name for name, file in new.files.items() if file.is_set_uid and name not in privileged]
    if programs:
        yield observe_new(Severity.CRITICAL, "set-uid", _PRIVILEGED_PROGRAMS, programs)


def _check_image(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Report new privileges, and changes to the files that control every container."""
    if new.incomplete:
        return

    # The mode includes the owner and the capabilities. Most base images have such programs, so a new one is
    # not critical.
    modes = {name: file.mode for name, file in old.files.items() if file.is_set_uid}
    programs = [name for name, file in new.files.items() if file.is_set_uid and modes.get(name) != file.mode]
    if programs:
        yield observe_new(Severity.WARNING, "set-uid", _PRIVILEGED_PROGRAMS, programs)

    changed = [path for path in _CONTAINER_FILES if _resolve(path, old) != _resolve(path, new)]
    if changed:
        things = "files that control a container's users or libraries"
        yield observe_new(Severity.WARNING, CONTROLLING_FILE, things, changed, adjective="Changed")


def _resolve(path: str, image: Inventory) -> list[tuple[str, str]]:
    """Return the digest and the mode of each link that a path leads through, and then of its file."""
    visited = list[ContainedFile]()
    directory = "/"
    remaining = path.split("/")
    while remaining and len(visited) <= _MAX_LINKS_FOLLOWED:
        current = posixpath.normpath(posixpath.join(directory, remaining.pop(0)))
        file = image.files.get(current) if current != "/" else None
        if file is None:
            directory = current
            continue

        visited.append(file)
        if not file.link:
            break
        if file.link.startswith("/"):
            directory = "/"
        remaining[:0] = file.link.split("/")
    return [(file.digest, file.mode) for file in visited]


def _check_top_directory(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Report a top-level directory whose name has changed in more than its version.

    The names in an inventory omit this directory, so the list of changed files does not show the move.
    """
    if not old.files or new.incomplete:
        return

    if _VERSION_SUFFIX.sub("*", old.top_directory) != _VERSION_SUFFIX.sub("*", new.top_directory):
        text = "The top-level directory has changed, so every file has moved"
        move = f"{old.top_directory or '(none)'} -> {new.top_directory or '(none)'}"
        yield observe(Severity.WARNING, "top-directory", text, [move])


def _check_npm_publication(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Report what could make ``npm publish`` leak the publisher's token or one of its files."""
    old_manifest = npm.read_manifest(old.texts.get("package.json", ""))
    manifest = npm.read_manifest(new.texts.get("package.json", ""))
    if not manifest:
        return

    unusual = npm.list_unusual_publish_settings(manifest) - npm.list_unusual_publish_settings(old_manifest)
    if unusual:
        text = "settings in package.json could make npm publish send the token or the package elsewhere"
        yield observe_new(Severity.CRITICAL, "publish-config", text, sorted(unusual))

    text = "npm would publish the package with this name and version"
    yield observe(Severity.FACT, npm.PUBLICATION, text, npm.describe_publication(manifest))

    git_files = [name for name in new.files if ".git" in re.split(r"[/\\]", name.lower())]
    if git_files:
        text = "Git metadata can make npm publish a local file, such as a token"
        yield observe(Severity.CRITICAL, "npm-git", text, git_files)


def _find_saved_image(new: Inventory) -> Iterator[Observation]:
    """Say so if a container runtime may be able to load an image from a tar archive.

    All other rules apply too, so that an attacker gains nothing by disguising a package as an image.
    """
    is_flat_tar = new.format is ArchiveFormat.ARCHIVE and new.top_directory in ("", "./")
    has_index = new.files.keys() & {"oci-layout", "index.json", "manifest.json", "repositories"}
    # Docker's oldest format has no index, and only a directory for each layer.
    has_layer = any(re.fullmatch(r"([^/]+/)?layer\.tar", name) for name in new.files)

    if (is_flat_tar and has_index) or has_layer:
        text = "The archive may hold a container image, whose contents were not inspected"
        yield observe(Severity.UNKNOWN, "saved-image", text)
