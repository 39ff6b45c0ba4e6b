# SPDX-License-Identifier: Apache-2.0
"""An RFC 3161 timestamp authority, built with openssl, which cosign needs for keyless signing."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from quorumseal.frozen import Frozen, Hidden
from tests.harness.web import QuietHandler, http_server

_EPOCH = datetime(2020, 1, 1, tzinfo=UTC)
_END = datetime(2040, 1, 1, tzinfo=UTC)
_SETTINGS = """\
[tsa]
default_tsa = acme
[acme]
serial = {directory}/serial
crypto_device = builtin
signer_cert = {directory}/tsa.pem
signer_key = {directory}/tsa.key
signer_digest = sha256
default_policy = 1.2.3.4.1
digests = sha256
accuracy = secs:1, millisecs:500
clock_precision_digits = 3
ess_cert_id_alg = sha256
"""


class KeyAndCertificate(Frozen, kw_only=False):
    """A key with its certificate, in files that openssl reads."""

    certificate: x509.Certificate
    key: Hidden[ec.EllipticCurvePrivateKey]
    pem: Path
    secret: Path


def certify(directory: Path, name: str, issuer: KeyAndCertificate | None = None) -> KeyAndCertificate:
    """Create a key and either a root certificate or, with an issuer, a timestamping certificate."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    is_authority = issuer is None
    builder = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer.certificate.subject if issuer else subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(_EPOCH)
        .not_valid_after(_END)
        .add_extension(x509.BasicConstraints(ca=is_authority, path_length=None), critical=True)
        .add_extension(_usage(is_authority), critical=True)
    )
    if issuer:
        usages = [ExtendedKeyUsageOID.TIME_STAMPING]
        builder = builder.add_extension(x509.ExtendedKeyUsage(usages), critical=True)
    certificate = builder.sign(issuer.key if issuer else key, SHA256())
    made = KeyAndCertificate(certificate, key, directory / f"{name}.pem", directory / f"{name}.key")
    made.pem.write_bytes(certificate.public_bytes(Encoding.PEM))
    made.secret.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    return made


def _usage(is_authority: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not is_authority,
        key_cert_sign=is_authority,
        crl_sign=is_authority,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def openssl(*arguments: str | Path) -> bytes:
    """Run openssl, which must succeed."""
    done = subprocess.run(["openssl", *map(str, arguments)], capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


class TimestampAuthority:
    """A standard openssl authority with a root, a timestamping certificate, and ``openssl ts -reply``."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.root = certify(directory, "root")
        self.signer = certify(directory, "tsa", self.root)
        (directory / "serial").write_text("01\n")
        text = _SETTINGS.format(directory=directory)
        (directory / "ts.cnf").write_text(text)

    def answer(self, question: bytes) -> bytes:
        """Respond to a timestamp request with ``openssl ts``."""
        (self.directory / "q.tsq").write_bytes(question)
        openssl(
            "ts", "-reply", "-config", self.directory / "ts.cnf", "-section", "acme",
            "-queryfile", self.directory / "q.tsq", "-out", self.directory / "r.tsr",
        )  # fmt: skip
        return (self.directory / "r.tsr").read_bytes()

    @contextmanager
    def serving(self) -> Iterator[str]:
        """Serve timestamps over HTTP on this computer, and yield the URL."""
        authority = self

        class Handler(QuietHandler):
            def do_POST(self) -> None:
                question = self.rfile.read(int(self.headers["Content-Length"]))
                answer = authority.answer(question)
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + answer)

        with http_server(Handler) as address:
            yield f"{address}/tsa"
