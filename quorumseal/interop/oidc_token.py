# SPDX-License-Identifier: Apache-2.0
"""Verifies the OpenID Connect (OIDC) token with which a CI job requests a release.

The coordinator and every approver's agent run these checks. The token's claims must name the repository,
workflow, and tag that the policy allows. The token's audience (``aud``) claim must name the organization
and a hash of the request, so a stolen token can be used neither for other files nor in another organization
that trusts the same workflow.

PyJWT verifies the signature. This module checks the claims itself, because a token must have been valid when
the request was logged, which can be days before an approver sees it.
"""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Final, cast

from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
from jwt import InvalidSignatureError, PyJWK, PyJWS, PyJWTError
from jwt.algorithms import RSAAlgorithm
from jwt.utils import base64url_decode

from quorumseal.errors import FormatError, UserFacingError, quoted
from quorumseal.frozen import Frozen, field
from quorumseal.kernel.documents import Subject
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue, canonical_json, read_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.statements.ci_providers import PROVIDERS
from quorumseal.statements.policy_settings import PolicySettings, TrustedCiJob
from quorumseal.system.http_client import HttpRequestError, fetch

MAX_CLOCK_SKEW: Final = timedelta(minutes=2)
MAX_KEYS_BYTES: Final = 256 << 10
MAX_FETCH_SECONDS: Final = 10.0
_MAX_CLAIM_CHARS: Final = 300
_TOKEN: Final = re.compile(rb"([\w-]{1,2000})\.([\w-]{1,12000})\.([\w-]{342,683})")
"""Limits the size of a token's three parts. The signature must come from a key of 2,048 to 4,096 bits."""
_JWS: Final = PyJWS(options={"verify_signature": True, "enforce_minimum_key_length": True})
type IssuerKeys = Mapping[str, RSAPublicKey]
"""An issuer's public keys, indexed by key ID (``kid``)."""


class JobRequestParams(Frozen):
    """The parts of a release request that a CI job chooses. The coordinator fills in the rest."""

    organization: str
    product: str
    version: str
    artifacts: tuple[Subject, ...]
    evidence: Mapping[str, str] = field(default_factory=dict)
    """The content digest of each evidence file by file name, excluding the token itself."""
    ticket: str | None = None

    @property
    def audience(self) -> str:
        """The ``aud`` claim that the token must have. This hash binds the token to these parameters."""
        artifacts: JsonValue = {subject.name: subject.to_json() for subject in self.artifacts}
        data: JsonValue = [self.product, self.version, artifacts, dict(self.evidence), self.ticket or ""]
        return f"quorumseal:{self.organization}:{digest_of(canonical_json(data))}"


class VerifiedTagPush(Frozen):
    """The result of verifying a token: the person who triggered the job, the Git commit, and the audience."""

    person: str
    commit: str
    audience: str


def find_job(settings: PolicySettings, product: str) -> TrustedCiJob:
    """Return the CI job that the policy trusts to request a product.

    An error is raised if the policy trusts no CI job for the product.
    """
    if (job := settings.job_of(product)) is None:
        raise _error("product", f"The policy does not allow any job to request {product}")
    return job


def check_token(
    token: bytes, keys: IssuerKeys, settings: PolicySettings, params: JobRequestParams, *, at: datetime
) -> VerifiedTagPush:
    """Verify a token, and check that it was issued for exactly this request.

    Args:
        token: The job's JSON Web Token.
        keys: The public keys of the issuer that the policy settings name for the product.
        settings: The policy settings, which list the trusted jobs and the CI accounts of the signers.
        params: The request parameters that the token's audience must match.
        at: The time when the request is or was logged.

    Raises:
        UserFacingError: With the code ``job.token``, if any check fails.
    """
    push = open_token(token, keys, settings, params.organization, params.product, params.version, at=at)
    if push.audience != params.audience:
        raise _error("aud", "The token was issued for other files or evidence, or for another ticket")
    return push


def open_token(
    token: bytes,
    keys: IssuerKeys,
    settings: PolicySettings,
    organization: str,
    product: str,
    version: str,
    *,
    at: datetime,
) -> VerifiedTagPush:
    """Verify a token as ``check_token`` does, except for the hash in its audience.

    The coordinator calls this function first, so that it never parses an unauthenticated caller's request.
    """
    job = find_job(settings, product)
    names = PROVIDERS[job.provider].token
    tag = settings.tag_of(product, version)
    ref = f"refs/tags/{tag}"
    host, _, path = job.repository.partition("/")
    workflow_ref = names.workflow_value.format(host=host, path=path, workflow=job.workflow, ref=ref)
    expected_claims = (
        ("iss", job.issuer, "is from a different issuer than the one in the policy"),
        (names.repository, job.repository_id, "is from a different repository than the one in the policy"),
        (names.event, "push", "is from a job that was not triggered by a push"),
        (names.ref, ref, f"is not for the tag {tag}"),
        (names.workflow, workflow_ref, f"is from a workflow other than {job.workflow}"),
    )

    try:
        claims = _open_claims(token, keys)
        for name, value, problem in expected_claims:
            if name not in claims:
                raise _error(name, f"The token has no {name} claim")
            if claims.value(name) != value:
                raise _error(name, f"The token {problem}")
        _check_validity_period(claims, at)
        account_id = claims.text(names.account)
        commit = claims.text("sha")
        audience = claims.text("aud")
    except FormatError, PyJWTError, ValueError:
        raise _error("form", f"This is not a valid job token from {job.host}") from None

    if not audience.startswith(f"quorumseal:{organization}:"):
        raise _error("organization", f"The token was not issued for the organization {organization}")
    if not re.fullmatch(r"[0-9]{1,20} [0-9a-f]{40,64}", f"{account_id} {commit}"):
        raise _error("form", "The token has an invalid account ID or commit hash")

    for account in settings.accounts or ():
        if account.host == job.host and account.number == account_id:
            return VerifiedTagPush(person=account.name, commit=commit, audience=audience)
    reason = f"The token is for account {account_id} at {job.host}, which is not listed in the policy"
    raise _error("account", reason)


