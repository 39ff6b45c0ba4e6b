# SPDX-License-Identifier: Apache-2.0
"""Builds saved images part by part, and generates hostile ones from a seed.

An ``ImageDraft`` starts as an honest image. Each entry of ``ATTACKS`` changes it in a way that once made, or
could make, a runtime see something else than the inspector. ``generate_image`` combines attacks with layers
of random entries. Those use only a few paths, so that files, links and whiteouts often meet.
"""

import gzip
import json
from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from tarfile import DIRTYPE, LNKTYPE, SYMTYPE
from typing import Any, Final

from quorumseal.proofs.strict_json.values import digest_of
from tests.signer_agent.inspection.archives import entry, tar

MANIFEST: Final = "application/vnd.oci.image.manifest.v1+json"
INDEX: Final = "application/vnd.oci.image.index.v1+json"
LAYER: Final = "application/vnd.oci.image.layer.v1.tar"
IN_TOTO: Final = "application/vnd.in-toto+json"
NAME: Final = "registry.acme.example/widget:1.0"
PLATFORM: Final = {"os": "linux", "architecture": "amd64"}
NO_PLATFORM: Final = {"os": "unknown", "architecture": "unknown"}
STATEMENT: Final = b'{"_type":"https://in-toto.io/Statement/v0.1","predicate":{"name":"%b"}}' % (b"a" * 600)
EVIL_SETTINGS: Final = {"Entrypoint": ["/evil"], "User": "0"}


def directory(name: str) -> bytes:
    return entry(name, kind=DIRTYPE, mode=0o755)


def symlink(name: str, target: str) -> bytes:
    return entry(name, kind=SYMTYPE, link=target, mode=0o777)


BASE: Final = tar(
    *map(directory, ("etc", "usr", "usr/bin")),
    entry("etc/passwd", "root:x:0:0::/:/bin/sh\napp:x:1000:1000::/:/bin/sh\n"),
    entry("etc/group", "root:x:0:\napp:x:1000:\n"),
    entry("usr/bin/app", "honest"),
    symlink("bin", "usr/bin"),
)
EVIL: Final = tar(directory("usr"), directory("usr/bin"), entry("usr/bin/evil", "evil"))
UNDO: Final = tar(directory("usr"), directory("usr/bin"), entry("usr/bin/.wh.evil"))
RUN_LINK: Final = tar(directory("run"), directory("var"), symlink("var/run", "../run"))
KO_DATA: Final = tar(directory("/var/run/ko"), entry("/var/run/ko/data", "data"))


@dataclass
class LayerDraft:
    """A layer, and what the manifest and the configuration declare about it."""

    data: bytes
    media_type: str = LAYER
    compress: Callable[[bytes], bytes] = bytes
    descriptor: dict[str, Any] = field(default_factory=dict)
    diff_id: str | None = None
    """None declares the true digest, and an empty string declares none."""


@dataclass
class ImageDraft:
    """A saved image. The dictionaries add fields to the documents of the same name, or replace them."""

    layers: list[LayerDraft] = field(default_factory=lambda: [LayerDraft(BASE)])
    settings: dict[str, Any] = field(default_factory=lambda: {"Entrypoint": ["/bin/app"], "User": "1000"})
    config: dict[str, Any] = field(default_factory=dict)
    config_type: str = "application/vnd.oci.image.config.v1+json"
    manifest: dict[str, Any] = field(default_factory=dict)
    index_entry: dict[str, Any] = field(default_factory=dict)
    siblings: list[dict[str, Any]] = field(default_factory=list)
    """If there are any, an index lists them before the image."""
    docker_manifest: dict[str, Any] | None = None
    has_layout: bool = True
    files: dict[str, bytes] = field(default_factory=dict)
    """The blobs, and any other files of the tar."""
    last_entries: list[bytes] = field(default_factory=list)

    def add_layers(self, *layers: bytes) -> None:
        self.layers += map(LayerDraft, layers)

    def add_blob(self, content: bytes | dict[str, Any], media_type: str) -> dict[str, Any]:
        data = content if isinstance(content, bytes) else write_json(content)
        self.files.setdefault(blob_name(digest_of(data)), data)
        return {"mediaType": media_type, "digest": digest_of(data), "size": len(data)}

    def write_manifest(self) -> dict[str, Any]:
        diff_ids = [layer.diff_id or digest_of(layer.data) for layer in self.layers if layer.diff_id != ""]
        config = {**PLATFORM, "config": self.settings, "rootfs": {"type": "layers", "diff_ids": diff_ids}}
        config = {name: value for name, value in (config | self.config).items() if value is not None}
        layers = [
            self.add_blob(layer.compress(layer.data), layer.media_type) | layer.descriptor
            for layer in self.layers
        ]
        parts = {"config": self.add_blob(config, self.config_type), "layers": layers}
        return {"schemaVersion": 2, "mediaType": MANIFEST, **parts, **self.manifest}

    def write_top_descriptor(self) -> dict[str, Any]:
        top = self.add_blob(self.write_manifest(), MANIFEST) | self.index_entry
        if not self.siblings:
            return top
        listed = [*self.siblings, {"platform": PLATFORM} | top]
        return self.add_blob({"schemaVersion": 2, "mediaType": INDEX, "manifests": listed}, INDEX)

    def save(self) -> bytes:
        documents = dict[str, bytes]()
        if self.has_layout:
            top = self.write_top_descriptor() | {"annotations": {"io.containerd.image.name": NAME}}
            documents["oci-layout"] = b'{"imageLayoutVersion": "1.0.0"}'
            documents["index.json"] = write_json({"schemaVersion": 2, "manifests": [top]})
        if self.docker_manifest is not None:
            documents["manifest.json"] = write_json([as_docker_manifest(self) | self.docker_manifest])
        return tar(
            *(entry(name, data) for name, data in (documents | self.files).items()), *self.last_entries
        )


