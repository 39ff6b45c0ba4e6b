# SPDX-License-Identifier: Apache-2.0
"""The review accepts the images of real builders, and lists the paths that differ in umoci's trees.

The builds download packages from Debian, npm, and Maven Central.
"""

import json
import re
import shutil
import sys
import tarfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from benchmarks.costs import MEASURING_PARENT, read_cost
from tests.harness.ports import free_address
from tests.harness.process_org import ProcessOrg
from tests.oci import without_root
from tests.oci.real_builders import (
    Build,
    Builder,
    buildah,
    buildkit,
    jib,
    ko,
    push_base,
    rootless_buildah,
    run_shell,
    unpack_with_umoci,
    write_go_application,
    write_node_application,
    write_pnpm_application,
    write_python_application,
    write_shell_application,
)
from tests.signer_agent.publisher.harness import serving

pytestmark = [pytest.mark.deep("builders"), pytest.mark.timeout(1800)]

PROGRAMS = "buildah buildctl buildkitd busybox crane go javac ko mmdebstrap mvn node npm runc skopeo umoci"
SIGNERS = {"alice": "engineering", "bob": "security"}
DOCKER_GZIP = "application/vnd.docker.image.rootfs.diff.tar.gzip"
OCI_GZIP = "application/vnd.oci.image.layer.v1.tar+gzip"
OCI_ZSTD = "application/vnd.oci.image.layer.v1.tar+zstd"
MAX_LINE_OF_CHANGE = 60
MIN_PNPM_ENTRIES = 65_001
MAX_PNPM_MEMORY_MIB = 300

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
    "rootless-buildah-debian-python": (rootless_buildah(write_python_application), "debian", OCI_GZIP),
    "ko-debian-go": (ko, "debian", OCI_GZIP),
    "ko-busybox-go": (ko, "busybox", OCI_GZIP),
    "ko-empty-go": (ko, "empty", OCI_GZIP),
    "jib-debian-java": (jib, "debian", DOCKER_GZIP),
    "jib-busybox-java": (jib, "busybox", DOCKER_GZIP),
    "jib-empty-java": (jib, "empty", DOCKER_GZIP),
}
REPRODUCIBLE_BUILDERS = (jib, ko)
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

    def request(self, version: str, builder: Builder, base: str, edition: int, options: str = "") -> None:
        """Build an image without any cache from an earlier build, and request its release."""
        image = self.image(version)
        with TemporaryDirectory(dir=self.directory) as scratch:
            builder(Build(Path(scratch), base, edition, image))
        self.team.run("alice", f"request widget@{version} --image {image} --no-approve --yes {options}")

    def review(self, version: str) -> Any:
        return self.team.run("bob", f"review widget@{version} --diff --json").json

    def check_review(self, version: str, old: Mapping[str, object]) -> dict[str, object]:
        """Check that the diff lists what umoci finds, and return umoci's tree.

        Nothing may be critical. No edition changes a setting, so no field of the image may cause a warning.
        """
        review = self.review(version)
        assert list_findings(review, "critical") == []
        assert "changed-settings" not in list_warning_codes(review)

        new = unpack_with_umoci(self.image(version), self.directory)
        listed = [(file["name"], file["change"]) for file in review["diff"]["files"] if not file["about"]]
        assert sorted(listed) == compare_trees(old, new)
        return new

    def release(self, version: str) -> None:
        review = self.team.run("bob", f"review widget@{version} --json").json
        codes = list_warning_codes(review)
        options = f"--accept-warnings {','.join(codes)} --reason Checked." if codes else ""
        for name in SIGNERS:
            self.team.run(name, f"approve widget@{version} --yes {options}")

    def find_line_of_greeting(self, version: str) -> int:
        """Return the number of the line on which the diff adds the greeting of edition 2."""
        diff = self.team.run("bob", f"review widget@{version} --diff").out
        for number, line in enumerate(diff.splitlines(), start=1):
            if "Hello from edition 2" in line:
                return number
        pytest.fail(f"The diff lacks the greeting:\n{diff[:10_000]}")

    def measure_peak_mib(self, line: str) -> float:
        """Run one of Bob's commands with empty caches, and return the peak memory of its largest process."""
        for cache in "downloads", "inspected":
            shutil.rmtree(self.team.computer("bob") / ".quorumseal" / cache)

        self.team.launcher = list(MEASURING_PARENT)
        measured = self.team.run("bob", line)
        self.team.launcher = []

        exit_code, cost = read_cost(measured.out)
        assert exit_code == 0, measured.err
        assert re.search(r"[1-9][\d,]* changed", measured.text), "The review did not compare the two images."
        return cost.mib

    def fetch_layers(self, version: str) -> Any:
        """Return the descriptors of an image's layers."""
        manifest = run_shell(self.directory, f"crane manifest --platform linux/amd64 {self.image(version)}")
        return json.loads(manifest)["layers"]

    def fetch_entries(self, layer: Any) -> list[tarfile.TarInfo]:
        run_shell(self.directory, f"crane blob {self.host}/staging/widget@{layer['digest']} >layer.tar.gz")
        with tarfile.open(self.directory / "layer.tar.gz") as archive:
            return archive.getmembers()


