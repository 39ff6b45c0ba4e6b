# SPDX-License-Identifier: Apache-2.0
"""Timestamp authorities built with openssl: an honest HTTP server, and one that issues arbitrary tokens."""

import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from quorumseal.frozen import Frozen, Hidden
from quorumseal.interop import der
from tests.harness.web import QuietHandler, http_server

openssl_needed = pytest.mark.skipif(
    shutil.which("openssl") is None, reason="not compared with openssl, for lack of it"
)
TST_INFO = "1.2.840.113549.1.9.16.1.4"
SHA256_ALGORITHM = bytes.fromhex("300d06096086480165030402010500")
_EPOCH, _END = datetime(2020, 1, 1, tzinfo=UTC), datetime(2040, 1, 1, tzinfo=UTC)
_SETTINGS = """\
[tsa]
default_tsa = acme
[acme]
serial = {directory}/serial
crypto_device = builtin
signer_cert = {directory}/tsa.pem
{chain}signer_key = {directory}/tsa.key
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


def certify(
    directory: Path,
    name: str,
    issuer: KeyAndCertificate | None = None,
    *,
    timestamps: bool | None = True,
    critical: bool = True,
    also: Sequence[x509.ObjectIdentifier] = (),
    since: datetime = _EPOCH,
    until: datetime = _END,
) -> KeyAndCertificate:
    """Create a key and a certificate that is either self-signed or signed by an issuer."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    is_authority = timestamps is None
    builder = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer.certificate.subject if issuer else subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(since)
        .not_valid_after(until)
        .add_extension(x509.BasicConstraints(ca=is_authority, path_length=None), critical=True)
        .add_extension(_usage(is_authority), critical=True)
    )
    if timestamps:
        usages = [ExtendedKeyUsageOID.TIME_STAMPING, *also]
        builder = builder.add_extension(x509.ExtendedKeyUsage(usages), critical=critical)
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


def openssl(*arguments: str | Path, stdin: bytes = b"") -> bytes:
    """Run openssl, which must succeed."""
    done = subprocess.run(["openssl", *map(str, arguments)], input=stdin, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


class RealAuthority:
    """A standard openssl authority with a root, a timestamping certificate, and ``openssl ts -reply``."""

    def __init__(self, directory: Path, *, chain: bool = False) -> None:
        self.directory = directory
        self.root = certify(directory, "root", timestamps=None)
        self.signer = certify(directory, "tsa", self.root)
        (directory / "serial").write_text("01\n")
        text = _SETTINGS.format(directory=directory, chain=f"certs = {self.root.pem}\n" if chain else "")
        (directory / "ts.cnf").write_text(text)
        self.status, self.lie = 200, b""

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
                answer = authority.lie or authority.answer(question)
                self.wfile.write(b"HTTP/1.0 %d X\r\n\r\n%s" % (authority.status, answer))

        with http_server(Handler) as address:
            yield f"{address}/tsa"


class FakeAuthority:
    """Signs arbitrary content with ``openssl cms``, to create tokens that are invalid or have any time."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.root = certify(directory, "lying-root", timestamps=None)
        self.signer = certify(directory, "lying-tsa", self.root)

    def token(self, message: bytes, at: datetime, accuracy: timedelta = timedelta(0)) -> bytes:
        """Return a token that says that the bytes existed at an instant."""
        return self.sign(tst_info(message, at, accuracy=accuracy))

    def sign(self, info: bytes, *extra: str | Path, signer: KeyAndCertificate | None = None) -> bytes:
        """Wrap and sign what a token says."""
        by = signer or self.signer
        return openssl(
            "cms", "-sign", "-binary", "-nodetach", "-nosmimecap", "-econtent_type", TST_INFO,
            "-signer", by.pem, "-inkey", by.secret, "-outform", "DER", *extra, stdin=info,
        )  # fmt: skip


def tst_info(
    message: bytes,
    at: datetime | bytes,
    *,
    accuracy: timedelta = timedelta(0),
    algorithm: bytes = SHA256_ALGORITHM,
    nonce: int | None = None,
) -> bytes:
    """Return the ``TSTInfo`` of a token."""
    text = at if isinstance(at, bytes) else f"{at:%Y%m%d%H%M%S}".encode()
    if isinstance(at, datetime):
        text += (f".{at:%f}".rstrip("0").rstrip(".")).encode() + b"Z"
    imprint = algorithm + der.encode_der(der.OCTET_STRING, sha256(message).digest())
    seconds, rest = divmod(accuracy, timedelta(seconds=1))
    parts = _number(der.INTEGER, seconds) if seconds else b""
    parts += _number(0x80, rest // timedelta(milliseconds=1)) if rest else b""
    return der.encode_der(
        der.SEQUENCE,
        _number(der.INTEGER, 1)
        + bytes.fromhex("06042a030401")
        + der.encode_der(der.SEQUENCE, imprint)
        + _number(der.INTEGER, 7)
        + der.encode_der(der.GENERALIZED_TIME, text)
        + (der.encode_der(der.SEQUENCE, parts) if parts else b"")
        + (_number(der.INTEGER, nonce) if nonce is not None else b""),
    )


def _number(tag: int, number: int) -> bytes:
    return der.encode_der(tag, number.to_bytes(number.bit_length() // 8 + 1))
