# SPDX-License-Identifier: Apache-2.0
"""Questions to an authority, and its answers, verified against its pinned root certificate.

``rfc3161-client`` verifies CMS and the signature.  This module checks what the library leaves open: the hash
functions, the single signer, every certificate's validity at the stated time, and the fraction of a second.
"""

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.x509.oid import ExtendedKeyUsageOID
from rfc3161_client import TimeStampResponse, VerificationError, VerifierBuilder, decode_timestamp_response

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.encodings import read_pem
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.timestamps import der

MAX_ANSWER_BYTES: Final = 16 << 10
"""One with a few certificates takes about 6 KiB."""
MAX_PATH_CERTIFICATES: Final = 4
MAX_PARTS_OF_ONE_KIND: Final = 8
MAX_CLOCK_ERROR: Final = timedelta(hours=1)
ADD_ON: Final = "timestamps"
ANSWER_FILE: Final = "commit.tsr"
_SHA256: Final = "2.16.840.1.101.3.4.2.1"
_SHA2: Final = frozenset({_SHA256, "2.16.840.1.101.3.4.2.2", "2.16.840.1.101.3.4.2.3"})
_GRANTED: Final = bytes.fromhex("3003020100")
_SHA256_ALGORITHM: Final = bytes.fromhex("300d06096086480165030402010500")
_CERTIFICATES: Final = 0xA0
_TIME: Final = re.compile(rb"([0-9]{14})(?:\.([0-9]{0,5}[1-9]))?Z")
_REASONS: Final = {
    "malformed": "the timestamp is malformed",
    "not_granted": "the authority has refused a timestamp",
    "algorithm": "the timestamp rests on another hash function than SHA-2",
    "imprint": "the timestamp is about something else",
    "nonce": "the timestamp answers another question",
    "authority": "the timestamp is by another authority",
    "expired": "the authority's certificate was not valid at the time that it states",
    "purpose": "the authority's certificate is not for timestamps alone",
    "signature": "the authority has not signed this timestamp",
}


class Timestamp(Frozen):
    """Only ``open_answer`` makes one."""

    latest: datetime
    """The bytes existed by then: the stated time and its possible error, in whole milliseconds."""
    answer: bytes
    """As strict readers take it: some authorities do not sort their certificates."""


def load_root(path: str) -> x509.Certificate:
    """An authority is pinned by one certificate that signed itself."""
    pem = read_bytes(path, MAX_ANSWER_BYTES)
    try:
        root = _load_certificate(read_pem(pem, "CERTIFICATE")[1])
        root.verify_directly_issued_by(root)
    except Exception:  # the libraries raise errors of many types
        reason = f"{shell_quote(path)} is not one root certificate in PEM"
        raise UserFacingError("usage.certificate", reason, "Get it from the authority.") from None
    return root


