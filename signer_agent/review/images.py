# SPDX-License-Identifier: Apache-2.0
"""Checks the container images in a request against their registries.

The registry is queried during every review, because a tag can be moved to a different image at any time.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import Finding, critical, unchecked, warning
from quorumseal.statements.image_file_split import RequestedImage, images_in
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.inspection.image_lookup import ImageDescription, ImageQuery, describe
from signer_agent.releases.release_history import find_baseline

_OTHER_IMAGE: Final = "does not match the image in the request"


class ResolvedImage(Frozen):
    """A requested container image, together with the registry's description of that image."""

    requested: RequestedImage
    described: ImageDescription

    @property
    def matches(self) -> bool:
        """Whether the registry has exactly the requested digests, all of which an approval would cover."""
        return set(self.described.artifacts) == set(self.requested.subjects)

    @property
    def objection(self) -> str | None:
        """The reason why the image must not be approved, or None. An unreachable registry is not a reason."""
        if error := self.described.failure:
            return None if error.is_unavailable else f"cannot be approved: {error.reason}"
        return None if self.matches else _OTHER_IMAGE


def resolve_images(addresses: Sequence[str]) -> tuple[ResolvedImage, ...]:
    """Resolve the image references that a requester typed to the digests that they currently point to."""
    described = describe([ImageQuery(address=address) for address in addresses])
    for image_description in described:
        if image_description.failure:
            raise image_description.failure.explain()

    return tuple(
        ResolvedImage(requested=images_in(description.artifacts)[0], described=description)
        for description in described
    )


def describe_requested_images(agent: Agent, request: Request) -> tuple[ResolvedImage, ...]:
    """Describe how a request's images differ from the baseline's, contacting only allowed registries."""
    images = images_in(request.artifacts)
    if not images:
        return ()

    baseline = find_baseline(agent, request)
    baseline_artifacts = baseline.request.artifacts if baseline else ()
    before = {image.name: image.digest for image in images_in(baseline_artifacts)}

    allowed = agent.settings.registries
    queries = [
        ImageQuery(address=image.address, name=image.name, before=before.get(image.name), registries=allowed)
        for image in images
    ]
    pairs = zip(images, describe(queries), strict=True)
    return tuple(ResolvedImage(requested=image, described=described) for image, described in pairs)


def findings_from_images(images: Sequence[ResolvedImage], *, missing: str, other: str) -> Iterator[Finding]:
    """Yield findings for the images. ``missing`` and ``other`` are the codes for unchecked and mismatched."""
    for image in images:
        address = image.requested.address
        if objection := image.objection:
            message = "The image in the registry does not match the request, or cannot be approved"
            yield critical(other, message, (address, objection))
        elif error := image.described.failure:
            details = address, error.reason, error.next_step
            yield warning(missing, "An image was not checked", details)
        else:
            message = "The image matches the request, but comes from a registry that the requester chose"
            yield unchecked("in-registry", message, (address,))
            yield from image.described.findings


def check_images(images: Sequence[ResolvedImage], reject_command: str | None) -> None:
    """Raise an error if any image differs from the request or cannot be approved for another reason."""
    for image in images:
        if not image.objection:
            continue

        failure = image.described.failure
        cause = failure.explain().reason if failure else ""
        problem = f"cannot be approved ({cause})" if cause else _OTHER_IMAGE
        reason = f"Nothing was signed, because {shell_quote(image.requested.address)} {problem}"

        if reject_command:
            next_step = "Ask the requester for an explanation. To reject the request, run:"
        else:
            next_step = "Specify the image again with --image."
        raise UserFacingError("artifact.other", reason, next_step, command=reject_command or "")
