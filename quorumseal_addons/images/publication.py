# SPDX-License-Identifier: Apache-2.0
"""Attaches bundles, approvals, and signatures to released images, for as long as the release is valid.

One exporter handles the bundle and the approvals, and a second exporter handles the release key's signatures.
The two exporters are separate because the release key may sign days later, or be replaced while the approvals
stay valid.
"""

import json
import time
from base64 import b64decode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from threading import Lock
from typing import Final

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.addon_api.release_exporters import ReleaseExporter
from quorumseal.errors import BadSignatureError, UserFacingError, quoted
from quorumseal.kernel.signers import Key, load_key
from quorumseal.kernel.statements import Approval
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import Digest, JsonObject
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.image_file_split import IMAGE_SCHEME, RequestedImage, digest_text, images_in
from quorumseal.rules.log_state import LogState
from quorumseal_addons.images.approvals import approvals_of
from quorumseal_addons.images.reference import find_reference, read_reference
from quorumseal_addons.images.referrers import (
    add_signature,
    push_attachment,
    remove_attachments,
    remove_signatures,
)
from quorumseal_addons.images.registry import Allowlist, Repository
from quorumseal_addons.images.verification import BUNDLE_TYPE

MAX_SIGNATURE_WAIT_SECONDS: Final = 3.0
_SIGNED_IMAGES: Final = "signatures/images.json"
_SIMPLE: Final = "application/vnd.dev.cosign.simplesigning.v1+json"
_ENVELOPE: Final = "application/vnd.dsse.envelope.v1+json"
_SIGNATURE: Final = "dev.cosignproject.cosign/signature"
_CONTENT: Final = {"dev.sigstore.bundle.content": "dsse-envelope"}
_ATTESTATION: Final = {"predicateType": Approval.TYPE, _SIGNATURE: ""}
"""cosign 2 skips a layer that has no signature annotation, so the annotation is present but empty."""
_APPROVALS, _SIGNATURES = "dev.quorumseal.approvals", "dev.quorumseal.signatures"
"""These annotations record which exporter attached a file for which request, so that a withdrawal removes
only the matching files."""


class _SimpleSignature(JsonObject):
    digest: Digest
    payload: str
    signature: str

    def is_signed_by(self, listed: Key) -> bool:
        with suppress(BadSignatureError):
            if key := load_key(listed):
                key.verify(b64decode(self.signature), self.payload.encode())
                return True
        return False


class _SignedImage(JsonObject):
    uri: str
    digest: Digest
    bundle: str
    signatures: tuple[_SimpleSignature, ...]


def _read_prefix(text: str) -> str:
    try:
        return read_reference(f"{text}/a").repository_address.removesuffix("a")
    except UserFacingError:
        reason = f"{quoted(text)} under [images] is not a valid registry"
        next_step = "Use the form HOST or HOST/PATH, without https://."
        raise UserFacingError("usage.settings", reason, next_step) from None


