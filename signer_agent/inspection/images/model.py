# SPDX-License-Identifier: Apache-2.0
"""What the agent and its workers know about an image. Every name and value is untrusted text."""

from collections.abc import Collection

from quorumseal.proofs.strict_json.objects import Digest, JsonObject
from quorumseal.record.finding_types import Finding


class Layer(JsonObject):
    """One layer of an image."""

    digest: Digest
    size: int
    diff_id: str
    """The digest that the uncompressed layer has, according to the image's configuration."""
    path: str | None = None
    """The path of a local copy that matches ``digest``, or None if there is no such copy."""


class Setting(JsonObject):
    """A runtime setting, an environment variable, a label, or an annotation."""

    name: str
    value: str
    is_label: bool
    """Whether this only describes the image, as labels and annotations do."""


class ImagePlatform(JsonObject):
    """An image for one operating system and CPU architecture, such as ``linux/arm64``."""

    name: str
    settings: tuple[Setting, ...]
    layers: tuple[Layer, ...] | None = None
    """The layers from the lowest to the highest, or None for an OCI artifact that has no file system."""
    blobs: tuple[Digest, ...] = ()
    """The digests of such an artifact's layers, such as the archive of a Helm chart."""

    @property
    def has_local_layers(self) -> bool:
        """Whether the platform's files can be read."""
        return self.layers is not None and all(layer.path for layer in self.layers)


class LocalImage(JsonObject):
    """An image of a release, and its counterpart in the baseline, as far as they could be downloaded."""

    name: str
    is_alone: bool
    """Whether the release has no other image and no file, so that findings need not name the image."""
    platforms: tuple[ImagePlatform, ...]
    """The platforms, of which there are none if the lookup failed."""
    earlier_platforms: tuple[ImagePlatform, ...] | None = None
    """The counterpart's platforms. This is None without a counterpart, and empty if its lookup failed."""
    earlier_name: str | None = None
    problems: tuple[Finding, ...] = ()
    """The findings that say why some layers, or the counterpart, are unavailable."""

    def find_earlier(self, platform: ImagePlatform) -> ImagePlatform | None:
        """Return the platform of the same name in the baseline."""
        return next((old for old in self.earlier_platforms or () if old.name == platform.name), None)

    def name_platforms(self, platforms: Collection[str]) -> str:
        """Return the name of the image, followed by those of these platforms unless it has no others."""
        if len(platforms) < len(self.platforms):
            return f"{self.name}/{','.join(platforms)}"
        return self.name

    def name_place(self, platforms: Collection[str]) -> str:
        """Say where a change is that these platforms have. The result is empty if it is everywhere."""
        place = self.name_platforms(platforms)
        return place.removeprefix(self.name).removeprefix("/") if self.is_alone else place
