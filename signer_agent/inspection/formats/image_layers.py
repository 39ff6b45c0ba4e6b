# SPDX-License-Identifier: Apache-2.0
"""Reads the layers of a container image, and stacks them into the file system that a container sees.

Container runtimes stack layers either by overwriting files or with overlayfs. Some runtimes unpack each layer
on top of the previous ones, entry by entry, and follow the symbolic links that they find. Other runtimes
unpack each layer into an empty directory, and let overlayfs merge the directories. This module rejects layers
for which the two methods would leave different contents in a file, because an attacker could use such layers
to hide that file from approvers.

A *whiteout* is a layer entry that deletes a file of a lower layer. An *opaque directory* hides everything
that the lower layers have in that directory.
"""

import re
from collections.abc import Iterator, Mapping
from posixpath import basename, dirname, join
from typing import Final

from signer_agent.inspection.formats.decompression import BoundedStream, UnreadableArtifactError
from signer_agent.inspection.formats.file_collector import FileCollector
from signer_agent.inspection.formats.tar_archive import TarEntry, add_entry, read_entries
from signer_agent.inspection.inventory import DEFAULT_DIRECTORY_MODE

_WHITEOUT: Final = ".wh."
_OPAQUE: Final = ".wh..wh..opq"
_UNUSUAL_WHITEOUT: Final = re.compile(r"(?:^|/)\.wh\.(?:[^/]*/|\.{0,2}$|\.wh\.(?!\.opq$))")
_KO_LINK, _KO_DIRECTORY, _KO_TARGET = "var/run", "var/run/ko/", "run/ko/"


class UnpackedLayer:
    """The files of one layer, and the paths that it removes from the layers below."""

    def __init__(self, collector: FileCollector) -> None:
        self.collector = collector
        self.implied_directories = set[str]()
        """The directories, at any depth, that had no entry yet when a path inside them appeared."""
        self.whiteouts = set[str]()
        self.opaque_directories = set[str]()


def _check_unambiguous(is_unambiguous: object, what: str) -> None:
    if not is_unambiguous:
        raise UnreadableArtifactError(f"an image layer has {what}, which runtimes unpack differently")


def _list_parents(name: str) -> Iterator[str]:
    while name := dirname(name):
        yield name


def read_layer(stream: BoundedStream, collector: FileCollector) -> UnpackedLayer:
    """Read one layer into an empty collector, and reject entries that runtimes unpack differently."""
    layer, headers = UnpackedLayer(collector), dict[str, TarEntry]()
    for entry in read_entries(stream):
        name = collector.read_name(entry.name)
        directory, base = dirname(name), basename(name)
        _check_unambiguous(name or entry.is_directory, "a file outside the root directory")
        _check_unambiguous(not _UNUSUAL_WHITEOUT.search(name) and name != _OPAQUE, "an unusual whiteout")
        _check_unambiguous(not entry.has_overlay_attributes, "an extended attribute for overlayfs")
        unlisted = (parent for parent in _list_parents(name) if parent not in collector.directories)
        layer.implied_directories.update(unlisted)
        if base == _OPAQUE:
            # A runtime that unpacks entry by entry now deletes the subdirectories that had no entry.
            collector.budget.check_time()
            is_late = any(implied.startswith(f"{directory}/") for implied in layer.implied_directories)
            _check_unambiguous(not is_late, "a whiteout for its own files")
            layer.opaque_directories.add(directory)
        elif base.startswith(_WHITEOUT):
            layer.whiteouts.add(join(directory, base.removeprefix(_WHITEOUT)))
        elif entry.is_directory:
            collector.budget.spend_file()
            collector.directories[name] = entry.describe_mode(with_owner=True)
        else:
            if entry.is_hard_link:
                _check_hard_link(entry, headers.get(collector.read_name(entry.link)))
            headers[name] = entry
            add_entry(stream, collector, entry, name)
    directories = collector.directories.keys() | layer.implied_directories
    _check_unambiguous(directories.isdisjoint(headers), "a file or link with the name of a directory")
    _check_unambiguous(layer.whiteouts.isdisjoint({*directories, *headers}), "a whiteout for its own files")
    return layer


