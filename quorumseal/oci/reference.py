# SPDX-License-Identifier: Apache-2.0
"""Parses container image references, such as ``registry.acme.example/widget:1.0``."""

import re
from typing import Final

from quorumseal.errors import quoted
from quorumseal.frozen import Frozen
from quorumseal.oci.errors import ImageError
from quorumseal.statements.image_file_split import IMAGE_SCHEME, RequestedImage

_PART: Final = r"[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*"
_REFERENCE: Final = re.compile(
    rf"(?:(?P<host>localhost|[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)+|[A-Za-z0-9.-]+(?=:[0-9])|\[[0-9a-fA-F:]+\])"
    rf"(?P<port>:[0-9]{{1,5}})?/)?(?P<repository>{_PART}(?:/{_PART})*)"
    r"(?::(?P<tag>[A-Za-z0-9_][A-Za-z0-9._-]{0,127}))?(?:@(?P<digest>sha256:[0-9a-f]{64}))?"
)
_MAX_NAME_CHARS: Final = 255
_HUB: Final = "docker.io"


class ImageReference(Frozen):
    """A parsed image reference: the registry host, the repository, and an optional tag and digest."""

    host: str
    repository: str
    tag: str = ""
    digest: str = ""

    def __str__(self) -> str:
        tag = f":{self.tag}" if self.tag else ""
        digest = f"@{self.digest}" if self.digest else ""
        return f"{self.repository_address}{tag}{digest}"

    @property
    def repository_address(self) -> str:
        """The registry host and the repository, without a tag or digest."""
        return f"{self.host}/{self.repository}"

    @property
    def full_path(self) -> str:
        """The host and repository as a portable path, in which a dash replaces the colon before a port."""
        return self.repository_address.replace(":", "-")

    @property
    def tag_or_digest(self) -> str:
        """The identifier to request from the registry: the digest, or else the tag, or else ``latest``."""
        return self.digest or self.tag or "latest"


def read_reference(text: str) -> ImageReference:
    """Parse an image reference in the form that ``docker pull`` accepts. The default host is Docker Hub."""
    parts = _REFERENCE.fullmatch(text) if len(text) <= _MAX_NAME_CHARS else None
    if parts is None:
        raise ImageError("image.reference", f"{quoted(text)} is not a valid image reference")

    fields = parts.groupdict(default="")
    host = fields["host"] + fields["port"]
    repository = fields["repository"]
    if not host:
        host = _HUB
        if "/" not in repository:
            repository = f"library/{repository}"
    return ImageReference(host=host, repository=repository, tag=fields["tag"], digest=fields["digest"])


def find_reference(image: RequestedImage) -> ImageReference | None:
    """Parse the reference of a requested image, or return None if its ``uri`` is not in canonical form.

    The requester controls the ``uri``, and an honest agent writes only the canonical form.
    """
    try:
        reference = read_reference(image.address)
    except ImageError:
        return None
    return reference if image.uri == f"{IMAGE_SCHEME}{reference}" else None


def tag_fits(tag: str, version: str) -> bool:
    """Return whether a tag promises no version, this version, or a leading part of this version.

    For version 1.0.3, the tags ``latest`` and ``v1.0`` fit. The check prevents an attacker from serving an
    old release under a newer version's tag.
    """
    tag = tag.removeprefix("v")
    version = version.removeprefix("v")
    spellings = (version, version.replace("+", "_"))  # An image tag cannot contain "+".

    if not re.search(r"\d", tag):
        return True  # The tag promises no version.
    return any(f"{spelling}.".startswith(f"{tag}.") for spelling in spellings)
