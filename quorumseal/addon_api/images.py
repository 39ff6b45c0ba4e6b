# SPDX-License-Identifier: Apache-2.0
"""What a registry has under an address.  A child process asks it, so no parser runs beside a signing key."""

from collections.abc import Sequence
from typing import Final

from quorumseal.addon_api.child_process import ask_child
from quorumseal.addon_registry import IMAGE_READERS
from quorumseal.errors import QuorumsealError, UserFacingError, require
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, Subject, read_file, write_file
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.record.findings import Finding
from quorumseal.terminal.untrusted_text import visible

MAX_DESCRIPTION_SECONDS: Final = 20.0
"""For all images together: a person waits for it."""
UNAVAILABLE_CODES: Final = frozenset(
    {"image.unreachable", "image.not_allowed", "image.login", "image.unknown", "add_on.failed"}
)


class ImageQuery(JsonObject):
    """An image as people write it after ``docker pull``."""

    address: str
    name: str | None = None
    """What a request calls it; without one, it gets a name."""
    before: str | None = None
    """The digest of the image that was released before."""
    fetch: tuple[str, ...] | None = None
    """The agent's ``fetch`` setting, which must allow the address. None if the user typed the address."""


class ImageQueries(Document):
    """What the child reads from its standard input."""

    TYPE = "https://quorumseal.dev/wanted-images/v1"

    images: tuple[ImageQuery, ...]


class ImageLookupFailure(JsonObject):
    """Why there is no description."""

    code: str
    reason: str
    next_step: str

    @property
    def is_away(self) -> bool:
        """Else the registry has answered, with something that nobody can approve."""
        return self.code in UNAVAILABLE_CODES

    def explain(self) -> UserFacingError:
        return UserFacingError(self.code, visible(self.reason), visible(self.next_step))


class ImageDescription(JsonObject):
    """One image, or the trouble with it."""

    artifacts: tuple[Subject, ...] = ()
    """The image, then each of its platforms."""
    findings: tuple[Finding, ...] = ()
    trouble: ImageLookupFailure | None = None


class ImageDescriptions(Document):
    """What the child writes to its standard output, in the order in which it was asked."""

    TYPE = "https://quorumseal.dev/image-descriptions/v1"

    images: tuple[ImageDescription, ...]


def describe(
    wanted: Sequence[ImageQuery], modules: Sequence[str] = IMAGE_READERS
) -> tuple[ImageDescription, ...]:
    question, seconds = write_file(ImageQueries(images=tuple(wanted))), 2 * MAX_DESCRIPTION_SECONDS
    for module in modules:
        try:
            written = ask_child(module, question, max_bytes=MAX_DOCUMENT_BYTES, max_seconds=seconds)
            found = read_file(written, ImageDescriptions).images
            require(len(found) == len(wanted), "format.malformed")
        except QuorumsealError:
            continue
        return found
    reason = "The add-on that reads images gave no answer"
    next_step = "Try again, or install Quorumseal again."
    trouble = ImageLookupFailure(code="add_on.failed", reason=reason, next_step=next_step)
    return (ImageDescription(trouble=trouble),) * len(wanted)