def describe_refused_claims(token: str, cause: str) -> tuple[str, ...]:
    """Return sentences that show a job the claims of its own token for which the coordinator refused it.

    The coordinator chooses ``cause``, and a job's output can be public. Only claims that the policy restricts
    are therefore shown, and never others, such as an email address.
    """
    try:
        claims = FieldReader(read_json(base64url_decode(token.split(".")[1])))
    except FormatError, IndexError, ValueError:
        return ()

    refused = set[str]()
    for provider in PROVIDERS.values():
        names = provider.token
        if cause in ("iss", names.repository, names.event, names.ref, names.workflow):
            refused.add(cause)
        elif cause == "account" and names.account in claims:
            refused.add(names.account)
    return tuple(_describe_claim(claims, name) for name in sorted(refused))


def _describe_claim(claims: FieldReader, name: str) -> str:
    if name not in claims:
        return f"This job's token has no {name} claim. The CI server may be too old, or of another provider."

    value = quoted(str(claims.value(name)), limit=_MAX_CLAIM_CHARS)
    return f"In this job's token, {name} is {value}."


def _check_validity_period(claims: FieldReader, at: datetime) -> None:
    issued_at = claims.integer("iat")
    not_before = claims.integer("nbf") if "nbf" in claims else 0
    start = max(issued_at, not_before)

    skew = MAX_CLOCK_SKEW.total_seconds()
    if not start - skew <= at.timestamp() < claims.integer("exp") + skew:
        raise _error("exp", "The token was not valid at the time of the request", "Run the job again.")


def fetch_keys(issuer: str) -> IssuerKeys:
    """Download an issuer's RSA public keys using OpenID Connect discovery.

    The issuer's URL must come from the policy, and every request stays on that server. Neither a token nor
    the coordinator can therefore substitute an attacker's keys.

    Raises:
        UserFacingError: With the code ``job.issuer``, if the keys cannot be downloaded or parsed.
    """

    def fetch_json(address: str) -> FieldReader:
        data = fetch(address, max_bytes=MAX_KEYS_BYTES, seconds=MAX_FETCH_SECONDS, same_origin=issuer)
        return FieldReader(read_json(data))

    try:
        configuration = fetch_json(f"{issuer}/.well-known/openid-configuration")
        keys = fetch_json(configuration.text("jwks_uri")).objects("keys")
        return {key.text("kid"): _read_key(key) for key in keys if key.text("kty") == "RSA"}
    except (HttpRequestError, FormatError, PyJWTError, ValueError) as error:
        cause = error if isinstance(error, HttpRequestError) else "the response is not a list of keys"
        reason = f"The keys of {issuer} cannot be fetched: {cause}"
        raise UserFacingError("job.issuer", reason, "Try again when the issuer is reachable.") from None


def _read_key(key: FieldReader) -> RSAPublicKey:
    """Parse a JSON Web Key. PyJWT sees only the public fields, so the result is always a public key."""
    return cast(RSAPublicKey, RSAAlgorithm.from_jwk({name: key.text(name) for name in ("kty", "e", "n")}))


def _open_claims(token: bytes, keys: IssuerKeys) -> FieldReader:
    """Verify a token's signature, and only then parse its claims.

    The algorithm is fixed to prevent algorithm confusion, and the ``jwk`` and ``jku`` headers are ignored,
    so a token can only select one of the issuer's keys. The header and the claims go through our strict JSON
    parser, because PyJWT accepts duplicate keys.
    """
    parts = _TOKEN.fullmatch(token)
    if not parts:
        raise FormatError("expected three parts")

    header = FieldReader(read_json(base64url_decode(parts[1])))
    header.require_constant("alg", "RS256")
    if "crit" in header:
        raise FormatError("the crit header is not supported")

    key = keys.get(header.text("kid"))
    if key is None:
        reason = "The issuer does not list, or no longer lists, the token's key"
        raise _error("kid", reason, "Run the job again.")

    try:
        payload = _JWS.decode(token, PyJWK(RSAAlgorithm.to_jwk(key, as_dict=True)), algorithms=["RS256"])
    except InvalidSignatureError:
        raise _error("signature", "The issuer did not sign the token") from None
    return FieldReader(read_json(payload))


def _error(
    cause: str, reason: str, next_step: str = 'To see what the policy allows, run "quorumseal policy show".'
) -> Exception:
    """Return a ``job.token`` error. If the coordinator raises it, the job receives only the ``cause``."""
    return UserFacingError("job.token", reason, next_step, facts={"cause": cause})
