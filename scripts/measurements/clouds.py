# SPDX-License-Identifier: Apache-2.0
"""Sign through the real AWS, Google Cloud, and Azure client libraries, against fake services on loopback.

The fake services do not check credentials. This run shows that each key URL reaches the right library, that
the signature is parsed correctly, and how each failure is reported. It does not show that a real cloud
service accepts the request.
"""

import json
import os
import select
import socket
import ssl
import subprocess
import sys
import threading
from argparse import ArgumentParser
from base64 import b64decode, b64encode, urlsafe_b64decode, urlsafe_b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import grpc
from cryptography.hazmat.primitives.asymmetric import ec, rsa, utils
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from coordinator.process.server_certificate import make_self_signed
from quorumseal.errors import UserFacingError
from quorumseal.keys.key_loader import open_key

ADDRESSES: Final = (
    "awskms:alias/release",
    "gcpkms:projects/acme/locations/global/keyRings/acme/cryptoKeys/release/cryptoKeyVersions/1",
    "azurekms://acme.vault.azure.net/keys/release/1",
)
CASES: Final = {"right": "signs", "other": "does not match", "none": "denied permission"}
_GOOGLE: Final = "cloudkms.googleapis.com"
_SECRET: Final = "secret-that-the-service-repeats"  # noqa: S105 - This is a fake credential.
_CHALLENGE: Final = (
    'Bearer authorization="https://login.acme.example/acme", resource="https://vault.azure.net"'
)


class Clouds(ThreadingHTTPServer):
    """An HTTPS proxy that impersonates the key management services of all three clouds."""

    def __init__(self, directory: Path) -> None:
        super().__init__(("127.0.0.1", 0), Call)
        self.keys = {name: ec.generate_private_key(ec.SECP256R1()) for name in ("right", "other")}
        self.case = "right"
        tls = make_self_signed([_GOOGLE, "kms.eu-west-1.amazonaws.com", "acme.vault.azure.net"])
        (directory / "tls.pem").write_bytes(tls.certificate + tls.key)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(directory / "tls.pem")
        calls: Any = {"AsymmetricSign": grpc.unary_unary_rpc_method_handler(self._sign_as_google)}
        service = grpc.method_handlers_generic_handler("google.cloud.kms.v1.KeyManagementService", calls)
        self.google = grpc.server(ThreadPoolExecutor(1), [service])
        credentials = grpc.ssl_server_credentials([(tls.key, tls.certificate)])
        self.google_port = self.google.add_secure_port("127.0.0.1:0", credentials)
        self.google.start()

    def sign(self, digest: bytes) -> bytes:
        return self.keys[self.case].sign(digest, ec.ECDSA(utils.Prehashed(SHA256())))

    def _sign_as_google(self, request: bytes, context: grpc.ServicerContext) -> bytes:
        if self.case == "none":
            context.abort(grpc.StatusCode.PERMISSION_DENIED, _SECRET)
        # The digest is the request's last protobuf field, and the signature is the response's first field.
        signature = self.sign(request[-32:])
        return bytes([0x0A, len(signature)]) + signature


