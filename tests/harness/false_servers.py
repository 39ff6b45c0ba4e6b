# SPDX-License-Identifier: Apache-2.0
"""Servers that a stranger can run without a member's key or a copy of the log, and certificates for them."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from ipaddress import ip_address
from typing import Any, Self

import grpc
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from coordinator.process.server_certificate import ServerTls, make_self_signed
from quorumseal.rpc.invitations import SERVER_NAME, Invitation, certificate_fingerprint
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.harness.ports import free_address
from tests.harness.waiting import MAX_WAIT_SECONDS


class CertificateAuthority:
    """An authority that processes trust if ``SSL_CERT_FILE`` names a file with its ``certificate``."""

    _NAME = "CN=Example authority"

    def __init__(self) -> None:
        self._key = ec.generate_private_key(ec.SECP256R1())
        self.certificate = self._sign(self._NAME, self._key, x509.BasicConstraints(ca=True, path_length=0))

    def issue(self, ip: str) -> ServerTls:
        key = ec.generate_private_key(ec.SECP256R1())
        names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(ip))])
        return ServerTls(
            certificate=self._sign("CN=Example server", key, names),
            key=key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
        )

    def _sign(self, subject: str, key: ec.EllipticCurvePrivateKey, extension: x509.ExtensionType) -> bytes:
        builder = x509.CertificateBuilder(
            issuer_name=x509.Name.from_rfc4514_string(self._NAME),
            subject_name=x509.Name.from_rfc4514_string(subject),
            public_key=key.public_key(),
            serial_number=x509.random_serial_number(),
            not_valid_before=datetime.now(UTC) - timedelta(days=1),
            not_valid_after=datetime.now(UTC) + timedelta(days=90),
        )
        certificate = builder.add_extension(extension, critical=False).sign(self._key, SHA256())
        return certificate.public_bytes(Encoding.PEM)


class FalseServer(grpc.GenericRpcHandler):
    """Records every call, and answers it with an empty message."""

    def __init__(self, address: str | None = None, tls: ServerTls | None = None) -> None:
        self.address = address or free_address()
        self.tls = tls or make_self_signed([SERVER_NAME])
        self.methods: list[str] = []
        self.tokens: list[str] = []

    def invite(self, name: str) -> Invitation:
        fingerprint = certificate_fingerprint(self.tls.certificate)
        return Invitation(name=name, organization="acme", address=self.address, fingerprint=fingerprint)

    @contextmanager
    def running(self) -> Iterator[Self]:
        with ThreadPoolExecutor(2) as threads:
            server = grpc.server(threads, [self])
            credentials = grpc.ssl_server_credentials([(self.tls.key, self.tls.certificate)])
            server.add_secure_port(self.address, credentials)
            server.start()
            try:
                yield self
            finally:
                server.stop(0).wait()

    def service(self, handler_call_details: Any) -> Any:
        path = handler_call_details.method
        self.methods.append(path.rpartition("/")[2])
        self.tokens.append(dict(handler_call_details.invocation_metadata)["authorization"])
        return grpc.unary_unary_rpc_method_handler(partial(self.answer, path))

    def answer(self, _path: str, _request: bytes, _context: Any, /) -> bytes:
        return b""


class EchoServer(FalseServer):
    """Claims to have lost the log, and then repeats the checkpoint that the agent reports."""

    _checkpoint = b""

    def answer(self, path: str, request: bytes, _context: Any, /) -> bytes:
        if path.endswith("/SubmitCosignature"):
            self._checkpoint = wire.SubmitCosignatureRequest.FromString(request).checkpoint
        if not path.endswith("/ReadLog") or not self._checkpoint:
            return b""

        origin, size, *_ = self._checkpoint.decode().split("\n")
        page = wire.ReadLogResponse(
            origin=origin, start_index=int(size), checkpoint=self._checkpoint, is_last_page=True
        )
        return page.SerializeToString()


class Relay(FalseServer):
    """Terminates TLS with its own certificate, and passes each call and its token to the real coordinator."""

    def __init__(self, real_address: str, real_certificate: bytes) -> None:
        super().__init__()
        self._real_address = real_address
        self._credentials = grpc.ssl_channel_credentials(real_certificate)

    def answer(self, path: str, request: bytes, context: Any, /) -> bytes:
        options = [("grpc.ssl_target_name_override", SERVER_NAME)]
        with grpc.secure_channel(self._real_address, self._credentials, options) as channel:
            call: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(path)
            try:
                return call(request, MAX_WAIT_SECONDS, (("authorization", self.tokens[-1]),))
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata())
                context.set_code(error.code())
                return b""
