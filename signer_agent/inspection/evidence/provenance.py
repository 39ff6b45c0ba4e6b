# SPDX-License-Identifier: Apache-2.0
"""Verifies build provenance from GitHub and npm offline, to establish an artifact's source repository.

Verifying provenance detects an artifact that was not built from the expected source, such as on a laptop, in
a fork, or for a pull request. The ``sigstore`` library verifies the certificate, the signature, and the
transparency log entry against the keys that it ships with. The repository, ref, and commit are taken from the
certificate and not from the statement, because the certificate authority writes those values into the
certificate and the build cannot choose them. The ``sigstore`` library is an optional dependency, and is
imported when the first attestation is verified.

Verified provenance must cover every artifact of a release. Provenance is the only kind of evidence that can
produce a verified finding.
"""

import json
import time
from collections.abc import Collection, Mapping, Sequence
from functools import cache
from importlib.resources import as_file, files
from typing import TYPE_CHECKING, Final

from quorumseal.errors import quoted
from quorumseal.frozen import Frozen
from quorumseal.record.finding_types import Finding, critical, unchecked, warning
from quorumseal.record.severity import Severity
from quorumseal.statements.ci_providers import PROVIDERS
from quorumseal.statements.sbom_files import HOW_TO_EXEMPT, is_sbom
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.inspection.evidence.attestations import list_attestations, read_statement
from signer_agent.inspection.evidence.checks import Artifacts
from signer_agent.inspection.evidence.json_reader import JsonNode, UnreadableEvidenceError, read_documents
from signer_agent.inspection.evidence.report_model import EvidenceKind
from signer_agent.inspection.inspector_runner import InspectionInput, JobSource

if TYPE_CHECKING:
    from sigstore.models import Bundle
    from sigstore.verify import Verifier

MAX_PROVENANCE_BYTES: Final = 1 << 20
"""A typical attestation is about 12 kB."""
_MAX_ATTESTATIONS: Final = 30
"""The limit for one file, matching the default of ``gh attestation download``.

Each attestation takes 30 ms to verify.
"""
ISSUERS: Final = {
    "github.com": PROVIDERS["github"].issuer_at("github.com"),
    "gitlab.com": PROVIDERS["gitlab"].issuer_at("gitlab.com"),
}
"""For each CI provider, the OIDC issuer that tells the certificate authority which repository is building."""
_KEYS: Final = "_store/https%3A%2F%2Ftuf-repo-cdn.sigstore.dev/trusted_root.json"
_EXTENSION: Final = "1.3.6.1.4.1.57264.1."
"""The OID prefix of the certificate extensions that describe a build (see docs/oid-info.md in Fulcio)."""
_MAX_REASON_CHARS: Final = 120
_ANY_TAG: Final = "refs/tags/*"
"""The default if the policy names no ref. Branches are excluded because any member can push a branch."""
_PULL_REQUEST_TRIGGERS: Final = ("pull_request", "merge_request", "external_pull_request")
_PULL_REQUEST_REFS: Final = ("refs/pull/", "refs/merge-requests/")
_RUNNER = "11"
_REPOSITORY = "12"
_COMMIT = "13"
_REF = "14"
_WORKFLOW = "18"
_TRIGGER = "20"


class ProvenanceError(Exception):
    """The provenance does not prove that the release was built from the expected source."""


class UnverifiableError(ProvenanceError):
    """The provenance could not be checked on this computer, so it is neither confirmed nor refuted."""


class VerifiedProvenance(Frozen):
    """A verified description of the build of an artifact. Only ``verify_provenance`` creates instances."""

    about: frozenset[str]
    """The artifact digests that this build produced, limited to those that the caller asked about."""
    repository: str
    """The repository with its host, such as ``github.com/acme/widget``."""
    ref: str
    """The Git ref that was built, such as ``refs/tags/v1.2.0``."""
    commit: str
    builder: str
    """The kind of CI runner, such as ``github-hosted`` or ``self-hosted``."""

    @property
    def text(self) -> str:
        """A one-line description of the artifact's origin."""
        place = ", on a self-hosted runner" if self.builder == "self-hosted" else ""
        return f"built from {self.repository} at {_describe_ref(self.ref)} ({self.commit[:8]}){place}"


def verify_provenance(data: bytes, digests: Collection[str], source: str) -> tuple[VerifiedProvenance, ...]:
    """Verify the attestations in a file, and return the builds that produced any of the given artifacts.

    Args:
        data: The contents of the evidence file.
        digests: The artifacts' digests, as ``sha256:…`` or ``sha512:…``.
        source: The repository that the policy names, optionally followed by ``@`` and the allowed refs.

    Raises:
        ProvenanceError: No attestation proves such a build. The error is an ``UnverifiableError`` if none of
            the attestations could be checked.
    """
    builds = list[VerifiedProvenance]()
    errors = list[ProvenanceError]()
    for attestation in _read_attestations(data):
        try:
            builds.append(_verify_build(attestation, frozenset(digests), source))
        except ProvenanceError as error:
            errors.append(error)

    if builds:
        return tuple(builds)
    if not errors:
        raise _unreadable("the file contains no attestations")

    # An attestation that was refuted matters more than one that could not be checked.
    errors.sort(key=lambda error: isinstance(error, UnverifiableError))
    raise errors[0]


