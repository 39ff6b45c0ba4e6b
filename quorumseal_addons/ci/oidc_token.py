# SPDX-License-Identifier: Apache-2.0
"""A forge's token says which job asked for exactly this release.  The coordinator and each agent check it."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Final, TypeAlias, cast

from cryptography.hazmat.primitives.asymmetric.rsa import RSAPublicKey
from jwt import InvalidSignatureError, PyJWS, PyJWTError
from jwt.algorithms import RSAAlgorithm
from jwt.utils import base64url_decode

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.frozen import Frozen, field
from quorumseal.kernel.documents import Subject
from quorumseal.proofs.strict_json.document import JsonValue, canonical_json, read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.policy_settings import PolicySettings, TrustedCiJob
from quorumseal.system.http_client import FetchLimits, HttpRequestError, fetch_pieces

MAX_CLOCK_SKEW: Final = timedelta(minutes=2)
MAX_KEYS_BYTES: Final = 256 << 10
MAX_FETCH_SECONDS: Final = 10.0
_TOKEN: Final = re.compile(rb"([\w-]{1,2000})\.([\w-]{1,12000})\.([\w-]{342,683})")
"""The signature is that of a key with 2,048 to 4,096 bits."""
_CLAIMS: Final = {
    "github": ("repository_id", "event_name", "ref", "workflow_ref", "actor_id"),
    "gitlab": ("project_id", "pipeline_source", "ref_path", "ci_config_ref_uri", "user_id"),
}
IssuerKeys: TypeAlias = Mapping[str, RSAPublicKey]
"""By the names that tokens give them."""


class JobRequestParams(Frozen):
    """All that a job chooses of a request."""

    product: str
    version: str
    artifacts: tuple[Subject, ...]
    evidence: Mapping[str, str] = field(default_factory=dict)
    """The digest of each file's content, by its name; without the token."""
    download: str | None = None

    @property
    def audience(self) -> str:
        """The forge signs this, and so the whole ask."""
        artifacts: JsonValue = {subject.name: subject.to_json() for subject in self.artifacts}
        said: JsonValue = [self.product, self.version, artifacts, dict(self.evidence), self.download or ""]
        return f"quorumseal:ask-1:{digest_of(canonical_json(said))}"


class VerifiedTagPush(Frozen):
    """What a token proves."""

    person: str
    commit: str
    audience: str


def find_job(settings: PolicySettings, product: str) -> TrustedCiJob:
    if (job := settings.job_of(product)) is None:
        raise _error("product", f"The policy lets no job ask for {product}")
    return job


def check_token(
    token: bytes, keys: IssuerKeys, settings: PolicySettings, ask: JobRequestParams, *, at: datetime
) -> VerifiedTagPush:
    """``keys`` are those of the issuer that the settings name, and ``at`` is when the request opens."""
    push = open_token(token, keys, settings, ask.product, ask.version, at=at)
    if push.audience != ask.audience:
        raise _error("aud", "The token was made for other files, evidence or addresses")
    return push


def open_token(
    token: bytes, keys: IssuerKeys, settings: PolicySettings, product: str, version: str, *, at: datetime
) -> VerifiedTagPush:
    """Check all but the audience: the coordinator reads no ask of a stranger."""
    job = find_job(settings, product)
    repository, event, ref, workflow, account = _CLAIMS[job.forge]
    tag = f"refs/tags/v{version}"
    directory = f"{job.repository}/" if job.forge == "gitlab" else job.repository.partition("/")[2]
    wanted = (
        ("iss", job.issuer, "is of another issuer than the policy names"),
        (repository, job.repository_id, "is of another repository than the policy names"),
        (event, "push", "is of a job that no push started"),
        (ref, tag, f"is not of the tag v{version}"),
        (workflow, f"{directory}/{job.workflow}@{tag}", f"is of another workflow than {job.workflow}"),
    )
    try:
        claims = _open_claims(token, keys)
        for name, value, otherwise in wanted:
            if claims.value(name) != value:
                raise _error(name, f"The token {otherwise}")
        start = max(claims.integer("iat"), claims.integer("nbf") if "nbf" in claims else 0)
        skew = MAX_CLOCK_SKEW.total_seconds()
        if not start - skew <= at.timestamp() < claims.integer("exp") + skew:
            raise _error("exp", "The token was not valid at the time of the request", "Run the job again.")
        number, commit, audience = claims.text(account), claims.text("sha"), claims.text("aud")
    except (FormatError, PyJWTError, ValueError):
        raise _error("form", f"This is no token of a job at {job.host}") from None
    if not re.fullmatch(r"[0-9]{1,20} [0-9a-f]{40,64}", f"{number} {commit}"):
        raise _error("form", "The token names no account, or no commit")
    for ci_account in settings.accounts or ():
        if (ci_account.host, ci_account.number) == (job.host, number):
            return VerifiedTagPush(person=ci_account.name, commit=commit, audience=audience)
    reason = f"The token is of the account {number} at {job.host}, which is nobody's in the policy"
    raise _error(account, reason)


def fetch_keys(issuer: str) -> IssuerKeys:
    """Ask the issuer that the policy names: neither a token nor the coordinator says where keys are."""

    def stay_at_issuer(address: str, _: str | None) -> None:
        if address.split("/")[:3] != issuer.split("/")[:3]:
            raise HttpRequestError("it points to another server")

    def fetch(address: str) -> FieldReader:
        limits = FetchLimits(max_bytes=MAX_KEYS_BYTES, seconds=MAX_FETCH_SECONDS, check=stay_at_issuer)
        return FieldReader(read_json(b"".join(chunk.data for chunk in fetch_pieces(address, limits))))

    try:
        listed = fetch(fetch(f"{issuer}/.well-known/openid-configuration").text("jwks_uri")).objects("keys")
        return {fields.text("kid"): _read_key(fields) for fields in listed if fields.text("kty") == "RSA"}
    except (HttpRequestError, FormatError, PyJWTError, ValueError) as error:
        why = error if isinstance(error, HttpRequestError) else "its answer is no list of keys"
        reason = f"The keys of {issuer} cannot be fetched: {why}"
        raise UserFacingError("job.issuer", reason, "Try again when it can be reached.") from None


def _read_key(key: FieldReader) -> RSAPublicKey:
    return cast(RSAPublicKey, RSAAlgorithm.from_jwk({name: key.text(name) for name in ("kty", "e", "n")}))


def _open_claims(token: bytes, keys: IssuerKeys) -> FieldReader:
    """The token chooses only among the issuer's keys: no algorithm, and no key of its own."""
    if not (parts := _TOKEN.fullmatch(token)):
        raise FormatError("expected three parts")
    header = FieldReader(read_json(base64url_decode(parts[1])))
    header.require_constant("alg", "RS256")
    if "crit" in header:
        raise FormatError("expected no extension")
    if (key := keys.get(header.text("kid"))) is None:
        raise _error("kid", "The issuer does not list the token's key, or no longer", "Run the job again.")
    try:
        payload = PyJWS(options={"verify_signature": True, "enforce_minimum_key_length": True}).decode(
            token, key, algorithms=["RS256"]
        )
    except InvalidSignatureError:
        raise _error("signature", "The issuer did not sign the token") from None
    return FieldReader(read_json(payload))


def _error(
    cause: str, reason: str, next_step: str = "See what the policy allows: quorumseal policy show"
) -> Exception:
    """Of a coordinator's error, only the ``cause`` reaches the job."""
    return UserFacingError("job.token", reason, next_step, facts={"cause": cause})
