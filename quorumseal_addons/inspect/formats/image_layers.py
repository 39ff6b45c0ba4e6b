# SPDX-License-Identifier: Apache-2.0
"""Reads the layers of a container image, and stacks them into the file system that a container sees.

Runtimes stack layers in two ways. Some unpack each layer on top of the previous ones, entry by entry, and
follow the symbolic links that they find. Others unpack each layer into an empty directory, and let overlayfs
merge the directories. This module refuses the layers for which the two ways would leave different contents in
one file, because an attacker could use them to hide a file from approvers.
"""

import re
from collections.abc import Iterator, Mapping
from posixpath import basename, dirname, join
from typing import Final

from quorumseal_addons.inspect.contents.inventory import USUAL_DIRECTORY_MODE
from quorumseal_addons.inspect.formats.decompression import BoundedStream, UnreadableArtifactError
from quorumseal_addons.inspect.formats.file_collector import FileCollector
from quorumseal_addons.inspect.formats.tar_archive import TarEntry, add_entry, read_entries

_WHITEOUT: Final = ".wh."
_OPAQUE: Final = ".wh..wh..opq"
_UNUSUAL_WHITEOUT: Final = re.compile(r"(?:^|/)\.wh\.(?:[^/]*/|\.{0,2}$|\.wh\.(?!\.opq$))")
_KO_LINK, _KO_DIRECTORY, _KO_TARGET = "var/run", "var/run/ko/", "run/ko/"


class UnpackedLayer:
    """One layer: its own files, and what it removes from the layers below."""

    def __init__(self, found: FileCollector) -> None:
        self.found = found
        self.implied_directories = set[str]()
        """The directories that had no entry yet when something was put into them, at any depth."""
        self.whiteouts = set[str]()
        self.opaque_directories = set[str]()


def _check_unambiguous(is_unambiguous: object, what: str) -> None:
    if not is_unambiguous:
        raise UnreadableArtifactError(f"one of its layers has {what}, which runtimes unpack differently")


def _list_parents(name: str) -> Iterator[str]:
    while name := dirname(name):
        yield name


def read_layer(stream: BoundedStream, found: FileCollector) -> UnpackedLayer:
    """Read a layer into the empty collection ``found``."""
    layer, headers = UnpackedLayer(found), dict[str, TarEntry]()
    for entry in read_entries(stream):
        name = found.read_name(entry.name)
        directory, base = dirname(name), basename(name)
        _check_unambiguous(name or entry.is_directory, "a file outside the root directory")
        _check_unambiguous(not _UNUSUAL_WHITEOUT.search(name) and name != _OPAQUE, "an unusual whiteout")
        _check_unambiguous(not entry.has_overlay_attributes, "an extended attribute for overlayfs")
        layer.implied_directories.update(
            parent for parent in _list_parents(name) if parent not in found.directories
        )
        if base == _OPAQUE:
            # A runtime that unpacks entry by entry now deletes the subfolders that had no entry.
            found.budget.check_time()
            is_late = any(implied.startswith(f"{directory}/") for implied in layer.implied_directories)
            _check_unambiguous(not is_late, "a whiteout for its own files")
            layer.opaque_directories.add(directory)
        elif base.startswith(_WHITEOUT):
            layer.whiteouts.add(join(directory, base.removeprefix(_WHITEOUT)))
        elif entry.is_directory:
            found.budget.spend_file()
            found.directories[name] = entry.describe_mode(with_owner=True)
        else:
            if entry.is_hard_link:
                _check_hard_link(entry, headers.get(found.read_name(entry.link)))
            headers[name] = entry
            add_entry(stream, found, entry, name)
    directories = found.directories.keys() | layer.implied_directories
    _check_unambiguous(directories.isdisjoint(headers), "a file or link with the name of a directory")
    _check_unambiguous(layer.whiteouts.isdisjoint({*directories, *headers}), "a whiteout for its own files")
    return layer


def _check_hard_link(link: TarEntry, target: TarEntry | None) -> None:
    """Runtimes apply the header of a hard link to the file, and so to all of the file's names."""
    _check_unambiguous(target, "a hard link to a file of another layer")
    is_same = target and (link.mode, link.runs_as_owner) == (target.mode, target.runs_as_owner)
    _check_unambiguous(is_same, "a hard link with other permissions than its file")


def stack_layer(layer: UnpackedLayer, found: FileCollector, listed_modes: dict[str, str]) -> None:
    """Apply a layer to the files of the layers below it.

    ``listed_modes`` collects the last mode that any layer gave each directory, even if the directory is gone.
    """
    # Depending on the runtime, such an entry goes where the link leads, or into a directory that hides the link.
    crossed = layer.implied_directories & found.files.keys()
    is_ko_data = crossed == {_KO_LINK} and _is_ko_data(layer, found)
    _check_unambiguous(is_ko_data or not crossed, "an entry below a link or file of another layer")
    for name in (*_list_removed(layer, found.files), *layer.found.directories):
        found.remove(name)
    for name in (*_list_removed(layer, found.directories), *layer.found.files):
        found.directories.pop(name, None)
    # Some runtimes copy the mode of a directory without an entry from a lower layer, and others reset it.
    for name in layer.implied_directories - crossed:
        modes = dict.fromkeys([listed_modes.get(name, USUAL_DIRECTORY_MODE), USUAL_DIRECTORY_MODE])
        found.directories[name] = " or ".join(modes)
    found.directories |= layer.found.directories
    listed_modes |= layer.found.directories
    for name in layer.found.files:
        copy_file(layer.found, name, found, name)
        if is_ko_data:
            copy_file(layer.found, name, found, _KO_TARGET + name.removeprefix(_KO_DIRECTORY))
    copy_observations(layer.found, found)


def copy_file(source: FileCollector, name: str, target: FileCollector, new_name: str) -> None:
    target.budget.check_time()
    target.remove(new_name)
    target.files[new_name] = source.files[name]
    if name in source.texts:
        target.texts[new_name] = source.texts[name]
    if name in source.unread:
        target.unread.add(new_name)


def copy_observations(source: FileCollector, target: FileCollector) -> None:
    target.addresses |= source.addresses
    target.abilities |= source.abilities
    target.outside |= source.outside
    target.duplicates |= source.duplicates


def _list_removed(layer: UnpackedLayer, files: Mapping[str, object]) -> list[str]:
    """Return the lower files or directories that the layer deletes, or whose directory it replaces with a file."""
    emptied = {*layer.whiteouts, *layer.opaque_directories, *layer.found.files}
    is_emptied = {
        directory: not emptied.isdisjoint([directory, *_list_parents(directory)])
        for directory in {*map(dirname, files)}
    }
    return [name for name in files if name in layer.whiteouts or is_emptied[dirname(name)]]


def _is_ko_data(layer: UnpackedLayer, lower: FileCollector) -> bool:
    """Return whether a layer only adds new files to ``/var/run/ko``, as the builder ko does.

    In most base images ``/var/run`` is a link to ``/run``, so these files are listed in both directories.
    """
    directories = (_KO_DIRECTORY, _KO_TARGET)
    return (
        lower.files[_KO_LINK].link in ("/run", "../run")
        and not any(name == "run" or f"{name}/".startswith(directories) for name in lower.files)
        and all(f"{name}/".startswith(_KO_DIRECTORY) for name in layer.found.directories)
        and all(name.startswith(_KO_DIRECTORY) and not file.link for name, file in layer.found.files.items())
        and not (layer.whiteouts or layer.opaque_directories)
    )