def select_builds(
    builds: Sequence[VerifiedProvenance], tag: str, job: JobSource | None = None
) -> tuple[VerifiedProvenance, ...]:
    """Return the builds that match the version's tag and, if a CI job made the request, the job's commit.

    The tag check prevents a rollback attack: an old, vulnerable artifact still has valid provenance, and
    could otherwise be released as a new version. A build from a branch has no version to check.

    Raises:
        ProvenanceError: No build matches.
    """
    ref = f"refs/tags/{tag}"
    candidates = [build for build in builds if build.ref == ref or not build.ref.startswith("refs/tags/")]
    if not candidates:
        raise ProvenanceError(
            f"built from {_describe_ref(builds[0].ref)}, but this version's tag is {shell_quote(tag)}"
        )
    if job is None:
        return tuple(candidates)

    origin = job.repository.lower(), job.commit
    from_job = [build for build in candidates if (build.repository.lower(), build.commit) == origin]
    if not from_job:
        raise ProvenanceError(
            f"built from {shell_quote(candidates[0].repository)} at {candidates[0].commit[:12]}, "
            f"but the job's token names {shell_quote(job.repository)} at {job.commit[:12]}"
        )
    return tuple(from_job)


def _describe_ref(ref: str) -> str:
    """Describe a Git ref as a tag or a branch, because a branch can be named like a release tag."""
    for beginning, kind in (("refs/tags/", "tag"), ("refs/heads/", "branch")):
        if ref.startswith(beginning):
            return f"{kind} {ref.removeprefix(beginning)}"
    return ref or "an unnamed version"


def _unreadable(reason: str) -> UnverifiableError:
    return UnverifiableError(f"cannot verify the provenance: {reason}")


def _read_attestations(data: bytes) -> list[JsonNode]:
    if len(data) > MAX_PROVENANCE_BYTES:
        raise _unreadable(f"the file is larger than {MAX_PROVENANCE_BYTES} bytes")

    attestations = list[JsonNode]()
    try:
        for document in read_documents(data):
            attestations += list_attestations(JsonNode(document))
    except UnreadableEvidenceError as reason:
        raise _unreadable(str(reason)) from None

    if len(attestations) > _MAX_ATTESTATIONS:
        raise _unreadable(f"the file contains more than {_MAX_ATTESTATIONS} attestations")
    return attestations


def _verify_build(attestation: JsonNode, digests: frozenset[str], source: str) -> VerifiedProvenance:
    # 1. A build at the source's CI provider must have signed for files of this release.
    issuer = ISSUERS.get(source.partition("/")[0])
    if issuer is None:
        raise _unreadable(f"the CI provider of {shell_quote(source)} is not supported")
    bundle, about = _verify_signature(attestation, digests, issuer)
    if not about:
        raise ProvenanceError("the provenance is for files that are not in this release")

    # 2. The build must have run in the repository that the policy names.
    build = _read_certificate(bundle)
    wanted, _, allowed_refs = source.partition("@")
    repository = build[_REPOSITORY].removeprefix("https://")
    if repository.lower() != wanted.lower():  # GitHub and GitLab ignore case in repository names.
        raise ProvenanceError(
            f"built from {shell_quote(repository)}, but the policy requires {shell_quote(wanted)}"
        )

    # 3. It must have built a ref that the policy allows.
    ref = build[_REF]
    if build[_TRIGGER].startswith(_PULL_REQUEST_TRIGGERS) or ref.startswith(_PULL_REQUEST_REFS):
        raise ProvenanceError("built for a pull request or a merge request, which anyone can open")
    if not _is_ref_named(ref, allowed_refs or _ANY_TAG):
        allowed = _describe_ref(allowed_refs) if allowed_refs else "tags"
        raise ProvenanceError(
            f"built from {_describe_ref(ref)}, but the policy only allows releases from {allowed}"
        )

    return VerifiedProvenance(
        about=about, repository=repository, ref=ref, commit=build[_COMMIT], builder=build[_RUNNER]
    )


def _is_ref_named(ref: str, named: str) -> bool:
    if named.endswith("*"):
        return ref.startswith(named.removesuffix("*"))
    return ref == named


