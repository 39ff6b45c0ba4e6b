# SPDX-License-Identifier: Apache-2.0
"""The review accepts the images of real builders, and lists the paths that differ in umoci's trees.

The builds download packages from Debian, npm, and Maven Central.
"""

import json
import shutil
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from tests.harness.ports import free_address
from tests.harness.process_org import ProcessOrg
from tests.oci.real_builders import (
    Build,
    Builder,
    buildah,
    buildkit,
    jib,
    ko,
    push_base,
    run_shell,
    unpack_with_umoci,
    write_go_application,
    write_node_application,
    write_python_application,
)
from tests.signer_agent.publisher.harness import serving

pytestmark = [pytest.mark.deep("builders"), pytest.mark.timeout(1800)]

PROGRAMS = "buildah buildctl buildkitd busybox crane go javac ko mmdebstrap mvn node npm runc skopeo umoci"
SIGNERS = {"alice": "engineering", "bob": "security"}
DOCKER_GZIP = "application/vnd.docker.image.rootfs.diff.tar.gzip"
OCI_GZIP = "application/vnd.oci.image.layer.v1.tar+gzip"
OCI_ZSTD = "application/vnd.oci.image.layer.v1.tar+zstd"

# Each case has a builder, a base, and the media type that shows that the builder obeyed its options.
CASES = {
    "buildkit-debian-python": (buildkit(write_python_application, "oci-mediatypes=true"), "debian", OCI_GZIP),
    "buildkit-busybox-node": (
        buildkit(write_node_application, "oci-mediatypes=true,compression=zstd"),
        "busybox-with-node",
        OCI_ZSTD,
    ),
    "buildkit-empty-go": (buildkit(write_go_application, "oci-mediatypes=true"), "empty", OCI_GZIP),
    "buildah-debian-python": (
        buildah(write_python_application, driver="overlay", image_format="oci", compression="gzip"),
        "debian",
        OCI_GZIP,
    ),
    "buildah-busybox-node": (
        buildah(write_node_application, driver="vfs", image_format="docker", compression="gzip"),
        "busybox-with-node",
        DOCKER_GZIP,
    ),
    "buildah-empty-go": (
        buildah(write_go_application, driver="overlay", image_format="oci", compression="zstd"),
        "empty",
        OCI_ZSTD,
    ),
    "ko-debian-go": (ko, "debian", OCI_GZIP),
    "ko-busybox-go": (ko, "busybox", OCI_GZIP),
    "ko-empty-go": (ko, "empty", OCI_GZIP),
    "jib-debian-java": (jib, "debian", DOCKER_GZIP),
    "jib-busybox-java": (jib, "busybox", DOCKER_GZIP),
    "jib-empty-java": (jib, "empty", DOCKER_GZIP),
}
LAZY_BUILDERS = {
    "estargz": buildkit(write_go_application, "oci-mediatypes=true,compression=estargz"),
    "zstd-chunked": buildah(
        write_go_application, driver="overlay", image_format="oci", compression="zstd:chunked"
    ),
}


