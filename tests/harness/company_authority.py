# SPDX-License-Identifier: Apache-2.0
"""A company's own certificate authority, which lacks ``keyUsage``, as after a plain ``openssl req -x509``."""

import ssl
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat


class CompanyAuthority:
    """Writes ``ca.pem`` and ``ca.key`` into a directory, and issues certificates to servers."""

    def __init__(self, directory: Path) -> None:
        self.file = directory / "ca.pem"
        self._name = x509.Name.from_rfc4514_string("CN=acme")
        self._key = ec.generate_private_key(ec.SECP256R1())

        constraints = x509.BasicConstraints(ca=True, path_length=None)
        self.file.write_bytes(self._issue(self._name, self._key, constraints, days_left=2))
        (directory / "ca.key").write_bytes(_encode_key(self._key))

    def certify(self, address: str = "127.0.0.1", *, days_left: int = 1) -> ssl.SSLContext:
        """Return the TLS settings of a server that has a new certificate for the IP address."""
        key = ec.generate_private_key(ec.SECP256R1())
        names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))])
        certificate = self._issue(x509.Name.from_rfc4514_string("CN=server"), key, names, days_left=days_left)

        file = self.file.with_name("server.pem")
        file.write_bytes(certificate + _encode_key(key))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(file)
        return context

    def _issue(
        self, name: x509.Name, key: ec.EllipticCurvePrivateKey, purpose: x509.ExtensionType, *, days_left: int
    ) -> bytes:
        now = datetime.now(UTC)
        issuer_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key())
        builder = (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(self._name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - timedelta(days=7))
            .not_valid_after(now + timedelta(days=days_left))
            .add_extension(purpose, critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(issuer_id, critical=False)
        )
        return builder.sign(self._key, SHA256()).public_bytes(Encoding.PEM)


def _encode_key(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