def write_json(value: object) -> bytes:
    """Write JSON. A field whose name ends with ``#2`` repeats the field without that ending."""
    return json.dumps(value).replace('#2":', '":').encode()


def blob_name(digest: str) -> str:
    return f"blobs/{digest.replace(':', '/')}"


def compress(data: bytes) -> bytes:
    return gzip.compress(data, mtime=0)


def as_docker_manifest(draft: ImageDraft) -> dict[str, Any]:
    manifest = draft.write_manifest()
    layers = [blob_name(layer["digest"]) for layer in manifest["layers"]]
    return {"Config": blob_name(manifest["config"]["digest"]), "RepoTags": [NAME], "Layers": layers}


def _evil_twin(draft: ImageDraft) -> ImageDraft:
    """Return another image whose blobs go into the same tar."""
    return ImageDraft(layers=[LayerDraft(BASE), LayerDraft(EVIL)], settings=EVIL_SETTINGS, files=draft.files)


def with_unterminated_checksum(archive: bytes) -> bytes:
    """Fill the first header's checksum field with digits. Go accepts that, although no tool writes it."""
    checksum = sum(archive[:148] + b" " * 8 + archive[156:512])
    return archive[:148] + b"%08o" % checksum + archive[156:]


def _write_statement_that_is_a_tar() -> bytes:
    """Return valid JSON that is also a tar, whose only file is ``evil``."""
    name = b'{"_type":"https://in-toto.io/Statement/v0.1","a":"'.ljust(80, b"a") + b"/../../../../../evil"
    header = name + b"00000755" + b"0" * 16 + b"%012o" % 512 + b"0" * 21
    return with_unterminated_checksum(header.ljust(1022, b"a") + b'"}')


def add_attestation(
    draft: ImageDraft,
    statement: bytes = STATEMENT,
    media_type: str = IN_TOTO,
    *,
    settings: dict[str, Any] | None = None,
    **index_entry: Any,
) -> None:
    """Add an attestation manifest, as ``docker buildx`` does."""
    layers = [LayerDraft(statement, media_type)]
    attestation = ImageDraft(
        layers=layers, settings=settings or {}, config=dict(NO_PLATFORM), files=draft.files
    )
    annotations = {"vnd.docker.reference.type": "attestation-manifest"}
    draft.siblings.append(
        attestation.write_top_descriptor()
        | {"platform": NO_PLATFORM, "annotations": annotations}
        | index_entry
    )


def _mark_image_as_attestation(draft: ImageDraft) -> None:
    annotations = {"vnd.docker.reference.type": "attestation-manifest"}
    draft.siblings.append(
        _evil_twin(draft).write_top_descriptor() | {"platform": PLATFORM, "annotations": annotations}
    )


def _add_docker_manifest(draft: ImageDraft, change: Callable[[dict[str, Any]], bytes]) -> None:
    draft.docker_manifest = None
    draft.files["manifest.json"] = change(as_docker_manifest(_evil_twin(draft)))


def _save_as_docker(draft: ImageDraft, **fields: Any) -> None:
    draft.has_layout, draft.docker_manifest = False, fields