@dataclass(frozen=True)
class Pipeline:
    """Builds images into a registry, and has a team of two review them as versions of widget."""

    team: ProcessOrg
    host: str
    directory: Path

    def image(self, version: str) -> str:
        return f"{self.host}/staging/widget:{version}"

    def request(self, version: str, builder: Builder, base: str, edition: int) -> None:
        """Build an image without any cache from an earlier build, and request its release."""
        with TemporaryDirectory(dir=self.directory) as scratch:
            builder(Build(Path(scratch), base, edition, self.image(version)))
        self.team.run("alice", f"request widget@{version} --image {self.image(version)} --no-approve --yes")

    def review(self, version: str) -> Any:
        return self.team.run("bob", f"review widget@{version} --diff --json").json

    def check_review(self, version: str, old: Mapping[str, object]) -> dict[str, object]:
        """Check that nothing is critical and that the diff lists what umoci finds. Return umoci's tree."""
        review = self.review(version)
        assert list_findings(review, "critical") == []

        new = unpack_with_umoci(self.image(version), self.directory)
        listed = [(file["name"], file["change"]) for file in review["diff"]["files"] if not file["about"]]
        assert sorted(listed) == compare_trees(old, new)
        return new

    def release(self, version: str) -> None:
        review = self.team.run("bob", f"review widget@{version} --json").json
        codes = {finding["code"] for finding in list_findings(review, "warning")}
        options = f"--accept-warnings {','.join(codes)} --reason Checked." if codes else ""
        for name in SIGNERS:
            self.team.run(name, f"approve widget@{version} --yes {options}")

    def read_last_layer_type(self, version: str) -> str:
        manifest = run_shell(self.directory, f"crane manifest --platform linux/amd64 {self.image(version)}")
        return str(json.loads(manifest)["layers"][-1]["mediaType"])


def list_findings(review: Any, severity: str) -> list[Any]:
    return [finding for finding in review["findings"] if finding["severity"] == severity]


def compare_trees(old: Mapping[str, object], new: Mapping[str, object]) -> list[tuple[str, str]]:
    changes = [(path, "new") for path in new.keys() - old.keys()]
    changes += [(path, "removed") for path in old.keys() - new.keys()]
    changes += [(path, "changed") for path in old.keys() & new.keys() if old[path] != new[path]]
    return sorted(changes)


@pytest.fixture(scope="session")
def base_layouts(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("bases")


@pytest.fixture
def pipeline(team: ProcessOrg, tmp_path: Path) -> Iterator[Pipeline]:
    if missing := [program for program in PROGRAMS.split() if not shutil.which(program)]:
        pytest.skip(f"real builders, for lack of {', '.join(missing)}")

    address = free_address()
    host = address.replace("127.0.0.1", "localhost")
    team.create_organization(SIGNERS).allow_registry(host, *SIGNERS)
    with serving(address, tmp_path, "crane", "registry", "serve", "--address", address):
        yield Pipeline(team, host, tmp_path)


@pytest.mark.parametrize(("builder", "base_name", "layer_type"), CASES.values(), ids=list(CASES))
def test_the_review_of_a_real_image_lists_what_umoci_unpacks_and_a_rebuild_needs_only_yes(
    pipeline: Pipeline, base_layouts: Path, builder: Builder, base_name: str, layer_type: str
) -> None:
    base = push_base(base_name, pipeline.host, base_layouts)
    pipeline.request("1.0", builder, base, edition=1)
    first = pipeline.check_review("1.0", {})
    assert pipeline.read_last_layer_type("1.0") == layer_type
    pipeline.release("1.0")

    pipeline.request("1.1", builder, base, edition=1)
    pipeline.check_review("1.1", first)
    pipeline.team.run("bob", "approve widget@1.1 --yes")

    # Version 1.1 lacks Alice's approval, so version 1.0 is still the baseline.
    pipeline.request("1.2", builder, base, edition=2)
    second = pipeline.check_review("1.2", first)
    assert {change for _, change in compare_trees(first, second)} == {"new", "changed", "removed"}


@pytest.mark.parametrize("builder", LAZY_BUILDERS.values(), ids=list(LAZY_BUILDERS))
def test_layers_for_lazy_pulling_are_critical_and_the_advice_is_to_use_plain_layers(
    pipeline: Pipeline, builder: Builder
) -> None:
    pipeline.request("1.0", builder, "scratch", edition=1)

    (finding,) = list_findings(pipeline.review("1.0"), "critical")
    refusal = pipeline.team.run("bob", "approve widget@1.0 --yes", exit_code=None)

    assert finding["code"] == "unreadable"
    assert "as in eStargz and zstd:chunked" in finding["message"]
    assert "plain gzip or zstd layers" in refusal.text
    assert "Nothing was signed" in refusal.text
