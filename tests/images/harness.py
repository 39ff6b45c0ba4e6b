# SPDX-License-Identifier: Apache-2.0
"""An in-process coordinator that publishes images, and a consumer who verifies the images."""

import threading
from pathlib import Path

from coordinator.publication.bundle_writer import BundleWriter
from coordinator.server.addon_host import CoordinatorHost
from quorumseal.addon_api.image_lookup import ImageQuery
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject, write_file
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.kernel.trust_file import TrustFile
from quorumseal_addons.images.lookup_worker import describe_all
from quorumseal_addons.images.publication import RegistryExporter
from tests.harness.documents import DAY, sign, with_digest
from tests.harness.grpc_org import GrpcOrg
from tests.images.fake_registry import FakeRegistry
from tests.images.small_image import small_image


class ImageHarness:
    """Releases images to a fake registry. The harness's directory contains the consumer's trust file."""

    def __init__(self, served: GrpcOrg, registry: FakeRegistry, directory: Path) -> None:
        self.served, self.registry, self.directory = served, registry, directory
        self.publisher = BundleWriter(served.writer, [])
        self.host = CoordinatorHost(served.writer, self.publisher, Path("coordinator.toml"))
        self.prefix = registry.host
        trust = TrustFile(
            organisation="acme",
            root=served.state.policy.root,
            status_required=False,
            max_signed_age=DAY,
            max_witnessed_age=DAY,
        )
        (directory / "trust.json").write_bytes(write_file(trust))

    def push(self, tag: str, content: str = "", name: str = "widget") -> tuple[Subject, ...]:
        small_image(content or tag).push(self.registry.repository(name), tag)
        return next(describe_all([ImageQuery(address=f"{self.registry.host}/{name}:{tag}")])).artifacts

    def commit(
        self, version: str, artifacts: tuple[Subject, ...], action: Action = Action.RELEASE
    ) -> Request:
        asked = with_digest(replace(self.served.draft(version), action=action, artifacts=artifacts))
        self.served.link("rita").submit(sign(asked, "rita"), ())
        self.served.approve(asked)
        self.served.witness()
        published = self.host.published(asked.digest)
        (self.directory / "status.json").write_bytes(published.status)
        (self.directory / published.bundle_name).write_bytes(published.bundle)
        return asked

    def work(self) -> list[str]:
        """Run the exporters as a newly started coordinator would, and return the reported failures."""
        for outlet in RegistryExporter(self.host, [self.prefix]).exporters():
            outlet.work(threading.Event())
        return [error.reason for error in self.publisher.obstacles()]
