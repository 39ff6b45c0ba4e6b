# SPDX-License-Identifier: Apache-2.0
"""Attach to each image of a release what vouches for it, for as long as the release stands.

There are two outlets, because the release key may sign days later, and change while the approvals stay.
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
from quorumseal.proofs.signatures.sigstore import BUNDLE
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import Digest, JsonObject
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.images import IMAGE_SCHEME, RequestedImage, digest_text, images_in
from quorumseal.rules.state import LogState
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
"""cosign 2 skips a layer without a signature of its own, even an empty one."""
_APPROVALS, _SIGNATURES = "dev.quorumseal.approvals", "dev.quorumseal.signatures"
"""Each marks what one outlet attached for one request, so that only that is withdrawn."""


class _SimpleSignature(JsonObject):
    digest: Digest
    payload: str
    signature: str

    def is_by(self, listed: Key) -> bool:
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


def _read_prefix(written: str) -> str:
    try:
        return read_reference(f"{written}/a").place.removesuffix("a")
    except UserFacingError:
        reason = f"{quoted(written)} under [images] names no registry"
        raise UserFacingError(
            "usage.settings", reason, "Write HOST or HOST/PATH, without https://."
        ) from None


class RegistryExporter:
    """The repositories that begin with some prefixes, such as ``registry.acme.example/team``."""

    def __init__(self, host: SubscriberHost, prefixes: Sequence[str]) -> None:
        self._host = host
        self._prefixes = tuple(map(_read_prefix, prefixes))
        self._allowlist = Allowlist(
            prefixes=tuple(
                scheme + prefix for prefix in self._prefixes for scheme in (IMAGE_SCHEME, "https://")
            ),
            advice='If you trust it, add "{place}" to registries under [images] in coordinator.toml.',
        )
        self._writing = Lock()  # a registry without the referrers API loses entries if two write at once
        self._awaited: set[str] = set()

    def outlets(self) -> tuple[ReleaseExporter, ReleaseExporter]:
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
                edition=lambda state, ceremony_state: " ".join(
                    key.id for key in _release_keys(state, ceremony_state)
                ),
            ),
        )

    def _images_here(self, ceremony_state: CeremonyState) -> Iterator[tuple[RequestedImage, Repository]]:
        """The requester chose the addresses, so the login is used only where the settings say."""
        for image in images_in(ceremony_state.request.artifacts):
            if (reference := find_reference(image)) and f"{reference.place}/".startswith(self._prefixes):
                yield image, Repository(reference, allowlist=self._allowlist, push=True)

    def _attach_approvals(self, ceremony_state: CeremonyState) -> None:
        mark = {_APPROVALS: ceremony_state.request.digest}
        with self._writing:
            for image, repository in self._images_here(ceremony_state):
                bundle = self._host.published(ceremony_state.request.digest).bundle
                push_attachment(repository, image.digest, BUNDLE_TYPE, bundle, annotations=mark)
                for approval in approvals_of(
                    ceremony_state.ceremony, (logged.entry for logged in ceremony_state.chain)
                ):
                    if approval.key.is_plain:
                        envelope = canonical_json(approval.envelope.to_json())
                        push_attachment(
                            repository, image.digest, BUNDLE, approval.bundle, annotations=_CONTENT | mark
                        )
                        add_signature(
                            repository, image.digest, _ENVELOPE, envelope, _ATTESTATION | mark, suffix="att"
                        )

    def _attach_signatures(self, ceremony_state: CeremonyState) -> None:
        with self._host.log() as (state, _):
            keys = _release_keys(state, ceremony_state)
        if not keys or not any(self._images_here(ceremony_state)):
            return
        signed, mark = (
            self._wait_for_signatures(ceremony_state, keys),
            {_SIGNATURES: ceremony_state.request.digest},
        )
        with self._writing:
            for image, repository in self._images_here(ceremony_state):
                bundle = signed[image.uri].bundle.encode()
                push_attachment(repository, image.digest, BUNDLE, bundle, annotations=_CONTENT | mark)
                for signature in signed[image.uri].signatures:
                    annotations = mark | {_SIGNATURE: signature.signature}
                    add_signature(
                        repository, signature.digest, _SIMPLE, signature.payload.encode(), annotations
                    )

    def _wait_for_signatures(
        self, ceremony_state: CeremonyState, keys: Sequence[Key]
    ) -> dict[str, _SignedImage]:
        """A key at hand signs within moments.  What a dropped key signed may still lie there."""
        end = time.monotonic() + (
            0 if ceremony_state.request.digest in self._awaited else MAX_SIGNATURE_WAIT_SECONDS
        )
        self._awaited.add(ceremony_state.request.digest)
        while True:
            data = dict(self._host.published(ceremony_state.request.digest).beside).get(_SIGNED_IMAGES)
            signed = (
                [*map(_SignedImage.read, FieldReader(json.loads(data)).objects("images"))] if data else []
            )
            if signed and any(map(signed[0].signatures[0].is_by, keys)):
                self._awaited.discard(ceremony_state.request.digest)
                return {image.uri: image for image in signed}
            if time.monotonic() >= end:
                reason = "the release key has not signed it yet"
                raise UserFacingError("image.unsigned", reason, "Once it has, its signatures are attached.")
            time.sleep(0.1)

    def _withdraw(self, outlet: str, ceremony_state: CeremonyState) -> None:
        """A registry that deletes nothing, or is away, must not keep anything else from being withdrawn."""
        mark, failures = {outlet: ceremony_state.request.digest}, []
        with self._writing:
            for image, repository in self._images_here(ceremony_state):
                steps = [
                    partial(remove_signatures, repository, digest_text(subject)) for subject in image.subjects
                ]
                steps += [
                    partial(remove_attachments, repository, image.digest, each)
                    for each in (BUNDLE, BUNDLE_TYPE)
                ]
                for step in steps:
                    try:
                        step(mark)
                    except UserFacingError as failure:
                        failures.append(failure)
        if failures:
            raise failures[0]


def _release_keys(state: LogState, ceremony_state: CeremonyState) -> list[Key]:
    return [key.key for key in state.policy.release_keys if ceremony_state.request.product in key.products]
