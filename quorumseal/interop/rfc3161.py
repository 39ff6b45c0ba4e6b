# SPDX-License-Identifier: Apache-2.0
"""Builds RFC 3161 timestamp requests, and verifies responses against a pinned root certificate.

The ``rfc3161-client`` library encodes the request, and verifies the CMS structure and the signature of the
response. This module adds what the library leaves out: it restricts the hash algorithms, requires exactly one
signer, checks that every certificate was valid at the time in the timestamp, and reads the fractional seconds
of that time.
"""

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.x509.oid import ExtendedKeyUsageOID
from rfc3161_client import (
    HashAlgorithm,
    TimeStampRequest,
    TimestampRequestBuilder,
    TimeStampResponse,
    VerificationError,
    VerifierBuilder,
    decode_timestamp_response,
)

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.interop import der
from quorumseal.proofs.signatures.encodings import read_pem
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote

MAX_RESPONSE_BYTES: Final = 16 << 10
"""A typical response with a few certificates is about 6 KiB."""
MAX_PATH_CERTIFICATES: Final = 4
MAX_ELEMENTS_PER_FIELD: Final = 8
MAX_CLOCK_ERROR: Final = timedelta(hours=1)
SERVICE: Final = "timestamps"
RESPONSE_FILE: Final = "commit.tsr"
_SHA256: Final = "2.16.840.1.101.3.4.2.1"
_SHA2: Final = frozenset({_SHA256, "2.16.840.1.101.3.4.2.2", "2.16.840.1.101.3.4.2.3"})
_GRANTED: Final = bytes.fromhex("3003020100")
_CERTIFICATES: Final = 0xA0
_TIME: Final = re.compile(rb"([0-9]{14})(?:\.([0-9]{0,5}[1-9]))?Z")
_REASONS: Final = {
    "malformed": "the timestamp is malformed",
    "not_granted": "the timestamp authority rejected the request for a timestamp",
    "algorithm": "the timestamp uses an unsupported hash algorithm",
    "imprint": "the timestamp was issued for different data",
    "nonce": "the nonce in the timestamp does not match the request",
    "authority": "the timestamp was issued by a different timestamp authority",
    "expired": "the timestamp authority's certificate was not valid at the time in the timestamp",
    "purpose": "the timestamp authority's certificate is not restricted to timestamping",
    "signature": "the timestamp does not have a valid signature from the timestamp authority",
}


class Timestamp(Frozen):
    """A verified timestamp. Only the verification function in this module creates instances."""

    latest: datetime
    """The time by which the data existed: the stated time plus its accuracy, rounded up to a millisecond."""
    answer: bytes
    """The response with its certificates sorted, which strict parsers require but some authorities omit."""


def load_root(path: str) -> x509.Certificate:
    """Load the self-signed root certificate that identifies a timestamp authority from a PEM file."""
    pem = read_bytes(path, MAX_RESPONSE_BYTES)
    try:
        root = _load_certificate(read_pem(pem, "CERTIFICATE")[1])
        root.verify_directly_issued_by(root)
    except Exception:  # The libraries raise many different exception types.
        reason = f"{shell_quote(path)} does not contain exactly one root certificate in PEM format"
        next_step = "Get the self-signed root certificate from the timestamp authority."
        raise UserFacingError("usage.file", reason, next_step, cause="certificate") from None
    return root


def build_request(message: bytes) -> TimeStampRequest:
    """Return a request for ``message`` that has a random nonce and asks for the signer's certificate."""
    return TimestampRequestBuilder(message, HashAlgorithm.SHA256, nonce=True, cert_req=True).build()


def open_timestamp_response(
    response_der: bytes, message: bytes, root: x509.Certificate, *, nonce: int | None = None
) -> Timestamp:
    """Verify a ``TimeStampResp``, and return its timestamp.

    Args:
        message: The data that the timestamp must cover.
        root: The pinned root certificate of the timestamp authority.
        nonce: The nonce from the request, which prevents the replay of an old response. Consumers do not
            know the nonce and pass None.

    Raises:
        UserFacingError: The response is malformed, or this authority did not issue it for ``message``.
    """
    _require(len(response_der) <= MAX_RESPONSE_BYTES, "malformed")
    try:
        response_der, parts = _normalize_response(response_der)
        response = decode_timestamp_response(response_der)
        info, signed = response.tst_info, response.signed_data
        digests = {identifier.dotted_string for identifier in signed.digest_algorithms}
        _require(
            info.message_imprint.hash_algorithm.dotted_string == _SHA256 and digests <= _SHA2, "algorithm"
        )
        _require(info.message_imprint.message == sha256(message).digest(), "imprint")
        _require(nonce in (None, info.nonce), "nonce")
        at, error = _read_stated_time(parts), _read_accuracy(response)
        path = _find_path(response, root)
        _check_certificates(path, at)
        _check_signature(response, path, message)
        latest = at + error
        return Timestamp(
            latest=latest + timedelta(microseconds=-latest.microsecond % 1000), answer=response_der
        )
    except UserFacingError:
        raise
    except Exception:  # The libraries parse lazily and raise many different exception types.
        raise _timestamp_error("malformed") from None