def _check_hard_link(link: TarEntry, target: TarEntry | None) -> None:
    """Require a hard link to match its target. Runtimes apply the link's header to the shared file."""
    _check_unambiguous(target, "a hard link to a file of another layer")
    is_same = target and (link.mode, link.runs_as_owner) == (target.mode, target.runs_as_owner)
    _check_unambiguous(is_same, "a hard link with different permissions than its file")


def stack_layer(layer: UnpackedLayer, collector: FileCollector, listed_modes: dict[str, str]) -> None:
    """Apply a layer to the files of the layers below it.

    ``listed_modes`` records the last mode that any layer gave each directory, even one that was deleted.
    """
    # Depending on the runtime, an entry below a lower layer's link is written either to the link's target or
    # into a new directory that hides the link.
    crossed = layer.implied_directories & collector.files.keys()
    is_ko_data = crossed == {_KO_LINK} and _is_ko_data(layer, collector)
    _check_unambiguous(is_ko_data or not crossed, "an entry below a link or file of another layer")
    for name in (*_list_removed(layer, collector.files), *layer.collector.directories):
        collector.remove(name)
    for name in (*_list_removed(layer, collector.directories), *layer.collector.files):
        collector.directories.pop(name, None)
    # Some runtimes copy the mode of a directory without an entry from a lower layer, and others reset it.
    for name in layer.implied_directories - crossed:
        modes = dict.fromkeys([listed_modes.get(name, DEFAULT_DIRECTORY_MODE), DEFAULT_DIRECTORY_MODE])
        collector.directories[name] = " or ".join(modes)
    collector.directories |= layer.collector.directories
    listed_modes |= layer.collector.directories
    for name in layer.collector.files:
        copy_file(layer.collector, name, collector, name)
        if is_ko_data:
            copy_file(layer.collector, name, collector, _KO_TARGET + name.removeprefix(_KO_DIRECTORY))
    copy_observations(layer.collector, collector)


def copy_file(source: FileCollector, name: str, target: FileCollector, new_name: str) -> None:
    """Copy a file's record and any retained text to another collector, replacing a file of that name."""
    target.budget.check_time()
    target.remove(new_name)
    target.files[new_name] = source.files[name]
    if name in source.texts:
        target.texts[new_name] = source.texts[name]
    if name in source.unread:
        target.unread.add(new_name)


def copy_observations(source: FileCollector, target: FileCollector) -> None:
    """Copy the host names, capabilities, and suspicious file names from one collector to another."""
    target.addresses |= source.addresses
    target.abilities |= source.abilities
    target.outside |= source.outside
    target.duplicates |= source.duplicates


def _list_removed(layer: UnpackedLayer, files: Mapping[str, object]) -> list[str]:
    """Return the lower layers' paths that the layer deletes, or whose directory it replaces with a file."""
    emptied = {*layer.whiteouts, *layer.opaque_directories, *layer.collector.files}
    directories = {*map(dirname, files)}
    is_emptied = {path: not emptied.isdisjoint([path, *_list_parents(path)]) for path in directories}
    return [name for name in files if name in layer.whiteouts or is_emptied[dirname(name)]]


def _is_ko_data(layer: UnpackedLayer, lower: FileCollector) -> bool:
    """Return whether a layer only adds new files to ``/var/run/ko``, as the builder ko does.

    In most base images ``/var/run`` is a link to ``/run``, so these files are listed in both directories.
    """
    directories = (_KO_DIRECTORY, _KO_TARGET)
    return (
        lower.files[_KO_LINK].link in ("/run", "../run")
        and not any(name == "run" or f"{name}/".startswith(directories) for name in lower.files)
        and all(f"{name}/".startswith(_KO_DIRECTORY) for name in layer.collector.directories)
        and all(
            name.startswith(_KO_DIRECTORY) and not file.link for name, file in layer.collector.files.items()
        )
        and not (layer.whiteouts or layer.opaque_directories)
    )
