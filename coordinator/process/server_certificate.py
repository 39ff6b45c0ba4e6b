# SPDX-License-Identifier: Apache-2.0
"""Creates a self-signed TLS certificate, and reloads a renewed certificate without a restart.

Invitations pin a self-signed certificate by its fingerprint, so that certificate never needs to be renewed.
"""

import logging
import os
import ssl
import threading
from collections.abc import Iterable
from datetime import UTC, datetime
from ipaddress import ip_address
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from quorumseal.errors import FormatError, QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen, Hidden
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote

_VALID_FROM: Final = datetime(2000, 1, 1, tzinfo=UTC)
_VALID_UNTIL: Final = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
_MAX_PEM_BYTES: Final = 1 << 20
_log = logging.getLogger(__name__)


class ServerTls(Frozen):
    """A TLS certificate chain and its unencrypted private key, both in PEM format."""

    certificate: bytes
    key: Hidden[bytes]

    @property
    def expires(self) -> datetime:
        """The earliest expiry time of any certificate in the chain."""
        chain = x509.load_pem_x509_certificates(self.certificate)
        return min(certificate.not_valid_after_utc for certificate in chain)

    @property
    def der(self) -> bytes:
        """The server's leaf certificate in DER format, as it is sent in a TLS handshake."""
        return x509.load_pem_x509_certificate(self.certificate).public_bytes(Encoding.DER)

    @property
    def is_self_signed(self) -> bool:
        leaf = x509.load_pem_x509_certificate(self.certificate)
        return leaf.issuer == leaf.subject


def make_self_signed(hosts: Iterable[str]) -> ServerTls:
    """Generate a key and a self-signed certificate that never expires, for these host names or addresses."""
    key = ec.generate_private_key(ec.SECP256R1())

    # The subject is random because TLS libraries try only the first trusted certificate with a given subject.
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"Quorumseal {os.urandom(4).hex()}")])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(_VALID_FROM)
        .not_valid_after(_VALID_UNTIL)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.SubjectAlternativeName(map(_host_name, hosts)), critical=False)
        .sign(key, SHA256())
    )

    return ServerTls(
        certificate=certificate.public_bytes(Encoding.PEM),
        key=key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
    )


def read_tls(certificate: Path, key: Path) -> ServerTls:
    """Read a certificate chain and its private key, and check that they belong together."""
    try:
        certificate_pem = read_bytes(str(certificate), _MAX_PEM_BYTES)
        key_pem = read_bytes(str(key), _MAX_PEM_BYTES)

        # These calls raise an error if a file is malformed, or if the key does not match.
        x509.load_pem_x509_certificates(certificate_pem)
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password=lambda: b"")
    except OSError, ValueError, FormatError:
        both = f"{shell_quote(str(certificate))} and {shell_quote(str(key))}"
        reason = f"{both} are not a TLS certificate and its matching unencrypted key"
        next_step = "Restore both files from the same backup, or get a new certificate."
        raise UserFacingError("usage.settings", reason, next_step) from None

    return ServerTls(certificate=certificate_pem, key=key_pem)


class ReloadingTls:
    """Holds the most recent valid certificate and key, and reloads them when their files change."""

    def __init__(self, certificate: Path, key: Path) -> None:
        self._files = certificate, key
        self._lock = threading.Lock()
        self._stamps = [_stamp(file) for file in self._files]
        self.current = read_tls(certificate, key)

    def newest_pair(self) -> tuple[bytes, bytes]:
        """Return the current certificate and key. This is called for every handshake, from any thread."""
        with self._lock:
            stamps = [_stamp(file) for file in self._files]
            if stamps != self._stamps:
                self._stamps = stamps
                try:
                    self.current = read_tls(*self._files)
                    _log.info("Reloaded the TLS certificate.")
                except QuorumsealError as error:
                    _log.warning("Cannot reload the TLS certificate, so the old one stays in use: %s", error)

            return self.current.certificate, self.current.key


def _stamp(file: Path) -> tuple[int, int, int] | None:
    try:
        status = file.stat()
    except OSError:  # The file can be missing briefly while it is being replaced.
        return None
    return status.st_mtime_ns, status.st_size, status.st_ino


def _host_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(name))
    except ValueError:
        return x509.DNSName(name)