def write_question(message: bytes, nonce: int) -> bytes:
    """Return a ``TimeStampReq`` of version 1, which asks for the signer's certificate, too."""
    imprint = _SHA256_ALGORITHM + der.encode_der(der.OCTET_STRING, sha256(message).digest())
    number = der.encode_der(der.INTEGER, nonce.to_bytes(nonce.bit_length() // 8 + 1))
    return der.encode_der(
        der.SEQUENCE, b"\x02\x01\x01" + der.encode_der(der.SEQUENCE, imprint) + number + b"\x01\x01\xff"
    )


def open_answer(
    answer: bytes, message: bytes, root: x509.Certificate, *, nonce: int | None = None
) -> Timestamp:
    """Return the timestamp of a ``TimeStampResp``, if this authority has made it for this message."""
    _require(len(answer) <= MAX_ANSWER_BYTES, "malformed")
    try:
        answer, parts = _take_apart(answer)
        response = decode_timestamp_response(answer)
        info, signed = response.tst_info, response.signed_data
        digests = {identifier.dotted_string for identifier in signed.digest_algorithms}
        _require(
            info.message_imprint.hash_algorithm.dotted_string == _SHA256 and digests <= _SHA2, "algorithm"
        )
        _require(info.message_imprint.message == sha256(message).digest(), "imprint")
        _require(nonce in (None, info.nonce), "nonce")
        at, error = _read_stated_time(parts), _read_clock_error(response)
        path = _find_path(response, root)
        _check_certificates(path, at)
        _check_signature(response, path, message)
        latest = at + error
        return Timestamp(latest=latest + timedelta(microseconds=-latest.microsecond % 1000), answer=answer)
    except UserFacingError:
        raise
    except Exception:  # the libraries parse on demand, and raise errors of many types
        raise _refuse("malformed") from None


def _refuse(why: str) -> UserFacingError:
    next_step = "See that the certificate is the root of the authority that the organization uses."
    return UserFacingError(f"timestamp.{why}", _REASONS[why], next_step)


def _require(holds: bool, why: str) -> None:
    if not holds:
        raise _refuse(why)


def _take_apart(answer: bytes) -> tuple[bytes, list[der.DerElement]]:
    """Return the answer with sorted certificates, which no signature covers; and its ``SignedData``."""
    status, *rest = der.read_sequence(answer)
    _require(der.read_der_elements(status.content)[0] == (der.INTEGER, b"\0"), "not_granted")
    (token,) = rest
    content_type, signed = der.read_sequence(der.encode_der(*token))
    parts, ordered = der.read_sequence(signed.content), b""
    for tag, content in parts:
        inner = [] if tag == der.INTEGER else der.read_der_elements(content)
        _require(len(inner) <= MAX_PARTS_OF_ONE_KIND, "malformed")  # or verifying would take long
        in_order = b"".join(sorted(der.encode_der(*element) for element in inner))
        ordered += der.encode_der(tag, in_order if tag == _CERTIFICATES else content)
    body = der.encode_der(*content_type) + der.encode_der(signed.tag, der.encode_der(der.SEQUENCE, ordered))
    return der.encode_der(der.SEQUENCE, _GRANTED + der.encode_der(der.SEQUENCE, body)), parts


def _read_stated_time(signed_data: Sequence[der.DerElement]) -> datetime:
    """With its fraction of a second, which the library drops."""
    _, content = der.read_der_elements(signed_data[2].content)
    stated = der.read_sequence(der.read_der_element(content.content, der.OCTET_STRING))
    (text,) = (element.content for element in stated if element.tag == der.GENERALIZED_TIME)
    if (found := _TIME.fullmatch(text)) is None:
        raise _refuse("malformed")
    whole = datetime.strptime(found[1].decode(), "%Y%m%d%H%M%S").replace(tzinfo=UTC)
    return whole + timedelta(microseconds=int((found[2] or b"0").ljust(6, b"0")))


def _read_clock_error(response: TimeStampResponse) -> timedelta:
    if (said := response.tst_info.accuracy) is None:
        return timedelta(0)
    error = timedelta(seconds=said.seconds or 0, milliseconds=said.millis or 0, microseconds=said.micros or 0)
    _require(timedelta(0) <= error <= MAX_CLOCK_ERROR, "malformed")
    return error


def _load_certificate(certificate: bytes) -> x509.Certificate:
    """Refuse a serial number that would make the library print a warning."""
    fields = der.read_der_elements(der.read_sequence(certificate)[0].content)
    serial = b"".join(element.content for element in fields if element.tag == der.INTEGER)
    _require(int.from_bytes(serial, signed=True) > 0, "malformed")
    return x509.load_der_x509_certificate(certificate)


def _find_path(response: TimeStampResponse, root: x509.Certificate) -> list[x509.Certificate]:
    """Return the certificates from the only signer's to the root."""
    (signer,) = response.signed_data.signer_infos
    found = [_load_certificate(certificate) for certificate in sorted(response.signed_data.certificates)]
    path = [
        certificate
        for certificate in found
        if (certificate.issuer, certificate.serial_number) == (signer.issuer, signer.serial_number)
    ]
    del path[1:]
    while 0 < len(path) <= MAX_PATH_CERTIFICATES:
        if _is_issued_by(path[-1], root):
            return [*path, root]
        issuers = [
            certificate
            for certificate in found
            if certificate not in path and _is_issued_by(path[-1], certificate)
        ]
        if not issuers:
            break
        path.append(issuers[0])
    raise _refuse("authority")


def _is_issued_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True


def _check_certificates(path: Sequence[x509.Certificate], at: datetime) -> None:
    _require(
        all(
            certificate.not_valid_before_utc <= at <= certificate.not_valid_after_utc for certificate in path
        ),
        "expired",
    )
    usages = (
        extension for extension in path[0].extensions if isinstance(extension.value, x509.ExtendedKeyUsage)
    )
    stated = [(usage.critical, [*usage.value]) for usage in usages]
    _require(stated == [(True, [ExtendedKeyUsageOID.TIME_STAMPING])], "purpose")


def _check_signature(response: TimeStampResponse, path: Sequence[x509.Certificate], message: bytes) -> None:
    verifier = VerifierBuilder(tsa_certificate=path[0], roots=[path[-1]]).build()
    try:
        verifier.verify(response, sha256(message).digest())
    except (VerificationError, ValueError):
        raise _refuse("signature") from None
