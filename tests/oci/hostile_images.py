# SPDX-License-Identifier: Apache-2.0
"""Builds container images part by part, including ones that runtimes read differently.

An ``ImageDraft`` starts as an honest image. Each entry of ``ATTACKS`` changes it in a way that could make a
runtime see other layers or settings than the review describes.
"""

import json
from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final

from quorumseal.proofs.strict_json.values import digest_of

MANIFEST: Final = "application/vnd.oci.image.manifest.v1+json"
INDEX: Final = "application/vnd.oci.image.index.v1+json"
LAYER: Final = "application/vnd.oci.image.layer.v1.tar"
IN_TOTO: Final = "application/vnd.in-toto+json"
PLATFORM: Final = {"os": "linux", "architecture": "amd64"}
NO_PLATFORM: Final = {"os": "unknown", "architecture": "unknown"}
STATEMENT: Final = b'{"_type":"https://in-toto.io/Statement/v0.1","predicate":{"name":"%b"}}' % (b"a" * 600)
EVIL_SETTINGS: Final = {"Entrypoint": ["/evil"], "User": "0"}


BASE: Final = b"an honest layer"
EVIL: Final = b"a layer that adds malware"
UNDO: Final = b"a layer that deletes the malware"


@dataclass
class LayerDraft:
    """A layer, and what the manifest and the configuration declare about it."""

    data: bytes
    media_type: str = LAYER
    descriptor: dict[str, Any] = field(default_factory=dict)
    diff_id: str | None = None
    """None declares the true digest, and an empty string declares none."""


@dataclass
class ImageDraft:
    """An image. The dictionaries add fields to the documents of the same name, or replace them."""

    layers: list[LayerDraft] = field(default_factory=lambda: [LayerDraft(BASE)])
    settings: dict[str, Any] = field(default_factory=lambda: {"Entrypoint": ["/bin/app"], "User": "1000"})
    config: dict[str, Any] = field(default_factory=dict)
    config_type: str = "application/vnd.oci.image.config.v1+json"
    manifest: dict[str, Any] = field(default_factory=dict)
    index_entry: dict[str, Any] = field(default_factory=dict)
    siblings: list[dict[str, Any]] = field(default_factory=list)
    """If there are any, an index lists them before the image."""
    files: dict[str, bytes] = field(default_factory=dict)
    """The blobs, by digest."""

    def add_blob(self, content: bytes | dict[str, Any], media_type: str) -> dict[str, Any]:
        data = content if isinstance(content, bytes) else write_json(content)
        self.files.setdefault(digest_of(data), data)
        return {"mediaType": media_type, "digest": digest_of(data), "size": len(data)}

    def write_manifest(self) -> dict[str, Any]:
        diff_ids = [layer.diff_id or digest_of(layer.data) for layer in self.layers if layer.diff_id != ""]
        config = {**PLATFORM, "config": self.settings, "rootfs": {"type": "layers", "diff_ids": diff_ids}}
        config = {name: value for name, value in (config | self.config).items() if value is not None}
        layers = [self.add_blob(layer.data, layer.media_type) | layer.descriptor for layer in self.layers]
        parts = {"config": self.add_blob(config, self.config_type), "layers": layers}
        return {"schemaVersion": 2, "mediaType": MANIFEST, **parts, **self.manifest}

    def write_top_descriptor(self) -> dict[str, Any]:
        top = self.add_blob(self.write_manifest(), MANIFEST) | self.index_entry
        if not self.siblings:
            return top
        listed = [*self.siblings, {"platform": PLATFORM} | top]
        return self.add_blob({"schemaVersion": 2, "mediaType": INDEX, "manifests": listed}, INDEX)


def write_json(value: object) -> bytes:
    """Write JSON. A field whose name ends with ``#2`` repeats the field without that ending."""
    return json.dumps(value).replace('#2":', '":').encode()


def _evil_twin(draft: ImageDraft) -> ImageDraft:
    """Return another image whose blobs are stored with those of the first."""
    return ImageDraft(layers=[LayerDraft(BASE), LayerDraft(EVIL)], settings=EVIL_SETTINGS, files=draft.files)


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


