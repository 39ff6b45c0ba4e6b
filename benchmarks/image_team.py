# SPDX-License-Identifier: Apache-2.0
"""A team that releases container images from a real registry, which needs crane and docker-registry."""

import json
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.reviews import sign_despite_warnings
from tests.harness.ports import free_address
from tests.harness.process_org import THREE, ProcessOrg, open_process_org
from tests.signer_agent.publisher.harness import serving


class ImageTeam:
    """Alice requests the images of the product shop, and Bob and Carol approve them."""

    def __init__(self, org: ProcessOrg, registry: str) -> None:
        self.org = org
        self._repository = f"{registry}/staging/shop"

    def address_of(self, version: str) -> str:
        return f"{self._repository}:{version}"

    def request(self, version: str, layers: Sequence[Path]) -> str:
        """Push an image with these layers, request its release, and return the name of that release."""
        address = self.address_of(version)
        layer_options = [f"--new_layer={layer}" for layer in layers]
        _run_crane("append", "--oci-empty-base", "--new_tag", address, *layer_options)

        settings = [
            "--set-platform=linux/amd64",
            "--user=nobody",
            "--workdir=/app",
            "--exposed-ports=8000/tcp",
        ]
        settings += ["--entrypoint=gunicorn,shop.wsgi", "--env=PATH=/usr/local/bin:/usr/bin"]
        settings += [f"--env=APP_VERSION={version}", f"--label=org.opencontainers.image.version={version}"]
        _run_crane("mutate", *settings, address)

        release = f"shop@{version}"
        sign_despite_warnings(self.org, "alice", f"request {release} --image {address} --no-approve")
        return release

    def approve(self, release: str) -> None:
        for approver in THREE:
            sign_despite_warnings(self.org, approver, f"approve {release}")


@contextmanager
def open_image_team() -> Iterator[ImageTeam]:
    """Run a coordinator and a registry, and delete their files afterward."""
    with TemporaryDirectory() as registry, TemporaryDirectory() as computers:
        address = free_address()
        storage = {"filesystem": {"rootdirectory": registry}}
        settings = Path(registry, "registry.yml")
        settings.write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": address}}))

        with (
            serving(address, Path(registry), "docker-registry", "serve", settings),
            open_process_org(Path(computers)) as org,
        ):
            org.create_organization(options="--product shop")
            org.allow_registry(address, *THREE)
            yield ImageTeam(org, address)


def _run_crane(*arguments: str) -> None:
    ended = subprocess.run(["crane", *arguments], capture_output=True, text=True, check=False)
    if ended.returncode:
        raise RuntimeError(f"crane {arguments[0]} exited with code {ended.returncode}:\n{ended.stderr}")