def list_findings(review: Any, severity: str) -> list[Any]:
    return [finding for finding in review["findings"] if finding["severity"] == severity]


def list_warning_codes(review: Any) -> list[str]:
    return sorted({finding["code"] for finding in list_findings(review, "warning")})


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
    programs = [*PROGRAMS.split(), *without_root.PROGRAMS]
    if missing := [program for program in programs if not shutil.which(program)]:
        pytest.skip(f"real builders, for lack of {', '.join(missing)}")

    address = free_address()
    host = address.replace("127.0.0.1", "localhost")
    team.create_organization(SIGNERS).allow_registry(host, *SIGNERS)
    with serving(address, tmp_path, "crane", "registry", "serve", "--address", address):
        yield Pipeline(team, host, tmp_path)


@pytest.mark.parametrize(("builder", "base_name", "layer_type"), CASES.values(), ids=list(CASES))
def test_the_review_of_a_real_image_lists_what_umoci_unpacks_and_a_rebuild_has_no_false_alarm(
    pipeline: Pipeline, base_layouts: Path, builder: Builder, base_name: str, layer_type: str
) -> None:
    base = push_base(base_name, pipeline.host, base_layouts)
    pipeline.request("1.0", builder, base, edition=1)
    first = pipeline.check_review("1.0", {})
    assert pipeline.fetch_layers("1.0")[-1]["mediaType"] == layer_type
    pipeline.release("1.0")

    # A reproducible builder makes the image of version 1.0 again, which rightly causes one warning.
    is_identical = builder in REPRODUCIBLE_BUILDERS
    accept = "--accept-warnings other-version --reason Checked." if is_identical else ""
    pipeline.request("1.1", builder, base, edition=1, options=accept)
    pipeline.check_review("1.1", first)
    assert list_warning_codes(pipeline.review("1.1")) == (["other-version"] if is_identical else [])
    pipeline.team.run("bob", f"approve widget@1.1 --yes {accept}")

    # Version 1.1 lacks Alice's approval, so version 1.0 is still the baseline.
    pipeline.request("1.2", builder, base, edition=2)
    second = pipeline.check_review("1.2", first)
    assert {change for _, change in compare_trees(first, second)} == {"new", "changed", "removed"}


def test_an_image_with_the_marks_of_rootless_buildah_gets_a_diff_that_begins_with_the_changed_line(
    pipeline: Pipeline, base_layouts: Path
) -> None:
    base = push_base("busybox", pipeline.host, base_layouts)
    builder = rootless_buildah(write_shell_application)
    pipeline.request("1.0", builder, base, edition=1)
    first = pipeline.check_review("1.0", {})
    pipeline.release("1.0")

    pipeline.request("1.1", builder, base, edition=2)
    pipeline.check_review("1.1", first)
    line = pipeline.find_line_of_greeting("1.1")
    sys.stdout.write(f"The change is on line {line} of the diff.\n")
    assert line <= MAX_LINE_OF_CHANGE

    # Only the kernel's overlayfs makes these marks. Buildah 1.35 and later leave them out of the layers.
    records = set[tuple[str, str]]()
    for layer in pipeline.fetch_layers("1.1"):
        for entry in pipeline.fetch_entries(layer):
            records.update(entry.pax_headers.items())
    assert ("SCHILY.xattr.user.overlay.origin", "") in records
    assert ("SCHILY.xattr.user.overlay.impure", "y") in records


def test_an_image_with_a_large_pnpm_install_gets_a_diff_that_begins_with_the_changed_line_in_bounded_memory(
    pipeline: Pipeline, base_layouts: Path
) -> None:
    base = push_base("busybox-with-node", pipeline.host, base_layouts)
    builder = buildkit(write_pnpm_application, "oci-mediatypes=true")
    pipeline.request("1.0", builder, base, edition=1)
    first = pipeline.check_review("1.0", {})
    pipeline.release("1.0")
    pipeline.request("1.1", builder, base, edition=2)
    pipeline.check_review("1.1", first)

    # The review would read a layer only once if both versions had it.
    installed = max(pipeline.fetch_layers("1.1"), key=lambda layer: layer["size"])
    assert installed["digest"] not in [layer["digest"] for layer in pipeline.fetch_layers("1.0")]
    names = [entry.name for entry in pipeline.fetch_entries(installed)]
    sys.stdout.write(f"The layer of pnpm has {len(names):,} entries.\n")
    assert len(names) >= MIN_PNPM_ENTRIES
    assert any(name.startswith("app/node_modules/.pnpm/") for name in names)
    assert any(name.startswith("root/.local/share/pnpm/store/") for name in names)

    line = pipeline.find_line_of_greeting("1.1")
    warnings = list_warning_codes(pipeline.review("1.1"))
    sys.stdout.write(f"The change is on line {line} of the diff, and the warnings are {warnings}.\n")
    assert line <= MAX_LINE_OF_CHANGE

    for command in "review widget@1.1", "review widget@1.1 --diff":
        peak_mib = pipeline.measure_peak_mib(command)
        sys.stdout.write(f"The largest process of `{command}` needed {peak_mib:.0f} MiB.\n")
        assert peak_mib <= MAX_PNPM_MEMORY_MIB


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
