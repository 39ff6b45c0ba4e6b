# SPDX-License-Identifier: Apache-2.0
"""A lab's mail server, which requires STARTTLS and the password ``hunter2``, and prints each message.

Its arguments are the address to listen on, its certificate, and its key.
"""

import signal
import ssl
import sys

from aiosmtpd.controller import Controller
from aiosmtpd.handlers import Debugging
from aiosmtpd.smtp import AuthResult


def serve(host: str, certificate: str, key: str) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    Controller(
        Debugging(sys.stdout),
        hostname=host,
        port=587,
        tls_context=tls,
        auth_required=True,
        authenticator=lambda *given: AuthResult(success=given[-1].password == b"hunter2", handled=False),
    ).start()
    signal.pause()


if __name__ == "__main__":
    serve(*sys.argv[1:])
