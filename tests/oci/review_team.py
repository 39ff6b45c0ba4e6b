# SPDX-License-Identifier: Apache-2.0
"""A team that pushes images and charts to a fake registry, and reviews them with the real commands."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.oci.image import hash_of
from quorumseal.oci.registry import FetchedManifest
from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.images.lookup import ImageQuery
from signer_agent.inspection.images.lookup_worker import describe_all
from tests.harness.cli_org import CliOrg
from tests.oci.fake_registry import FakeRegistry
from tests.oci.hostile_images import ImageDraft, LayerDraft
from tests.oci.small_image import PLATFORMS, small_image
from tests.signer_agent.inspection.archives import directory, entry, tar

CONFIG = {"User": "app", "Env": ["APP_VERSION=1.0", "PATH=/bin"], "Labels": {"revision": "1"}}


def base(openssl: str = "3.0.15", libraries: int = 1) -> bytes:
    binaries = [entry(f"lib/{number}.so", b"\0\0\0" + openssl.encode()) for number in range(libraries)]
    return tar(entry("var/lib/dpkg/status", f"Package: libssl3\nVersion: {openssl}\n"), *binaries)


def app(timeout: int = 30, *more: bytes) -> bytes:
    return tar(directory("app"), entry("app/main.py", f"TIMEOUT = {timeout}\n"), *more)


class Team:
    """An organization whose approver, Alice, may contact the registry."""

    def __init__(self, people: CliOrg, registry: FakeRegistry) -> None:
        self.people = people
        self.registry = registry
        self.allow(f"oci://{registry.host}")

    def allow(self, *prefixes: str, who: str = "alice") -> None:
        home = self.people.agent_factory.home(who)
        home.write_settings(replace(home.read_settings(), registries=prefixes))

    def push(
        self,
        version: str,
        layers: Sequence[bytes] = (),
        *,
        on_arm: Sequence[bytes] = (),
        platforms: Sequence[str] = PLATFORMS,
        config: Mapping[str, Any] = CONFIG,
    ) -> dict[str, Any]:
        """Push an image, and return the fields of a request for it."""
        entries = []
        for platform in platforms:
            own = on_arm if on_arm and platform == "linux/arm64" else layers
            part = small_image(platforms=[platform], layers=own or [base(), app()], config={"config": config})
            part.place(self.registry, "part")
            entries += part.index.read()["manifests"]
        small_image(index={"manifests": entries}).place(self.registry, version)

        (described,) = describe_all([ImageQuery(address=f"{self.registry.host}/widget:{version}")])
        return {"version": version, "artifacts": described.artifacts}

    def update(self, *layers: bytes, old: Sequence[bytes] = (), **options: Any) -> None:
        """Release 1.0, and request 1.1 with these layers."""
        self.people.org.release(**self.push("1.0", old))
        self.people.org.submit_request(**self.push("1.1", layers, **options))

    def warnings(self, options: str = "") -> dict[str, str]:
        findings = self.people.run("alice", f"review widget@1.1 --json {options}").json["findings"]
        warnings = [finding for finding in findings if finding["severity"] in ("warning", "critical")]
        return {warning["code"]: warning["severity"] for warning in warnings}

    def diff(self, options: str = "") -> str:
        """Return the diff without the review that follows it."""
        return self.people.run("alice", f"review widget@1.1 --diff {options}").out.partition("○ widget 1.1")[
            0
        ]

    def downloads(self, layer: bytes) -> int:
        return sum(request.endswith(f"/blobs/{digest_of(layer)}") for request, _ in self.registry.heard)

    @property
    def cache(self) -> Path:
        return self.people.agent_factory.home("alice").downloads_directory


def push_chart(team: Team, version: str, layers: Sequence[bytes], **files: bytes) -> dict[str, Any]:
    """Push an OCI artifact, and return the fields of a request for it and for files that Alice has."""
    blobs = [LayerDraft(layer, "application/vnd.cncf.helm.chart.content.v1.tar+gzip") for layer in layers]
    config = dict.fromkeys(("os", "architecture", "config", "rootfs")) | {"version": version}
    chart = ImageDraft(blobs, config=config, config_type="application/vnd.cncf.helm.config.v1+json")
    top = chart.write_top_descriptor()
    team.registry.blobs |= chart.files
    for reference in version, top["digest"]:
        manifest = FetchedManifest(data=chart.files[top["digest"]], media_type=top["mediaType"])
        team.registry.manifests["widget", reference] = manifest

    (described,) = describe_all([ImageQuery(address=f"{team.registry.host}/widget:{version}")])
    artifacts = list(described.artifacts)
    for stem, data in files.items():
        suffix = "tgz" if data.startswith(b"\x1f\x8b") else "tar"
        name = f"{stem}-{version}.{suffix}"
        Path(name).write_bytes(data)
        artifacts.append(Subject(name=name, digest=hash_of(digest_of(data))))
    return {"version": version, "artifacts": tuple(artifacts)}