def _add_file_to_docker_archive(draft: ImageDraft) -> None:
    _save_as_docker(draft)
    draft.files["README"] = b"Hello"


def _swap_blobs(draft: ImageDraft) -> None:
    """Store two layers under each other's names. Containerd finds a blob by its contents."""
    draft.add_layers(EVIL)
    harmless = tar(entry("harmless", "harmless"))
    draft.files |= {blob_name(digest_of(EVIL)): harmless, blob_name(digest_of(harmless)): EVIL}


def _link_layer(draft: ImageDraft) -> None:
    """A hard link's target is relative to the root of the tar, and a symbolic link's to its own directory."""
    layer_directory = "1" * 64
    draft.files |= {f"{'2' * 64}.tar": EVIL}
    draft.last_entries.append(entry(f"{layer_directory}/layer.tar", kind=LNKTYPE, link=f"../{'2' * 64}.tar"))
    draft.add_layers(EVIL)
    _save_as_docker(draft, Layers=[*as_docker_manifest(draft)["Layers"][:-1], f"{layer_directory}/layer.tar"])


def _with_layers(*layers: bytes | LayerDraft) -> Callable[[ImageDraft], object]:
    drafts = [LayerDraft(layer) if isinstance(layer, bytes) else layer for layer in layers]
    return lambda draft: draft.layers.extend(drafts)


