# SPDX-License-Identifier: Apache-2.0
"""An in-memory organization that releases images, and the files that its publisher and consumers get."""

from pathlib import Path
from typing import Any

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.oci.referrers import push_attachment
from quorumseal.statements.image_file_split import images_in
from quorumseal.verification.images import BUNDLE_TYPE
from signer_agent.home.home import trust_text
from signer_agent.inspection.images.lookup import ImageQuery
from signer_agent.inspection.images.lookup_worker import describe_all
from tests.harness.documents import MINUTE
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import InMemoryOrg
from tests.oci.fake_registry import FakeRegistry
from tests.oci.small_image import small_image


class ImageHarness:
    """Releases images in a fake registry. The harness's directory contains the consumer's trust file."""

    def __init__(self, registry: FakeRegistry, directory: Path) -> None:
        self.registry = registry
        self.directory = directory
        self.org = InMemoryOrg(at=now() - 60 * MINUTE)
        self.releases: dict[str, Request] = {}
        (directory / "trust.json").write_text(trust_text(self.org.trust))

    def push(self, tag: str, content: str = "", name: str = "widget") -> tuple[Subject, ...]:
        """Push an image, and return the artifacts with which a request lists it."""
        small_image(content or tag).push(self.registry.repository(name), tag)
        return next(describe_all([ImageQuery(address=f"{self.registry.host}/{name}:{tag}")])).artifacts

    def commit(
        self, version: str, artifacts: tuple[Subject, ...], action: Action = Action.RELEASE, **changes: Any
    ) -> Request:
        """Approve a request, and write the status file and, for a release, its bundle."""
        request = self.org.release(version, action, artifacts=artifacts, **changes)
        (self.directory / "status.json").write_bytes(self.org.status_file())
        if action.releases:
            (self.directory / f"widget@{version}.quorumseal.json").write_bytes(self.org.bundle(request))
            self.releases[version] = request
        return request

    def change_policy(self, **changes: Any) -> None:
        """Adopt a policy with these changes, and write its status file."""
        self.org.change(**changes)
        self.org.cosign_checkpoint()
        (self.directory / "status.json").write_bytes(self.org.status_file())

    def attach_bundles(self) -> None:
        """Attach each release's bundle to its images where they are, without any check."""
        for request in self.releases.values():
            for image in images_in(request.artifacts):
                repository = self.registry.repository(image.repository.partition("/")[2])
                push_attachment(repository, image.digest, BUNDLE_TYPE, self.org.bundle(request))
