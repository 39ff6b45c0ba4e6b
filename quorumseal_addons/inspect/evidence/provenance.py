# SPDX-License-Identifier: Apache-2.0
"""Who built an artifact, and from what: the attestations of GitHub and npm, verified offline.

``sigstore`` checks certificate, signature and log entry with the keys that it brings along.  All that this
module returns stands in the certificate, written by its authority: a build cannot choose it.  The library is
optional, and loaded at the first attestation.
"""

import json
import re
from collections.abc import Collection, Mapping, Sequence
from functools import cache
from importlib.resources import as_file, files
from typing import TYPE_CHECKING, Final

from quorumseal.addon_api.inspectors import JobSource
from quorumseal.errors import quoted
from quorumseal.frozen import Frozen
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.inspect.evidence.attestations import describe_ref, list_attestations, read_attestation
from quorumseal_addons.inspect.evidence.json_reader import JsonNode, UnreadableEvidenceError, read_documents
from quorumseal_addons.inspect.evidence.report import EvidenceKind

if TYPE_CHECKING:
    from sigstore.models import Bundle
    from sigstore.verify import Verifier

MAX_PROVENANCE_BYTES: Final = 1 << 20
"""An attestation has about 12 kB."""
_MAX_ATTESTATIONS: Final = 30
"""In one file, as many as `gh attestation download` writes.  To verify each takes about 30 ms."""
ISSUERS: Final = {
    "github.com": "https://token.actions.githubusercontent.com",
    "gitlab.com": "https://gitlab.com",
}
"""Who tells the certificate's authority which repository a build belongs to, by forge."""
_KEYS: Final = "_store/https%3A%2F%2Ftuf-repo-cdn.sigstore.dev/trusted_root.json"
_EXTENSION: Final = "1.3.6.1.4.1.57264.1."
"""Begins the names of the certificate's fields about a build (Fulcio, docs/oid-info.md)."""
_MAX_REASON_CHARS: Final = 120
_ANY_TAG: Final = "refs/tags/*"
"""What passes if the policy names no ref: each member can push a branch, and it looks like any other."""
_RUNNER, _REPOSITORY, _COMMIT, _REF, _WORKFLOW, _TRIGGER = "11", "12", "13", "14", "18", "20"


class ProvenanceError(Exception):
    """Why a file proves nothing about the release."""


class UnverifiableError(ProvenanceError):
    """This machine cannot tell what it proves."""


class VerifiedProvenance(Frozen):
    """The build that made an artifact; only ``verify_provenance`` makes one."""

    about: frozenset[str]
    """The digests that it proves something about, of those that were asked for."""
    repository: str
    """For instance ``github.com/acme/widget``."""
    ref: str
    """For instance ``refs/tags/v1.2.0``."""
    commit: str
    builder: str
    """Whose machine built it: ``github-hosted``, ``self-hosted`` …"""

    @property
    def text(self) -> str:
        """Where the artifact comes from, in one line."""
        place = ", on a machine of their own" if self.builder == "self-hosted" else ""
        return f"built from {self.repository} at {describe_ref(self.ref)} ({self.commit[:8]}){place}"


def verify_provenance(data: bytes, digests: Collection[str], source: str) -> tuple[VerifiedProvenance, ...]:
    """Return the builds that made artifacts of these digests (``sha256:…`` or ``sha512:…``): at least one.

    ``source`` is what the policy names: a repository, and perhaps a branch or tags in it.  Raise a
    ``ProvenanceError`` if the file proves something else, or if this machine cannot tell.
    """
    builds, errors = list[VerifiedProvenance](), list[ProvenanceError]()
    for attestation in _read_attestations(data):
        try:
            builds.append(_verify_build(attestation, frozenset(digests), source))
        except ProvenanceError as error:
            errors.append(error)
    if not builds:
        errors.sort(key=lambda error: isinstance(error, UnverifiableError))
        raise next(iter(errors), _unreadable("it has no provenance"))
    return tuple(builds)


def select_builds(
    builds: Sequence[VerifiedProvenance], version: str, job: JobSource | None = None
) -> tuple[VerifiedProvenance, ...]:
    """Return the builds of this version that agree with the token of the requesting ``job``: at least one.

    An old release keeps its true provenance, with every hole found since.  A branch names no version.
    """
    tag = re.compile(rf"refs/tags/(?:.*[-_/@])?v?{re.escape(version.removeprefix('v'))}")
    named = [
        provenance
        for provenance in builds
        if tag.fullmatch(provenance.ref) or not provenance.ref.startswith("refs/tags/")
    ]
    if not named:
        raise ProvenanceError(
            f"it was built from {describe_ref(builds[0].ref)}, and this is version {shell_quote(version)}"
        )
    if job is None:
        return tuple(named)
    origin = job.repository.lower(), job.commit
    if same := tuple(build for build in named if (build.repository.lower(), build.commit) == origin):
        return same
    raise ProvenanceError(
        f"it was built from {shell_quote(named[0].repository)} at {named[0].commit[:12]}, "
        f"but the job's token names {shell_quote(job.repository)} at {job.commit[:12]}"
    )


def _unreadable(why: str) -> UnverifiableError:
    return UnverifiableError(f"this provenance cannot be verified here: {why}")