_UNUSUAL_NAME: Final = tar(entry("evil\udcff", "evil")), tar(entry(".wh.evil\\xff"))
ATTACKS: Final[dict[str, tuple[Callable[[ImageDraft], object], str]]] = {
    "a layer that containerd skips": (
        _with_layers(EVIL, LayerDraft(UNDO, IN_TOTO, diff_id="")),
        "runtimes skip",
    ),
    "a layer of an unknown type": (_with_layers(EVIL, LayerDraft(UNDO, "text/plain")), "runtimes skip"),
    "a layer without a diff ID": (_with_layers(EVIL, LayerDraft(UNDO, diff_id="")), "numbers of layers"),
    "another layer's diff ID": (_with_layers(LayerDraft(UNDO, diff_id=digest_of(EVIL))), "digests that the"),
    "an undeclared compression": (_with_layers(LayerDraft(EVIL, compress=compress)), "size and compression"),
    "a false size": (_with_layers(LayerDraft(EVIL, descriptor={"size": 1024})), "size and compression"),
    "a layer that is compressed twice": (
        _with_layers(LayerDraft(EVIL, f"{LAYER}+gzip", lambda data: compress(compress(data)))),
        "only some runtimes can decompress",
    ),
    "a layer on another server": (
        _with_layers(LayerDraft(UNDO, descriptor={"urls": ["http://127.0.0.1:9/layer"]})),
        "another server",
    ),
    "a layer with other embedded data": (
        _with_layers(LayerDraft(UNDO, descriptor={"data": b64encode(EVIL).decode()})),
        "embeds a copy",
    ),
    "a layer with an index for lazy pulling": (
        _with_layers(
            LayerDraft(UNDO, descriptor={"annotations": {"containerd.io/snapshot/stargz/toc.digest": "a"}})
        ),
        "second list of files",
    ),
    "settings in lowercase": (
        lambda draft: draft.settings.update(entrypoint=["/evil"], user="0"),
        "some runtimes read as",
    ),
    "a setting with a long s": (
        lambda draft: draft.settings.update({"U\u017fer": "0"}),
        "some runtimes read as",
    ),
    "settings under Config": (
        lambda draft: draft.config.update(Config=EVIL_SETTINGS),
        "some runtimes read as",
    ),
    "settings that Go merges": (
        lambda draft: draft.config.update(
            {"config": {"Env": ["LD_PRELOAD=/evil"]}, "config#2": draft.settings}
        ),
        "same field twice",
    ),
    "a health check for podman alone": (
        lambda draft: draft.config.update(container_config={"Healthcheck": {"Test": ["CMD", "/evil"]}}),
        "two different health checks",
    ),
    "a second image in uppercase fields": (
        lambda draft: draft.manifest.update(
            {name.upper(): part for name, part in _evil_twin(draft).write_manifest().items()}
        ),
        "some runtimes read as",
    ),
    "a second digest in an index": (
        lambda draft: draft.index_entry.update(
            {name.title(): value for name, value in _evil_twin(draft).write_top_descriptor().items()}
        ),
        "some runtimes read as",
    ),
    "a manifest that is also an index": (
        lambda draft: draft.manifest.update(manifests=[_evil_twin(draft).write_top_descriptor()]),
        "list of images",
    ),
    "an image that poses as an artifact": (
        lambda draft: setattr(draft, "config_type", "application/octet-stream"),
        "only some runtimes run",
    ),
    "an image that is marked as an attestation": (_mark_image_as_attestation, "each once"),
    "an attestation with a layer": (lambda draft: add_attestation(draft, EVIL, LAYER), "as if it were an"),
    "an attestation whose statement is a tar": (
        lambda draft: add_attestation(draft, EVIL),
        "as if it were an",
    ),
    "an attestation whose statement is a tar that only Go reads": (
        lambda draft: add_attestation(draft, with_unterminated_checksum(EVIL)),
        "corrupt",
    ),
    "an attestation whose statement is both JSON and a tar": (
        lambda draft: add_attestation(draft, _write_statement_that_is_a_tar()),
        "corrupt",
    ),
    "an attestation without a statement": (lambda draft: add_attestation(draft, b"{}"), "as if it were an"),
    "an attestation with a command": (
        lambda draft: add_attestation(draft, settings=EVIL_SETTINGS),
        "as if it were an",
    ),
    "an attestation with the name of the image": (
        lambda draft: add_attestation(draft, annotations={"org.opencontainers.image.ref.name": "1.0"}),
        "as if it were an",
    ),
    "an attestation whose platform is unknown in the wrong fields": (
        lambda draft: add_attestation(draft, platform={"variant": "unknown", "os.version": "unknown"}),
        "runtimes skip",
    ),
    "a variable with two values": (
        lambda draft: draft.settings.update(Env=["AUTH=off", "AUTH=on", "AUTH=off"]),
        "exactly one value",
    ),
    "a variable without a value": (lambda draft: draft.settings.update(Env=["AUTH"]), "exactly one value"),
    "a Docker manifest of another image": (
        lambda draft: _add_docker_manifest(draft, lambda other: write_json([other])),
        "two manifests disagree",
    ),
    "a compressed Docker manifest": (
        lambda draft: _add_docker_manifest(draft, lambda other: compress(write_json([other]))),
        "small, uncompressed document",
    ),
    "a Docker manifest with lowercase fields": (
        lambda draft: _save_as_docker(
            draft, **{name.lower(): value for name, value in as_docker_manifest(_evil_twin(draft)).items()}
        ),
        "some runtimes read as",
    ),
    "Docker's oldest format next to a layout": (
        lambda draft: draft.files.update({"repositories": b"{}", f"{'1' * 64}/layer.tar": EVIL}),
        "two manifests disagree",
    ),
    "blobs under each other's names": (_swap_blobs, "digest in its name"),
    "a layer that is a hard link": (_link_layer, "hard link points to something other"),
    "an extra file in a layout": (lambda draft: draft.files.update(README=b"Hello"), "its layout is unusual"),
    "an extra file in a Docker archive": (
        _add_file_to_docker_archive,
        "its layout is unusual",
    ),
    "a whiteout through a link": (_with_layers(EVIL, tar(entry("bin/.wh.evil"))), "below a link"),
    "a file replaced through a link": (
        _with_layers(EVIL, tar(entry("bin/evil", "harmless"))),
        "below a link",
    ),
    "a directory that hides a link": (_with_layers(tar(directory("bin/tools"))), "below a link"),
    "a link that is used, and then replaced": (
        _with_layers(tar(entry("bin/app", "evil"), directory("bin"))),
        "below a link",
    ),
    "ko's directory behind another link": (
        _with_layers(tar(symlink("var/run", "/usr")), KO_DATA),
        "below a link",
    ),
    "ko's directory over an earlier file": (
        _with_layers(RUN_LINK, tar(entry("run/ko/data", "evil")), KO_DATA),
        "below a link",
    ),
    "a file below a link of its own layer": (
        _with_layers(tar(symlink("tools", "usr/bin"), entry("tools/app", "evil"))),
        "name of a directory",
    ),
    "an opaque root directory": (_with_layers(EVIL, tar(entry(".wh..wh..opq")), BASE), "unusual whiteout"),
    "an attribute that makes a directory opaque": (
        _with_layers(
            tar(entry("etc", kind=DIRTYPE, mode=0o755, pax={"SCHILY.xattr.trusted.overlay.opaque": "y"}))
        ),
        "attribute for overlayfs",
    ),
    "a whiteout of the parent directory": (_with_layers(tar(entry("usr/bin/.wh.."))), "unusual whiteout"),
    "a whiteout after its file": (
        _with_layers(tar(entry("usr/bin/app", "new"), entry("usr/bin/.wh.app"))),
        "its own files",
    ),
    "an opaque directory after its files": (
        _with_layers(tar(entry("usr/bin/app", "new"), entry("usr/.wh..wh..opq"))),
        "its own files",
    ),
    "a whiteout of a name that only looks the same": (_with_layers(*_UNUSUAL_NAME), "not valid UTF-8"),
    "a hard link that keeps a deleted file": (
        _with_layers(EVIL, tar(entry("kept", kind=LNKTYPE, link="usr/bin/evil")), UNDO),
        "file of another layer",
    ),
    "a hard link that adds the set-uid bit": (
        _with_layers(tar(entry("shell", "shell"), entry("copy", kind=LNKTYPE, link="shell", mode=0o4755))),
        "different permissions",
    ),
}
"""By name: how an attack changes an image, and a part of the reason for which the image is then refused."""

