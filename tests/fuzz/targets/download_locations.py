# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the handling of untrusted locations: files in a download directory, and a registry's URLs."""

import os
import socket
import time
from base64 import b64encode
from collections.abc import Iterator
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from posixpath import normpath
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch
from urllib.parse import unquote

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.documents import read_payload, write_payload
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerificationInput
from quorumseal.oci.reference import read_reference
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.system.http_client import HttpClient, HttpRequestError
from quorumseal.verification.bundle_discovery import SUFFIX, check_bundle_name, find_bundles
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.items import CannotTellError
from tests.fuzz.target import Target, check_honest, refusing
from tests.fuzz.targets.http_exchanges import NEXT, listening, ok
from tests.harness.documents import ARTIFACT, START, request, subject
from tests.harness.example_org import FIRST

_OWN: Final = "https://files.acme.example/releases"
_REQUEST: Final = write_payload(request("rita", FIRST.policy, START))


def _search_directory(data: bytes) -> None:
    """Search a directory with an honest bundle and a second one, whose name and request are in the input."""
    line, _, payload = data.partition(b"\n")
    name = os.fsdecode(line[:200].replace(b"/", b"").replace(b"\0", b""))
    inputs = VerificationInput(files=(ArtifactFile(path=ARTIFACT, sha256=subject().digest.sha256),))
    with TemporaryDirectory() as directory:
        other = Path(directory, name + SUFFIX)
        honest = Path(directory, "z" * 201 + SUFFIX)
        for path, said in (other, payload), (honest, _REQUEST):
            path.write_bytes(b'{"payload":"%b"}' % b64encode(said))
        found = find_bundles(directory, inputs)
    check_honest(str(honest) in found, found)
    check_bundle_name(str(other), read_payload(_REQUEST, Request))


def _download(data: bytes) -> None:
    """Download from the input's URL, with responses from servers that are all in the signer's network."""
    address, _, answers = data.partition(NEXT)
    with listening(answers) as calls:
        connect = HttpClient.open_socket

        def open_socket(
            client: HttpClient, host: str, port: int, _: object
        ) -> AbstractContextManager[socket.socket]:
            if client.check_address:
                client.check_address("10.0.0.1")
            return connect(client, host, port)

        try:
            # The monitor reports a ``ValueError``, which an invalid URL causes, as an unreadable registry.
            with patch.object(HttpClient, "open_socket", open_socket), suppress(ValueError):
                url = address.decode(errors="replace")
                deadline = time.monotonic() + 60
                Fetcher([_OWN], {}).get(url, {}, deadline=deadline, max_bytes=1 << 20)
        finally:
            for to in (recorded_request.address for recorded_request in calls):
                path = normpath(unquote(unquote(to.target.partition("?")[0])).replace("\\", "/"))
                check_honest(to.secure and f"https://{to.authority}{path}/".startswith(f"{_OWN}/"), to.target)


def _read_reference(data: bytes) -> None:
    reference = read_reference(data.decode(errors="replace"))
    with suppress(QuorumsealError):  # with its registry's name it may be too long
        check_honest(read_reference(str(reference)) == reference, reference)


def read_place(data: bytes) -> None:
    """Run one input, whose first byte selects the directory search or the download."""
    (_search_directory, _download, _read_reference)[sum(data[:1]) % 3](data[1:])


def places() -> Iterator[bytes]:
    yield from (b"0%b\n%b" % (name, _REQUEST) for name in (b"widget%401.0 (1)", b"widget-v1.0"))
    for place in b"1.0/%2e/a?b#c", b"//files.acme.example/releases/a":
        yield b"1" + NEXT.join([_OWN.encode(), b"HTTP/1.1 302\r\nLocation: %b\r\n\r\n" % place, ok("a")])
    yield from (b"2widget", b"2[::1]:5000/a/b-c:1.0@" + digest_of(b"").encode())


TARGETS: Final = {
    "places": Target(refusing(read_place, HttpRequestError, CannotTellError, QuorumsealError), places)
}
