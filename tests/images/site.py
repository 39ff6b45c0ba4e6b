# SPDX-License-Identifier: Apache-2.0
"""A coordinator in this process that publishes images, and a consumer of them."""

import threading
from pathlib import Path

from coordinator.publication.publisher import Publisher
from coordinator.server.host import CoordinatorHost
from quorumseal.kernel.documents import Subject, write_file
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.kernel.trust import Trust
from quorumseal.seams.images import WantedImage
from quorumseal.value import replace
from quorumseal_addons.images.description import describe_all
from quorumseal_addons.images.publication import Registries
from tests.images.small_image import small_image
from tests.images.small_registry import SmallRegistry
from tests.stage.documents import DAY, sign, with_digest
from tests.stage.served import Served


class Site:
    """Its folder has the consumer's trust file."""

    def __init__(self, served: Served, registry: SmallRegistry, folder: Path) -> None:
        self.served, self.registry, self.folder = served, registry, folder
        self.publisher = Publisher(served.writer, [])
        self.host = CoordinatorHost(served.writer, self.publisher, Path("coordinator.toml"))
        self.prefix = registry.host
        trust = Trust(
            organisation="acme",
            root=served.state.policy.root,
            status_required=False,
            max_signed_age=DAY,
            max_witnessed_age=DAY,
        )
        (folder / "trust.json").write_bytes(write_file(trust))

    def push(self, tag: str, content: str = "", name: str = "widget") -> tuple[Subject, ...]:
        small_image(content or tag).push(self.registry.repository(name), tag)
        return next(describe_all([WantedImage(address=f"{self.registry.host}/{name}:{tag}")])).artifacts

    def commit(
        self, version: str, artifacts: tuple[Subject, ...], action: Action = Action.RELEASE
    ) -> Request:
        asked = with_digest(replace(self.served.draft(version), action=action, artifacts=artifacts))
        self.served.link("rita").submit(sign(asked, "rita"), ())
        self.served.approve(asked)
        self.served.witness()
        published = self.host.published(asked.digest)
        (self.folder / "status.json").write_bytes(published.status)
        (self.folder / published.bundle_name).write_bytes(published.bundle)
        return asked

    def work(self) -> list[str]:
        """Deliver as a coordinator that has just started, and return its troubles."""
        for outlet in Registries(self.host, [self.prefix]).outlets():
            outlet.work(threading.Event())
        return [each.reason for each in self.publisher.obstacles()]
