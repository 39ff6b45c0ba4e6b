# SPDX-License-Identifier: Apache-2.0
"""Reads a container image in a tar, as ``docker save`` and ``skopeo copy`` write it.

Its layers are laid on each other as a runtime does.  The tar is read once, in whatever order it has them.
"""

import json
import re
import shlex
from collections.abc import Iterator, Mapping
from posixpath import dirname, join, normpath
from typing import Any, Final

from quorumseal_addons.inspect.contents.inventory import Format
from quorumseal_addons.inspect.formats.collection import Collection
from quorumseal_addons.inspect.formats.tar_archive import BLOCK, add_entry, is_tar, read_entries
from quorumseal_addons.inspect.formats.unpacking import Stream, UnreadableError, unpack

_PART_OF_IMAGE: Final = re.compile(
    r"""manifest\.json | index\.json | oci-layout | repositories | config\.json | blobs/sha256/[0-9a-f]{64}
    | [0-9a-f]{64}/(layer\.tar | json | VERSION) | (sha256:)?[0-9a-f]{64}(\.tar | \.tar\.gz | \.json)?""",
    re.VERBOSE,
)
UPPER_PART: Final = "IsUpperPart"
"""In a manifest of this program: the layers below these are not in the tar."""
LOWER_LAYERS_NEEDED: Final = "it rests on lower layers, which were not read"
_MAX_DOCUMENT_BYTES: Final = 4 << 20
_SETTINGS: Final = (
    *("Entrypoint", "Cmd", "User", "Env", "WorkingDir", "ExposedPorts"),
    *("Volumes", "Healthcheck", "OnBuild", "Shell"),
)
_MAX_LINKS: Final = 40  # as Linux follows


class NotAnImageError(Exception):
    """The tar is another archive: an attacker must not hide a package behind an image, or the reverse."""


class UnpackedLayer:
    """One layer: its own files, and what it takes away from those below."""

    def __init__(self, found: Collection) -> None:
        self.found = found
        self.folders = set[str]()
        self.gone = set[str]()
        self.emptied = set[str]()


def read_image(stream: Stream, found: Collection) -> None:
    """Add the files that a container sees, and the settings with which it starts."""
    documents, layers = dict[str, bytes](), dict[str, UnpackedLayer]()
    aliases = dict[str, str]()
    for entry in read_entries(stream):
        name = entry.name.decode("utf-8", "replace").removeprefix("./")
        if entry.is_folder:
            continue
        if not _PART_OF_IMAGE.fullmatch(name) or name in documents or name in layers:
            raise NotAnImageError
        if not entry.is_file:
            aliases[name] = normpath(join(dirname(name), entry.link.decode("utf-8", "replace")))
            continue
        inner = Stream(unpack(stream.read_parts(entry.size), found.budget))
        head = inner.peek(BLOCK)
        if is_tar(head) or (head and not any(head)):  # builders write empty layers, which are all zeros
            layers[name] = _read_layer(inner, found)
        elif entry.size <= _MAX_DOCUMENT_BYTES:
            documents[name] = inner.read(_MAX_DOCUMENT_BYTES)
    config, names = _find_image(documents)
    _read_settings(documents, config, found)
    folders, needs_lower_layers = {""}, False
    for name in names:
        layer = layers.get(aliases.get(name, name))
        if layer is None:
            raise UnreadableError("it lacks a layer, or names it in an unusual way")
        _lay(layer, found)
        needs_lower_layers |= _needs_lower_layers(layer, folders)
    if needs_lower_layers and _is_upper_part(documents):
        raise UnreadableError(LOWER_LAYERS_NEEDED)


def _read_layer(stream: Stream, found: Collection) -> UnpackedLayer:
    layer = UnpackedLayer(
        Collection(Format.IMAGE, found.budget, found.sought, with_git_digests=found.with_git_digests)
    )
    for entry in read_entries(stream):
        name = layer.found.read_name(entry.name)
        folder, _, base = name.rpartition("/")
        if base == ".wh..wh..opq":
            layer.emptied.add(folder)
        elif base.startswith(".wh."):
            layer.gone.add(join(folder, base.removeprefix(".wh.")))
        elif entry.is_folder:
            layer.folders.add(name)
        elif name:
            add_entry(stream, layer.found, entry, name)
    return layer