def _timestamp_error(cause: str) -> UserFacingError:
    next_step = "Check that you are using the root certificate of the organization's timestamp authority."
    return UserFacingError("timestamp.invalid", _REASONS[cause], next_step, cause=cause)


def _require(condition: bool, cause: str) -> None:
    if not condition:
        raise _timestamp_error(cause)


def _normalize_response(response_der: bytes) -> tuple[bytes, list[der.DerElement]]:
    """Return the response with its certificates sorted, and the fields of its ``SignedData``.

    No signature covers the order of the certificates, so sorting them does not invalidate the timestamp.
    """
    status, *rest = der.read_sequence(response_der)
    _require(der.read_der_elements(status.content)[0] == (der.INTEGER, b"\0"), "not_granted")
    (token,) = rest
    content_type, signed = der.read_sequence(der.encode_der(*token))
    parts, ordered = der.read_sequence(signed.content), b""
    for tag, content in parts:
        inner = [] if tag == der.INTEGER else der.read_der_elements(content)
        _require(len(inner) <= MAX_ELEMENTS_PER_FIELD, "malformed")  # This bounds the verification time.
        in_order = b"".join(sorted(der.encode_der(*element) for element in inner))
        ordered += der.encode_der(tag, in_order if tag == _CERTIFICATES else content)
    body = der.encode_der(*content_type) + der.encode_der(signed.tag, der.encode_der(der.SEQUENCE, ordered))
    return der.encode_der(der.SEQUENCE, _GRANTED + der.encode_der(der.SEQUENCE, body)), parts


def _read_stated_time(signed_data: Sequence[der.DerElement]) -> datetime:
    """Return the time in the timestamp, including the fractional seconds that the library discards."""
    _, content = der.read_der_elements(signed_data[2].content)
    stated = der.read_sequence(der.read_der_element(content.content, der.OCTET_STRING))
    (text,) = (element.content for element in stated if element.tag == der.GENERALIZED_TIME)
    if (found := _TIME.fullmatch(text)) is None:
        raise _timestamp_error("malformed")
    whole = datetime.strptime(found[1].decode(), "%Y%m%d%H%M%S").replace(tzinfo=UTC)
    return whole + timedelta(microseconds=int((found[2] or b"0").ljust(6, b"0")))


def _read_accuracy(response: TimeStampResponse) -> timedelta:
    """Return the accuracy that the authority states for its clock, or zero if it states no accuracy."""
    if (accuracy := response.tst_info.accuracy) is None:
        return timedelta(0)
    error = timedelta(
        seconds=accuracy.seconds or 0, milliseconds=accuracy.millis or 0, microseconds=accuracy.micros or 0
    )
    _require(timedelta(0) <= error <= MAX_CLOCK_ERROR, "malformed")
    return error


def _load_certificate(certificate: bytes) -> x509.Certificate:
    """Parse a DER certificate. Reject a nonpositive serial number, for which the library prints a warning."""
    fields = der.read_der_elements(der.read_sequence(certificate)[0].content)
    serial = b"".join(element.content for element in fields if element.tag == der.INTEGER)
    _require(int.from_bytes(serial, signed=True) > 0, "malformed")
    return x509.load_der_x509_certificate(certificate)


def _find_path(response: TimeStampResponse, root: x509.Certificate) -> list[x509.Certificate]:
    """Return the certificate chain from the timestamp's only signer up to the pinned root."""
    (signer,) = response.signed_data.signer_infos
    found = [_load_certificate(certificate) for certificate in sorted(response.signed_data.certificates)]
    signer_id = (signer.issuer, signer.serial_number)
    path = [
        certificate for certificate in found if (certificate.issuer, certificate.serial_number) == signer_id
    ]
    del path[1:]
    while 0 < len(path) <= MAX_PATH_CERTIFICATES:
        if _is_issued_by(path[-1], root):
            return [*path, root]
        unused = [certificate for certificate in found if certificate not in path]
        issuers = [certificate for certificate in unused if _is_issued_by(path[-1], certificate)]
        if not issuers:
            break
        path.append(issuers[0])
    raise _timestamp_error("authority")


def _is_issued_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True


def _check_certificates(path: Sequence[x509.Certificate], at: datetime) -> None:
    is_valid = all(cert.not_valid_before_utc <= at <= cert.not_valid_after_utc for cert in path)
    _require(is_valid, "expired")
    extensions = path[0].extensions
    usages = (extension for extension in extensions if isinstance(extension.value, x509.ExtendedKeyUsage))
    stated = [(usage.critical, [*usage.value]) for usage in usages]
    _require(stated == [(True, [ExtendedKeyUsageOID.TIME_STAMPING])], "purpose")


def _check_signature(response: TimeStampResponse, path: Sequence[x509.Certificate], message: bytes) -> None:
    verifier = VerifierBuilder(tsa_certificate=path[0], roots=[path[-1]]).build()
    try:
        verifier.verify(response, sha256(message).digest())
    except (VerificationError, ValueError):
        raise _timestamp_error("signature") from None