def _read_attestations(data: bytes) -> list[JsonNode]:
    if len(data) > MAX_PROVENANCE_BYTES:
        raise _unreadable(f"it has more than {MAX_PROVENANCE_BYTES} bytes")
    try:
        found = [node for document in read_documents(data) for node in list_attestations(JsonNode(document))]
    except UnreadableEvidenceError as reason:
        raise _unreadable(str(reason)) from None
    if len(found) > _MAX_ATTESTATIONS:
        raise _unreadable(f"it has more than {_MAX_ATTESTATIONS} attestations")
    return found


def _verify_build(attestation: JsonNode, digests: frozenset[str], source: str) -> VerifiedProvenance:
    issuer = ISSUERS.get(source.partition("/")[0])
    if issuer is None:
        raise _unreadable(f"the builds of {shell_quote(source)} have no issuer that this program knows")
    bundle, about = _verify_signature(attestation, digests, issuer)
    if not about:
        raise ProvenanceError("it is about other bytes than those of this release")
    build = _read_certificate(bundle)
    wanted, _, ref = source.partition("@")
    repository = build[_REPOSITORY].removeprefix("https://")
    if repository.lower() != wanted.lower():  # to forges, both are one name
        raise ProvenanceError(
            f"it was built from {shell_quote(repository)}, and the policy names {shell_quote(wanted)}"
        )
    if build[_TRIGGER].startswith("pull_request") or build[_REF].startswith("refs/pull/"):
        raise ProvenanceError("it was built for a pull request, which anybody can open")
    if not _is_ref_named(build[_REF], ref or _ANY_TAG):
        raise ProvenanceError(
            f"it was built from {describe_ref(build[_REF])}, and the policy takes releases from "
            f"{describe_ref(ref) if ref else 'tags'}"
        )
    return VerifiedProvenance(
        about=about,
        repository=repository,
        ref=build[_REF],
        commit=build[_COMMIT],
        builder=build[_RUNNER],
    )


def _is_ref_named(ref: str, named: str) -> bool:
    return ref.startswith(named[:-1]) if named.endswith("*") else ref == named


def _verify_signature(
    attestation: JsonNode, digests: frozenset[str], issuer: str
) -> tuple["Bundle", frozenset[str]]:
    """Return the attestation, and which of the digests a build of this issuer signed in it."""
    try:
        from sigstore.errors import VerificationError as UnverifiedError
        from sigstore.models import Bundle
        from sigstore.verify.policy import OIDCIssuerV2
    except ImportError:
        raise _unreadable("install quorumseal[agent,provenance]") from None
    try:
        entries = [*attestation.part("verificationMaterial").parts("tlogEntries")]
        if not entries:
            raise _unreadable("it is in no public log, like those of GitHub's private repositories")
        if any(entry.part("kindVersion").text("kind") == "intoto" for entry in entries):
            raise _unreadable("npm wrote it in its older form, which `cosign` can verify")
        if "messageSignature" in attestation:
            raise _unreadable("it signs a file, and does not say how it was built")
        bundle = Bundle.from_json(json.dumps(attestation.fields))
        _, payload = _load_verifier().verify_dsse(bundle, OIDCIssuerV2(issuer))
        (statement,) = read_documents(payload)
        report = read_attestation(JsonNode(statement))
        if report.topic is not EvidenceKind.PROVENANCE:
            raise _unreadable("it does not say where the artifact comes from")
        return bundle, digests & report.about
    except UnverifiableError:
        raise
    except UnverifiedError as reason:
        raise ProvenanceError(
            f"no build at {issuer} signed this provenance as it is: {_shorten(reason)}"
        ) from None
    except Exception as reason:  # the libraries raise errors of many types
        raise _unreadable(_shorten(reason)) from None


def _shorten(reason: Exception) -> str:
    return quoted(str(reason).partition("\n")[0] or type(reason).__name__, limit=_MAX_REASON_CHARS)


@cache
def _load_verifier() -> "Verifier":
    """Return a verifier with the keys inside the library: a cache of the user's would outlive its updates."""
    from sigstore.models import TrustedRoot
    from sigstore.verify import Verifier

    with as_file(files("sigstore") / _KEYS) as path:
        return Verifier(trusted_root=TrustedRoot.from_file(str(path)))


def _read_certificate(bundle: "Bundle") -> Mapping[str, str]:
    """Return what the certificate says about the build, by the last number of each field's name."""
    build = {
        extension.oid.dotted_string.removeprefix(_EXTENSION): extension.value.public_bytes()
        for extension in bundle.signing_certificate.extensions
        if extension.oid.dotted_string.startswith(_EXTENSION)
    }
    wanted = (_RUNNER, _REPOSITORY, _COMMIT, _REF, _WORKFLOW, _TRIGGER)
    try:
        return {name: _read_der_text(build[name]) for name in wanted}
    except (KeyError, ValueError, IndexError):
        raise _unreadable("its certificate does not name the build") from None


def _read_der_text(der: bytes) -> str:
    """Skip its tag and its length, which takes more bytes from 128 on.  The authority wrote both."""
    return der[2 + (der[1] - 0x80 if der[1] > 0x80 else 0) :].decode()
