# SPDX-License-Identifier: Apache-2.0
"""Runs the real Vault, registry, Rekor, and Fulcio on the loopback interface for signing tools."""

import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager

import pytest

from quorumseal.frozen import Frozen, replace
from tests.harness.documents import subject
from tests.harness.ports import free_address
from tests.harness.waiting import eventually
from tests.release_key.platform_signing.formats import PackageFormat
from tests.release_key.platform_signing.harness import SigningHarness, find_missing, open_workshop
from tests.release_key.platform_signing.releases import Releases


class Service(Frozen, kw_only=True):
    """Its lines run in ``signing``. All lines find its port in the variable of its name."""

    name: str
    keys: str = ""
    serve: str
    """``$SPARE`` and ``$METRICS`` are two more free ports."""


REGISTRY = Service(name="REGISTRY", serve="crane registry serve --address 127.0.0.1:$REGISTRY")
REPOSITORY = 'echo "widget localhost:$REGISTRY/widget" >repositories'
IMAGES = """
for tag in approved other; do
    echo $tag >content; tar -cf layer.tar content
    crane append --oci-empty-base -f layer.tar -t localhost:$REGISTRY/widget:$tag >$tag
done
crane manifest "$(cat approved)" >manifest; cp approved image; echo notes >../dist/notes.txt
"""
"""A verifier is asked about the address in ``build/image``."""
ARCHIVE = "echo hello >hello; python -m zipfile -c ../dist/widget.zip hello"


def key_in_vault(name: str, kind: str) -> str:
    return f"""vault write -f transit/keys/{name} type={kind}
        vault read -format=json transit/keys/{name} >{name}.json
        python -c 'import json; print(json.load(open(0))["data"]["keys"]["1"]["public_key"])' \\
            <{name}.json >{name}.pub"""


@contextmanager
def open_signer(
    kind: PackageFormat, environment: Mapping[str, str], *services: Service
) -> Iterator[SigningHarness]:
    """Yield a workshop that has built what is to be signed."""
    if missing := find_missing([kind]):
        pytest.skip(f"{kind.name}, for lack of {', '.join(missing)}")
    with open_workshop(**environment) as workshop, ExitStack() as stack:
        for service in services:
            stack.enter_context(serving(service, workshop))
        workshop.prepare([kind])
        yield workshop


def check_file(kind: PackageFormat, workshop: SigningHarness) -> None:
    releases = Releases(workshop)
    releases.sign()
    workshop.check_verifier(kind)
    releases.check_errors()


def check_image(kind: PackageFormat, workshop: SigningHarness) -> None:
    """Other bytes are here an image that takes the tag after the approval."""
    tagged = f"localhost:{workshop.environment['REGISTRY']}/widget:approved"
    image = subject("widget-image", (workshop.directory / "build/manifest").read_bytes())
    releases = Releases(workshop, [replace(image, uri=f"oci://{tagged}")])
    workshop.run('crane tag "$(cat other)" approved', "build")
    workshop.check_unsigned(kind)
    releases.sign()
    workshop.run(kind.verify, "signed")
    workshop.run("cp other image", "build")
    releases.check_errors()
    workshop.check_unsigned(kind)


@contextmanager
def serving(service: Service, workshop: SigningHarness) -> Iterator[None]:
    port, spare, metrics = (free_address().partition(":")[2] for _ in range(3))
    workshop.environment[service.name] = port
    workshop.run(service.keys, "signing")
    log = workshop.directory / f"{service.name}.log"
    with (
        log.open("w") as written,
        subprocess.Popen(
            ["sh", "-c", f"exec {service.serve}"],
            cwd=workshop.directory / "signing",
            env=workshop.environment | {"SPARE": spare, "METRICS": metrics},
            stdout=written,
            stderr=written,
        ) as server,
    ):
        try:
            eventually(
                lambda: _is_listening(int(port)) or server.poll() is not None, f"the server that writes {log}"
            )
            assert server.poll() is None, log.read_text()
            yield
        finally:
            server.kill()
            sys.stdout.write(log.read_text())  # Pytest shows this if the test fails.


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
