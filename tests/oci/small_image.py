# SPDX-License-Identifier: Apache-2.0
"""Builds tiny test images with any platforms and any manifest or configuration fields."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from quorumseal.frozen import Frozen
from quorumseal.oci.manifests import INDEX, MANIFEST
from quorumseal.oci.registry import FetchedManifest, Repository
from quorumseal.proofs.strict_json.values import digest_of
from tests.oci.fake_registry import FakeRegistry
from tests.signer_agent.inspection.archives import entry, tar

_LAYER = "application/vnd.oci.image.layer.v1.tar"
_CONFIG = "application/vnd.oci.image.config.v1+json"
PLATFORMS = ("linux/amd64", "linux/arm64")


class SmallImage(Frozen):
    """The index, manifests, and blobs of a test image."""

    blobs: tuple[bytes, ...]
    manifests: tuple[FetchedManifest, ...]
    index: FetchedManifest

    @property
    def digest(self) -> str:
        """The digest that identifies the image."""
        return self.index.digest

    def push(self, repository: Repository, tag: str) -> None:
        """Upload the image with the product's registry client."""
        for blob in self.blobs:
            repository.push_blob(blob)
        for manifest in self.manifests:
            repository.push_manifest(manifest.digest, manifest)
        repository.push_manifest(tag, self.index)

    def place(self, registry: FakeRegistry, tag: str) -> None:
        """Insert the image directly into a fake registry, without any HTTP request."""
        registry.blobs |= {digest_of(blob): blob for blob in self.blobs}
        registry.manifests |= {
            ("widget", manifest.digest): manifest for manifest in (*self.manifests, self.index)
        }
        registry.manifests["widget", tag] = self.index


def small_image(
    version: str = "1.0",
    *,
    platforms: Sequence[str] = PLATFORMS,
    layers: Sequence[bytes] = (),
    config: Mapping[str, Any] | None = None,
    manifest: Mapping[str, Any] | None = None,
    index: Mapping[str, Any] | None = None,
) -> SmallImage:
    """Build an image. The mappings add or override fields of the generated documents.

    Without ``layers``, its only one holds one text file.
    """
    blobs = list[bytes]()
    manifests = list[FetchedManifest]()
    entries = list[dict[str, Any]]()
    for name in platforms:
        system, _, architecture = name.partition("/")
        platform = {"os": system, "architecture": architecture}
        layered = layers or [tar(entry("about", f"widget {version} for {name}\n"))]
        made = json_of(
            {
                **platform,
                "created": "2026-12-01T10:00:00Z",
                "config": {"User": "1000", "Cmd": ["widget", "serve"], "Labels": {"version": version}},
                "rootfs": {"type": "layers", "diff_ids": [*map(digest_of, layered)]},
                **(config or {}),
            }
        )
        blobs += [*layered, made]
        listed = [described(layer, _LAYER) for layer in layered]
        said = {"config": described(made, _CONFIG), "layers": listed, **(manifest or {})}
        document = json_of({"schemaVersion": 2, "mediaType": MANIFEST, **said})
        manifests.append(FetchedManifest(data=document, media_type=MANIFEST))
        entries.append({**described(document, MANIFEST), "platform": platform})
    index_data = json_of({"schemaVersion": 2, "mediaType": INDEX, "manifests": entries, **(index or {})})
    return SmallImage(
        blobs=tuple(blobs),
        manifests=tuple(manifests),
        index=FetchedManifest(data=index_data, media_type=INDEX),
    )


def described(data: bytes, media_type: str) -> dict[str, Any]:
    """Say what some bytes are, as manifests do."""
    return {"mediaType": media_type, "digest": digest_of(data), "size": len(data)}


def json_of(said: Mapping[str, Any]) -> bytes:
    return json.dumps(said).encode()