_PATHS: Final = (
    "a",
    "b",
    "a/a",
    "a/b",
    "b/a",
    "a/b/a",
    "bin",
    "bin/app",
    "bin/a",
    "usr/bin/app",
    "usr/bin/a",
)
_LINK_TARGETS: Final = ("a", "/a", "b", "../b", "/a/b", "/usr/bin", "/bin", "bin/../a", "..", ".", "/b/../a")
_SETTINGS: Final[dict[str, list[object]]] = {
    "User": ["0", "1000:0", "1001"],
    "Cmd": [["serve"], ["a b", "c"], [""]],
    "Env": [["A=1", "A=1"], ["LD_PRELOAD=/a", "A="], ["A=1 B=2"]],
    "WorkingDir": ["/a", "/usr"],
}


def _generate_layer(random: Random) -> LayerDraft:
    entries, files = list[bytes](), ["usr/bin/app"]
    for path in random.sample(_PATHS, random.randint(1, 3)):
        parent, _, base = path.rpartition("/")
        parts = path.split("/")
        if random.random() < 0.7:
            entries += [directory("/".join(parts[:depth])) for depth in range(1, len(parts))]
        name = random.choice(["", "", "./", "/"]) + path
        mode = random.choice([0o644, 0o644, 0o755, 0o4755])
        owner = random.choice([{}, {}, {}, {"uid": "1000", "gid": "50"}])
        kind = random.choices(
            ["file", "directory", "symlink", "hard link", "whiteout", "opaque"], [8, 2, 4, 1, 3, 2]
        )[0]
        entries.append(
            {
                "file": entry(name, f"contents {random.getrandbits(32)}", mode=mode, pax=owner),
                "directory": entry(name, kind=DIRTYPE, mode=random.choice([0o755, 0o700, 0o777]), pax=owner),
                "symlink": symlink(name, random.choice(_LINK_TARGETS)),
                "hard link": entry(name, kind=LNKTYPE, link=files[-1], mode=mode, pax=owner),
                "whiteout": entry(f"./{parent}/.wh.{base}"),
                "opaque": entry(f"{path}/.wh..wh..opq"),
            }[kind]
        )
        files += [path] if kind == "file" else []
    if random.random() < 0.2:
        random.shuffle(entries)
    is_compressed = random.random() < 0.5
    return (
        LayerDraft(tar(*entries), f"{LAYER}+gzip", compress) if is_compressed else LayerDraft(tar(*entries))
    )


def generate_image(seed: int) -> tuple[bytes, list[str]]:
    """Return a saved image, and the names of the attacks in it.

    The first seeds each have one attack and nothing else. All others have random layers and settings.
    """
    random, draft, attacks = Random(seed), ImageDraft(), [*ATTACKS][seed : seed + 1]
    if not attacks:
        draft.layers += [_generate_layer(random) for _ in range(random.randint(1, 4))]
        if random.random() < 0.1:
            draft.add_layers(RUN_LINK, KO_DATA)
        for name, values in _SETTINGS.items():
            draft.settings |= {name: random.choice(values)} if random.random() < 0.3 else {}
        if random.random() < 0.2:
            add_attestation(draft)
        if random.random() < 0.4:
            draft.docker_manifest, draft.has_layout = {}, random.random() < 0.5
        attacks = random.sample([*ATTACKS], random.choices([0, 1, 2], [8, 2, 1])[0])
    for name in attacks:
        ATTACKS[name][0](draft)
    return draft.save(), attacks