class Call(BaseHTTPRequestHandler):
    """Answers the JSON APIs of AWS and Azure, and forwards Google's connections to the fake gRPC server."""

    server: Clouds
    protocol_version = "HTTP/1.1"

    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.close_connection = True
        with suppress(OSError):
            if not self.path.startswith(_GOOGLE):
                Call(self.server.tls.wrap_socket(self.request, True), self.client_address, self.server)
                return
            with socket.create_connection(("127.0.0.1", self.server.google_port)) as google:
                other = {self.request: google, google: self.request}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    other[ready].sendall(data)

    def do_GET(self) -> None:
        if self.path.startswith("/identity"):
            self._answer(200, {"access_token": _SECRET, "expires_on": str(1 << 32), "token_type": "Bearer"})
        else:  # Simulate an account that may sign but may not read the key.
            self._answer(403 if "Authorization" in self.headers else 401, {})

    def do_POST(self) -> None:
        sent_request = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        is_aws = "X-Amz-Target" in self.headers
        if "Authorization" not in self.headers:
            self._answer(401, {})
        elif self.server.case == "none" and is_aws:
            self._answer(400, {"__type": "AccessDeniedException", "message": _SECRET})
        elif self.server.case == "none":
            self._answer(403, {"error": {"code": "Forbidden", "message": _SECRET}})
        elif is_aws:
            self._answer(
                200, {"Signature": b64encode(self.server.sign(b64decode(sent_request["Message"]))).decode()}
            )
        else:
            r, s = utils.decode_dss_signature(
                self.server.sign(urlsafe_b64decode(sent_request["value"] + "="))
            )
            self._answer(200, {"value": urlsafe_b64encode(r.to_bytes(32) + s.to_bytes(32)).decode()})

    def log_message(self, *_: Any) -> None:
        pass

    def _answer(self, status: int, body: object) -> None:
        self.send_response(status)
        self.send_header("WWW-Authenticate", _CHALLENGE)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text := json.dumps(body))))
        self.end_headers()
        self.wfile.write(text.encode())


def log_in(directory: Path, proxy: str, libraries: Path) -> None:
    """Replace the whole environment with fake credentials, so that the libraries do not find real ones."""
    key = rsa.generate_private_key(65537, 2048).private_bytes(
        Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()
    )
    account = {"type": "service_account", "client_email": "ci@acme.example", "private_key": key.decode()}
    (directory / "google.json").write_text(json.dumps(account | {"token_uri": proxy}))
    authorities = ("AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH")
    os.environ.clear()
    os.environ.update(
        dict.fromkeys(authorities, str(directory / "tls.pem")),
        HOME=str(directory),
        PYTHONPATH=str(libraries.absolute()),
        https_proxy=proxy,
        AWS_DEFAULT_REGION="eu-west-1",
        AWS_ACCESS_KEY_ID="ci",
        AWS_SECRET_ACCESS_KEY=_SECRET,
        GOOGLE_APPLICATION_CREDENTIALS=str(directory / "google.json"),
        IDENTITY_ENDPOINT=f"{proxy}/identity",
        IDENTITY_HEADER=_SECRET,
    )


def try_key(source: str) -> str:
    try:
        key = open_key(source, bytes)
        key.public.verify(key.sign(b"widget"), b"widget")
    except UserFacingError as error:
        return f"{error.reason}. {error.next_step}"
    return f"{source.partition('#')[0]} signs"


def main(directory: Path) -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--libraries", type=Path, metavar="DIR", help="use the libraries already in DIR")
    if (libraries := parser.parse_args().libraries) is None:
        install = ["pip", "install", "--quiet", "--target", str(libraries := directory / "libraries")]
        subprocess.run(
            [sys.executable, "-m", *install, "securesystemslib[awskms,gcpkms,azurekms]"], check=True
        )
    with Clouds(directory) as clouds:
        threading.Thread(target=clouds.serve_forever, daemon=True).start()
        log_in(directory, f"http://127.0.0.1:{clouds.server_port}", libraries)
        public = clouds.keys["right"].public_key()
        (directory / "key.pem").write_bytes(
            public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
        )
        results = []
        for address in ADDRESSES:
            for clouds.case, expected in CASES.items():
                message = try_key(f"{address}#{directory}/key.pem")
                results.append(expected in message and _SECRET not in message)
                print("as expected:" if results[-1] else "WRONG:", message, flush=True)
        clouds.google.stop(None).wait()
        clouds.shutdown()
    print(f"{sum(results)} of {len(results)} responses from the fake services were handled as expected")
    return 0 if all(results) else 1


if __name__ == "__main__":
    with TemporaryDirectory() as name:
        sys.exit(main(Path(name)))