def _lay(layer: UnpackedLayer, found: Collection) -> None:
    """Lay a layer on those below."""
    for name in _covered(layer, found.files):
        found.remove(name)
    for name in layer.folders:
        if name in found.files:
            found.remove(name)
    for name, file in layer.found.files.items():
        found.budget.check_time()
        place = _resolve(name, found)
        found.remove(place)
        found.files[place] = file
        if name in layer.found.texts:
            found.texts[place] = layer.found.texts[name]
        if name in layer.found.unread:
            found.unread.add(place)
    found.addresses |= layer.found.addresses
    found.abilities |= layer.found.abilities
    found.outside |= layer.found.outside
    found.duplicates |= layer.found.duplicates


def _is_upper_part(documents: Mapping[str, bytes]) -> bool:
    return "manifest.json" in documents and UPPER_PART in _parse(documents, "manifest.json")[0]


def _needs_lower_layers(layer: UnpackedLayer, folders: set[str]) -> bool:
    """Whether a layer takes files away, or writes into a folder that none has so far: a link to any place."""
    folders |= layer.folders
    names = (*layer.folders, *layer.found.files)
    return bool(layer.gone or layer.emptied) or any(dirname(name) not in folders for name in names)


def _covered(layer: UnpackedLayer, files: Mapping[str, object]) -> list[str]:
    """Return the files below that the layer removes, or covers with a file in place of their folder."""
    gone = dict.fromkeys((*layer.gone, *layer.found.files), True)
    inside_gone = {"": "" in layer.emptied}

    def is_gone(folder: str) -> bool:
        if folder not in inside_gone:
            inside_gone[folder] = folder in gone or folder in layer.emptied or is_gone(dirname(folder))
        return inside_gone[folder]

    return [name for name in files if name in layer.gone or is_gone(dirname(name))]


def _resolve(name: str, found: Collection) -> str:
    """Return where a file ends up: a folder on its way may be a link of a layer below, as /bin often is."""
    for _ in range(_MAX_LINKS):
        folder = dirname(name)
        while folder and not (folder in found.files and found.files[folder].link):
            folder = dirname(folder)
        if not folder:
            return name
        target = normpath(join("/", dirname(folder), found.files[folder].link))
        name = join(target, name[len(folder) + 1 :]).lstrip("/")
    raise UnreadableError("its links lead in a circle")


def _parse(documents: Mapping[str, bytes], name: str) -> Any:
    try:
        return json.loads(documents[name])
    except (KeyError, ValueError, RecursionError):
        raise UnreadableError("its manifest is missing or damaged") from None


def _blob(descriptor: Mapping[str, str]) -> str:
    return "blobs/" + descriptor["digest"].replace(":", "/")


def _find_image(documents: Mapping[str, bytes]) -> tuple[str, list[str]]:
    """Return the settings file and the layers of the only image, by their names in the tar."""
    if "manifest.json" in documents:
        images = [(each["Config"], list(each["Layers"])) for each in _parse(documents, "manifest.json")]
        if "index.json" in documents and images != list(_list_indexed(documents, "index.json", 3)):
            raise UnreadableError("its two manifests disagree, so that runtimes see different images")
    elif "index.json" in documents:
        images = list(_list_indexed(documents, "index.json", 3))
    else:
        raise NotAnImageError
    if len(images) != 1:
        raise UnreadableError(f"it holds {len(images)} images, and this program compares one")
    return images[0]


def _list_indexed(documents: Mapping[str, bytes], name: str, depth: int) -> Iterator[tuple[str, list[str]]]:
    document = _parse(documents, name)
    if "manifests" not in document:
        yield _blob(document["config"]), [_blob(each) for each in document["layers"]]
    elif depth:
        for each in document["manifests"]:
            if each.get("annotations", {}).get("vnd.docker.reference.type") != "attestation-manifest":
                yield from _list_indexed(documents, _blob(each), depth - 1)


def _read_settings(documents: Mapping[str, bytes], name: str, found: Collection) -> None:
    config = _parse(documents, name).get("config") or {}
    for setting in _SETTINGS:
        if value := config.get(setting):
            # JSON can hold half characters.
            found.settings[setting] = _setting_text(value).encode(errors="backslashreplace").decode()


def _setting_text(value: object) -> str:
    if isinstance(value, list):
        return shlex.join(map(str, value))  # quoted: no variable can hide behind the value of another
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True)