def _verify_signature(
    attestation: JsonNode, digests: frozenset[str], issuer: str
) -> tuple[Bundle, frozenset[str]]:
    """Verify that a build at ``issuer`` signed the attestation. Return the bundle and the digests covered."""
    try:
        from sigstore.errors import VerificationError as UnverifiedError
        from sigstore.models import Bundle
        from sigstore.verify.policy import OIDCIssuerV2
    except ImportError:
        raise _unreadable("run scripts/install in your clone, and add the list provenance") from None

    try:
        entries = list(attestation.part("verificationMaterial").parts("tlogEntries"))
        if not entries:
            raise _unreadable("it is not in a public transparency log, as with private GitHub repositories")
        if any(entry.part("kindVersion").text("kind") == "intoto" for entry in entries):
            raise _unreadable("it is in npm's older format, which can be verified with cosign")
        if "messageSignature" in attestation:
            raise _unreadable("it is a plain file signature, which does not describe a build")

        bundle = Bundle.from_json(json.dumps(attestation.fields))
        _, payload = _load_verifier().verify_dsse(bundle, OIDCIssuerV2(issuer))

        (statement,) = read_documents(payload)
        report = read_statement(JsonNode(statement), is_signed=True)
        if report.topic is not EvidenceKind.PROVENANCE:
            raise _unreadable("the attestation does not describe a build")
        return bundle, digests & report.about
    except UnverifiableError:
        raise
    except UnverifiedError as reason:
        raise ProvenanceError(
            f"the provenance has no valid signature from a build at {issuer}: {_shorten(reason)}"
        ) from None
    except Exception as reason:  # Sigstore and its dependencies raise many types of exceptions.
        raise _unreadable(_shorten(reason)) from None


def _shorten(reason: Exception) -> str:
    first_line = str(reason).partition("\n")[0]
    return quoted(first_line or type(reason).__name__, limit=_MAX_REASON_CHARS)


@cache
def _load_verifier() -> Verifier:
    """Return a verifier that uses the library's bundled keys. Keys in a user's cache could be outdated."""
    from sigstore.models import TrustedRoot
    from sigstore.verify import Verifier

    with as_file(files("sigstore") / _KEYS) as path:
        return Verifier(trusted_root=TrustedRoot.from_file(str(path)))


def _read_certificate(bundle: Bundle) -> Mapping[str, str]:
    """Return the certificate's extensions that describe the build, keyed by the last number of their OID."""
    build = {
        extension.oid.dotted_string.removeprefix(_EXTENSION): extension.value.public_bytes()
        for extension in bundle.signing_certificate.extensions
        if extension.oid.dotted_string.startswith(_EXTENSION)
    }

    wanted = (_RUNNER, _REPOSITORY, _COMMIT, _REF, _WORKFLOW, _TRIGGER)
    try:
        return {name: _read_der_text(build[name]) for name in wanted}
    except KeyError, ValueError, IndexError:
        raise _unreadable("the signing certificate does not identify the build") from None


def _read_der_text(der: bytes) -> str:
    """Decode a DER string by skipping its tag and length, which the certificate authority wrote.

    A length of 128 or more takes additional bytes.
    """
    header_bytes = 2
    if der[1] > 0x80:
        header_bytes += der[1] - 0x80
    return der[header_bytes:].decode()


def evaluate_provenance(
    inputs: InspectionInput, signed: Sequence[bytes], artifacts: Artifacts, *, until: float
) -> Finding:
    """Verify the signed provenance files, and summarize the result in one finding.

    If every artifact is covered, the finding is marked as verified and quotes the commits that were built. If
    an artifact is not covered, the finding is a warning, or is critical if any provenance is invalid or
    contradicts the request. Nothing is verified if the policy names no source repository.
    """
    if inputs.source is None:
        message = "Build provenance was not verified because the policy names no source for this product"
        return unchecked("provenance-unverified", message)

    digests = frozenset[str]().union(*artifacts.values())
    builds = list[VerifiedProvenance]()
    errors = list[ProvenanceError]()
    for data in signed:
        if time.monotonic() > until:
            errors.append(UnverifiableError("verifying all the provenance files took too long"))
            break
        try:
            verified = verify_provenance(data, digests, inputs.source)
            builds += select_builds(verified, inputs.tag, inputs.job)
        except ProvenanceError as error:
            errors.append(error)

    proved = frozenset[str]().union(*(build.about for build in builds))
    uncovered = [name for name, known in artifacts.items() if not known & proved]
    if builds and not uncovered:
        text = "; ".join(dict.fromkeys(build.text for build in builds))  # There can be several commits.
        commits = tuple(dict.fromkeys(build.commit for build in builds))
        return Finding(
            code="provenance", severity=Severity.PROVED, message=f"The release was {text}", details=commits
        )

    failed = [str(error) for error in errors if not isinstance(error, UnverifiableError)]
    if failed:
        return critical("provenance-failed", "The build provenance is invalid for this release", failed)

    message = "No verified provenance shows where the release files were built"
    if any(map(is_sbom, uncovered)):
        message += f". {HOW_TO_EXEMPT}"
    return warning("provenance-unverified", message, [*map(str, errors), *uncovered])
