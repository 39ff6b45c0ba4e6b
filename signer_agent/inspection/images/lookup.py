# SPDX-License-Identifier: Apache-2.0
"""Looks up container images in their registries.

The lookup runs in a child process, so that a registry's untrusted responses are not parsed in the process
that has unlocked the signing key.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, Subject, read_file, write_file
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.terminal.status_line import STATUS_LINE
from quorumseal.terminal.untrusted_text import visible
from signer_agent.inspection.child_process import run_worker
from signer_agent.inspection.images.model import ImagePlatform

MAX_DESCRIPTION_SECONDS: Final = 20.0
"""The time limit for looking up all the images together. It is short because a user is waiting."""
UNAVAILABLE_CODES: Final = frozenset(
    {
        "image.unreachable",
        "image.not_allowed",
        "image.login",
        "image.blocked",
        "image.unknown",
        "service.failed",
    }
)
REGISTRY_VARIABLES: Final = (
    "HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY", "NO_PROXY",
    "https_proxy", "http_proxy", "all_proxy", "no_proxy",
    "SSL_CERT_FILE", "SSL_CERT_DIR", "REGISTRY_AUTH_FILE", "DOCKER_CONFIG", "XDG_RUNTIME_DIR",
    "XDG_CONFIG_HOME", "DBUS_SESSION_BUS_ADDRESS", "GNUPGHOME", "GPG_TTY", "PASSWORD_STORE_DIR",
    "CLOUDSDK_CONFIG", "WSL_INTEROP",
)  # fmt: skip
"""What the worker needs in order to reach a registry, and to run the user's Docker credential helper."""
_WORKER: Final = "signer_agent.inspection.images.lookup_worker"


class ImageQuery(JsonObject):
    """A request to look up one image. ``address`` is an image reference as used with ``docker pull``."""

    address: str
    name: str | None = None
    """The image's artifact name in the release request, or None to have the image lookup derive a name."""
    fallbacks: tuple[str, ...] = ()
    """Other addresses with the same digest, which are tried in order if ``address`` fails."""
    registries: tuple[str, ...] | None = None
    """The ``registries`` setting, which must allow the address. None if the user typed the address."""

    @property
    def addresses(self) -> tuple[str, ...]:
        return self.address, *self.fallbacks


class ImageQueries(Document):
    """The request that the child process for image lookups reads from its standard input."""

    TYPE = "https://quorumseal.dev/wanted-images/v1"

    images: tuple[ImageQuery, ...]


class ImageLookupFailure(JsonObject):
    """The error that prevented the child process from looking up a container image."""

    code: str
    reason: str
    next_step: str

    @property
    def is_unavailable(self) -> bool:
        """Whether the image could not be fetched, for example because it is unknown or the registry is down.

        If this is false, the registry returned an unacceptable image.
        """
        return self.code in UNAVAILABLE_CODES

    def explain(self) -> UserFacingError:
        """Return the failure as an error whose text is escaped, because it may quote the registry."""
        return UserFacingError(self.code, visible(self.reason), visible(self.next_step))


WORKER_FAILED: Final = ImageLookupFailure(
    code="service.failed",
    reason="The process that reads images from registries failed or timed out",
    next_step="Try again. If the problem persists, reinstall Quorumseal.",
)


class ImageDescription(JsonObject):
    """The result of looking up one image. If the lookup failed, ``failure`` holds the error."""

    artifacts: tuple[Subject, ...] = ()
    """The image itself, followed by one artifact for each of its platforms."""
    platforms: tuple[ImagePlatform, ...] = ()
    failure: ImageLookupFailure | None = None


class ImageDescriptions(Document):
    """The response that the image worker writes to its standard output, in the order of the queries."""

    TYPE = "https://quorumseal.dev/image-descriptions/v1"

    images: tuple[ImageDescription, ...]


@STATUS_LINE.hidden()  # The worker runs credential helpers, which may prompt on the terminal.
def describe(queries: Sequence[ImageQuery]) -> tuple[ImageDescription, ...]:
    """Return one description for each query. A failure is reported in the description instead of raised."""
    request = write_file(ImageQueries(images=tuple(queries)))
    seconds = 2 * MAX_DESCRIPTION_SECONDS

    with suppress(QuorumsealError):
        response = run_worker(
            _WORKER, request, max_bytes=MAX_DOCUMENT_BYTES, max_seconds=seconds, variables=REGISTRY_VARIABLES
        )
        descriptions = read_file(response, ImageDescriptions).images
        if len(descriptions) == len(queries):
            return descriptions

    return (ImageDescription(failure=WORKER_FAILED),) * len(queries)