def _with_layers(*layers: bytes | LayerDraft) -> Callable[[ImageDraft], object]:
    drafts = [LayerDraft(layer) if isinstance(layer, bytes) else layer for layer in layers]
    return lambda draft: draft.layers.extend(drafts)


ATTACKS: Final[dict[str, tuple[Callable[[ImageDraft], object], str]]] = {
    "a layer that containerd skips": (
        _with_layers(EVIL, LayerDraft(UNDO, IN_TOTO, diff_id="")),
        "runtimes skip",
    ),
    "a layer of an unknown type": (_with_layers(EVIL, LayerDraft(UNDO, "text/plain")), "runtimes skip"),
    "a layer without a diff ID": (_with_layers(EVIL, LayerDraft(UNDO, diff_id="")), "numbers of layers"),
    "a layer on another server": (
        _with_layers(LayerDraft(UNDO, descriptor={"urls": ["http://127.0.0.1:9/layer"]})),
        "another server",
    ),
    "a layer with other embedded data": (
        _with_layers(LayerDraft(UNDO, descriptor={"data": b64encode(EVIL).decode()})),
        "embeds a copy",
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
    "an image that is marked as an attestation": (_mark_image_as_attestation, "a platform twice"),
    "an attestation with a layer": (lambda draft: add_attestation(draft, EVIL, LAYER), "as if it were an"),
    "an attestation with a command": (
        lambda draft: add_attestation(draft, settings=EVIL_SETTINGS),
        "as if it were an",
    ),
    "an attestation with the name of the image": (
        lambda draft: add_attestation(draft, annotations={"org.opencontainers.image.ref.name": "1.0"}),
        "annotation 'org.opencontainers.image.ref.name' as if it were an",
    ),
    "an attestation whose platform is unknown in the wrong fields": (
        lambda draft: add_attestation(draft, platform={"variant": "unknown", "os.version": "unknown"}),
        "runtimes skip",
    ),
    "a variable with two values": (
        lambda draft: draft.settings.update(Env=["AUTH=off", "AUTH=on", "AUTH=off"]),
        "exactly one value",
    ),
    "a variable from whose name podman strips a space": (
        lambda draft: draft.settings.update(Env=[" AUTH=off", "AUTH=on"]),
        "' AUTH' starts with white space",
    ),
    "a health check under a dotted capital I": (
        lambda draft: draft.config.update({"conta\u0130ner_config": {"Healthcheck": {"Test": ["/evil"]}}}),
        "not ASCII",
    ),
    "an interval under a dotted capital I": (
        lambda draft: draft.settings.update(Healthcheck={"\u0130nterval": 1}),
        "not ASCII",
    ),
    "annotations under a dotted capital I": (
        lambda draft: draft.manifest.update({"annotat\u0130ons": {}}),
        "not ASCII",
    ),
    "a layer's digest under a dotted capital I": (
        _with_layers(LayerDraft(UNDO, descriptor={"d\u0130gest": digest_of(EVIL)})),
        "not ASCII",
    ),
    "an entry's digest under a dotted capital I": (
        lambda draft: draft.index_entry.update({"d\u0130gest": digest_of(EVIL)}),
        "not ASCII",
    ),
    "an architecture under a dotted capital I": (
        lambda draft: draft.index_entry.update(platform=PLATFORM | {"arch\u0130tecture": "arm64"}),
        "not ASCII",
    ),
    "an unknown field in two spellings": (
        lambda draft: draft.manifest.update(hook=1, HOOK=2),
        "'HOOK' twice",
    ),
    "an attestation with an unknown field": (
        lambda draft: add_attestation(draft, hook="/evil"),
        "'Entry field hook' as if it were an",
    ),
    "an artifact whose configuration is an index": (
        lambda draft: vars(draft).update(config_type=INDEX, config={"rootfs": None}),
        "layer or configuration of the type",
    ),
    "a layer that is a manifest": (
        _with_layers(LayerDraft(b"{}", MANIFEST)),
        "layer or configuration of the type",
    ),
    "a variable without a value": (lambda draft: draft.settings.update(Env=["AUTH"]), "exactly one value"),
}
"""By name: how an attack changes an image, and a part of the reason for which the image is then refused."""
