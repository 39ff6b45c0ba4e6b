# SPDX-License-Identifier: Apache-2.0
"""The images of a request, as their registries have them now: a tag can move."""

from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.addon_api.images import ImageDescription, ImageQuery, describe
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import Subject
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.rules.images import IMAGE_SCHEME, RequestedImage, images_in
from quorumseal.terminal.untrusted_text import shell_quote

_OTHER_IMAGE: Final = "is another image than was requested"


class ResolvedImage(Frozen):
    """What was requested, and what the registry said."""

    requested: RequestedImage
    described: ImageDescription
    was_typed: bool = False
    """Whether the user of this machine typed the address, which allows the machine to contact it."""

    @property
    def repository(self) -> str:
        """The image's repository, written as an entry of the ``fetch`` setting."""
        return IMAGE_SCHEME + self.requested.pinned.partition("@")[0]

    @property
    def matches(self) -> bool:
        """With all its platforms and no more: each digest in a request gets approved."""
        return set(self.described.artifacts) == set(self.requested.subjects)

    @property
    def objection(self) -> str | None:
        """Why nobody may approve it."""
        if trouble := self.described.trouble:
            return None if trouble.is_away else f"cannot be approved: {trouble.reason}"
        return None if self.matches else _OTHER_IMAGE


def name_images(addresses: Sequence[str]) -> tuple[ResolvedImage, ...]:
    """Return the images that a requester's tags name now."""
    described = describe([ImageQuery(address=address) for address in addresses])
    for image_description in described:
        if image_description.trouble:
            raise image_description.trouble.explain()
    return tuple(
        ResolvedImage(requested=images_in(description.artifacts)[0], described=description, was_typed=True)
        for description in described
    )


def look_at_images(
    artifacts: Sequence[Subject], released: Sequence[Subject], fetch: tuple[str, ...]
) -> tuple[ResolvedImage, ...]:
    """Describe the images of a request, contacting only the registries that ``fetch`` allows."""
    images, before = images_in(artifacts), {image.name: image.digest for image in images_in(released)}
    wanted = [
        ImageQuery(address=image.address, name=image.name, before=before.get(image.name), fetch=fetch)
        for image in images
    ]
    return tuple(
        ResolvedImage(requested=image, described=described)
        for image, described in zip(images, describe(wanted), strict=True)
    )


def find_in_images(images: Sequence[ResolvedImage], *, missing: str, other: str) -> Iterator[Finding]:
    """The last two are the codes that files have for the same."""
    for image in images:
        address = image.requested.address
        if objection := image.objection:
            says = "What the registry has is not the requested image, or cannot be approved"
            yield Finding(code=other, mark=Severity.CRITICAL, says=says, quotes=(address, objection))
        elif trouble := image.described.trouble:
            quotes = address, trouble.reason, trouble.next_step
            yield Finding(code=missing, mark=Severity.WARNING, says="An image was not checked", quotes=quotes)
        else:
            says = "The image matches, but comes from where the requester says"
            yield Finding(code="in-registry", mark=Severity.UNKNOWN, says=says, quotes=(address,))
            yield from image.described.findings


def check_images(images: Sequence[ResolvedImage], reject_command: str | None) -> None:
    for image in images:
        if image.objection:
            why = image.described.trouble.explain().reason if image.described.trouble else ""
            what = f"cannot be approved ({why})" if why else _OTHER_IMAGE
            reason = f"Nothing was signed: {shell_quote(image.requested.address)} {what}"
            next_step = "Ask the requester why, or reject it:" if reject_command else "Name the image again."
            raise UserFacingError("artifact.other", reason, next_step, command=reject_command or "")