class RegistryExporter:
    """Publishes to the repositories under the configured prefixes, such as ``registry.acme.example/team``."""

    def __init__(self, host: SubscriberHost, prefixes: Sequence[str]) -> None:
        self._host = host
        self._prefixes = tuple(map(_read_prefix, prefixes))
        schemes = (IMAGE_SCHEME, "https://")
        self._allowlist = Allowlist(
            prefixes=tuple(scheme + prefix for prefix in self._prefixes for scheme in schemes),
            advice='If you trust "{place}", add it to registries under [images] in coordinator.toml.',
        )
        self._write_lock = Lock()  # Concurrent writes lose entries in a registry without the referrers API.
        self._awaited: set[str] = set()

    def exporters(self) -> tuple[ReleaseExporter, ReleaseExporter]:
        """Return the exporter for bundles and approvals, and the exporter for release key signatures."""
        return (
            ReleaseExporter(
                self._host,
                "images",
                publish=self._attach_approvals,
                withdraw=partial(self._withdraw, _APPROVALS),
            ),
            ReleaseExporter(
                self._host,
                "image-signatures",
                publish=self._attach_signatures,
                withdraw=partial(self._withdraw, _SIGNATURES),
                edition=lambda state, ceremony: " ".join(key.id for key in _release_keys(state, ceremony)),
            ),
        )

    def _configured_images(self, ceremony: CeremonyState) -> Iterator[tuple[RequestedImage, Repository]]:
        """Yield the release's images that are under a configured prefix, each with a repository client.

        The requester chose the image references. Skipping all other repositories prevents a requester from
        directing where the coordinator uses its registry credentials.
        """
        for image in images_in(ceremony.request.artifacts):
            if (reference := find_reference(image)) and f"{reference.repository_address}/".startswith(
                self._prefixes
            ):
                yield image, Repository(reference, allowlist=self._allowlist, push=True)

    def _attach_approvals(self, ceremony: CeremonyState) -> None:
        marker = {_APPROVALS: ceremony.request.digest}
        with self._write_lock:
            for image, repository in self._configured_images(ceremony):
                bundle = self._host.published(ceremony.request.digest).bundle
                push_attachment(repository, image.digest, BUNDLE_TYPE, bundle, annotations=marker)
                for approval in approvals_of(ceremony.ceremony, (logged.entry for logged in ceremony.chain)):
                    if approval.key.is_plain:
                        envelope = canonical_json(approval.envelope.to_json())
                        push_attachment(
                            repository, image.digest, BUNDLE, approval.bundle, annotations=_CONTENT | marker
                        )
                        add_signature(
                            repository, image.digest, _ENVELOPE, envelope, _ATTESTATION | marker, suffix="att"
                        )

    def _attach_signatures(self, ceremony: CeremonyState) -> None:
        with self._host.log() as (state, _):
            keys = _release_keys(state, ceremony)
        if not keys or not any(self._configured_images(ceremony)):
            return
        signed = self._wait_for_signatures(ceremony, keys)
        marker = {_SIGNATURES: ceremony.request.digest}
        with self._write_lock:
            for image, repository in self._configured_images(ceremony):
                bundle = signed[image.uri].bundle.encode()
                push_attachment(repository, image.digest, BUNDLE, bundle, annotations=_CONTENT | marker)
                for signature in signed[image.uri].signatures:
                    annotations = marker | {_SIGNATURE: signature.signature}
                    add_signature(
                        repository, signature.digest, _SIMPLE, signature.payload.encode(), annotations
                    )

    def _wait_for_signatures(self, ceremony: CeremonyState, keys: Sequence[Key]) -> dict[str, _SignedImage]:
        """Return the release key's published image signatures by image URI, waiting briefly if necessary.

        An available release key signs within moments, so only the first attempt to publish waits for
        signatures. The coordinator may still serve signatures from a release key that the policy no longer
        lists, and this method ignores those signatures.
        """
        end = time.monotonic() + (
            0 if ceremony.request.digest in self._awaited else MAX_SIGNATURE_WAIT_SECONDS
        )
        self._awaited.add(ceremony.request.digest)
        while True:
            data = dict(self._host.published(ceremony.request.digest).beside).get(_SIGNED_IMAGES)
            signed = (
                [*map(_SignedImage.read, FieldReader(json.loads(data)).objects("images"))] if data else []
            )
            if signed and any(map(signed[0].signatures[0].is_signed_by, keys)):
                self._awaited.discard(ceremony.request.digest)
                return {image.uri: image for image in signed}
            if time.monotonic() >= end:
                reason = "the release key has not signed this release yet"
                next_step = "The coordinator will attach the signatures after the release key has signed."
                raise UserFacingError("image.unsigned", reason, next_step)
            time.sleep(0.1)

    def _withdraw(self, annotation: str, ceremony: CeremonyState) -> None:
        """Remove everything that one exporter attached for a release.

        All removals are attempted before the first error is raised. If the first error ended the work, a
        registry that is unreachable or forbids deletion would prevent the remaining attachments from being
        withdrawn.
        """
        marker, failures = {annotation: ceremony.request.digest}, []
        with self._write_lock:
            for image, repository in self._configured_images(ceremony):
                subjects = map(digest_text, image.subjects)
                steps = [partial(remove_signatures, repository, digest) for digest in subjects]
                kinds = (BUNDLE, BUNDLE_TYPE)
                steps += [partial(remove_attachments, repository, image.digest, kind) for kind in kinds]
                for step in steps:
                    try:
                        step(marker)
                    except UserFacingError as failure:
                        failures.append(failure)
        if failures:
            raise failures[0]


def _release_keys(state: LogState, ceremony: CeremonyState) -> list[Key]:
    return [key.key for key in state.policy.release_keys if ceremony.request.product in key.products]
