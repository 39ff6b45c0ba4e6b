# SPDX-License-Identifier: Apache-2.0
"""Checks that the review lists the file system that real container runtimes unpack, for random layers.

The comparison tolerates only these differences, which docs/reference/findings.md names among its limits:

* The mode and the owner of the root directory. containerd ignores them, and Buildah has its own default.
* The two marks of rootless Buildah, which the review does not list.
* A device that is absent for the runtime without root, if nothing else is at its path.

Docker adds or mounts directories such as ``/etc`` and ``/proc``. The comparison skips them, and no stack
has one.

A runtime that cannot unpack an image runs nothing, so such images are counted separately.
"""

import gzip
import os
import shutil
import sys
import tarfile
from collections.abc import Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from subprocess import CalledProcessError
from tempfile import TemporaryDirectory
from typing import Final

import pytest

from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.contents import image_file_system
from signer_agent.inspection.formats import image_layer
from tests.oci.hostile_images import LAYER, ImageDraft, LayerDraft
from tests.oci.polyglot_layers import hide_in_gzip
from tests.oci.random_layers import (
    find_files,
    has_device,
    has_useless_whiteout,
    has_user_attribute,
    make_stack,
)
from tests.oci.real_runtimes import (
    DOCKER_STORES,
    PROGRAMS,
    ROOTLESS,
    RUNTIMES,
    Docker,
    Tree,
    start_docker,
    write_layout,
)
from tests.signer_agent.inspection.archives import directory, entry, hard_link, tar, zstd

pytestmark = [
    pytest.mark.deep("builders"),
    pytest.mark.skipif(
        not all(map(shutil.which, PROGRAMS)), reason=f"for lack of one of {', '.join(PROGRAMS)}"
    ),
    pytest.mark.skipif(os.geteuid() != 0, reason="for lack of root, which mounts overlayfs"),
]

SLOW_RUNTIMES: Final = ("docker-classic", "docker-containerd", "podman")
"""These runtimes create a container for each stack, so they get fewer stacks."""
FAST_RUNTIMES: Final = tuple(runtime for runtime in RUNTIMES if runtime not in SLOW_RUNTIMES)


def find_differences(listed: Tree, unpacked: Tree, *, has_root: bool) -> dict[str, str]:
    """Describe each path that differs. A listed mode such as "0700 or 0755" matches either mode."""
    differences = {}
    for path in (listed.keys() | unpacked.keys()) - {"/"}:
        ours = listed.get(path)
        real = unpacked.get(path)
        if not has_root and ours and ours.link == "a device" and real is None:
            continue
        if not (ours and real and ours.has_contents_of(real) and real.mode in ours.mode.split(" or ")):
            differences[path] = f"listed as {ours}, but unpacked as {real}"
    return differences


def compare(
    stacks: Mapping[int, list[bytes]], runtimes: Collection[str] = RUNTIMES
) -> dict[str, dict[int, dict[str, str]]]:
    """Return the differences for each runtime, and for each stack that the runtime can unpack."""
    results: dict[str, dict[int, dict[str, str]]] = {runtime: {} for runtime in runtimes}
    # The path of pytest's temporary directory can be too long for containerd's socket. Buildah makes the path
    # an image name, in which no part may end with an underscore.
    with TemporaryDirectory(suffix="runtimes") as temporary, ExitStack() as running:
        layout = Path(temporary, "layout")
        write_layout(layout, stacks)
        unpackers = {}
        for runtime in runtimes:
            start = RUNTIMES[runtime]
            Path(temporary, runtime).mkdir()
            unpackers[runtime] = running.enter_context(start(layout, Path(temporary, runtime)))

        def compare_stack(number: int) -> None:
            listed = find_files(stacks[number])
            assert listed
            for runtime, unpack in unpackers.items():
                try:
                    unpacked = unpack(number)
                except CalledProcessError as error:
                    sys.stdout.write(f"{runtime} cannot unpack stack {number}: {error.stderr}")
                    continue
                results[runtime][number] = find_differences(listed, unpacked, has_root=runtime != ROOTLESS)
                for path, difference in results[runtime][number].items():
                    sys.stdout.write(f"{runtime} differs for stack {number}: {path} is {difference}\n")

        with ThreadPoolExecutor(6) as pool:
            list(pool.map(compare_stack, stacks))
    return results


def list_differing_paths(stack: list[bytes]) -> dict[str, list[str]]:
    """Return the paths that differ for each runtime that has any. Every runtime must unpack the stack."""
    results = compare({0: stack})
    return {runtime: sorted(stacks[0]) for runtime, stacks in results.items() if stacks[0]}


@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    ("runtimes", "seeds", "min_unpacked", "min_with_feature"),
    [(FAST_RUNTIMES, range(2000, 2340), 300, 75), (SLOW_RUNTIMES, range(2000, 2140), 120, 30)],
    ids=["containerd, Buildah, and umoci", "Docker and Podman"],
)
def test_every_runtime_unpacks_an_accepted_stack_to_the_listed_files(
    runtimes: Collection[str], seeds: range, min_unpacked: int, min_with_feature: int
) -> None:
    accepted = {seed: make_stack(seed) for seed in seeds}
    results = compare(accepted, runtimes)
    unpacked = {runtime: len(stacks) for runtime, stacks in results.items()}
    sys.stdout.write(f"Of {len(seeds)} stacks, the runtimes unpacked {unpacked}.\n")

    for runtime, stacks in results.items():
        assert {seed: differences for seed, differences in stacks.items() if differences} == {}, runtime

    unpacked_by_all = [seed for seed in seeds if all(seed in stacks for stacks in results.values())]
    sys.stdout.write(f"Every runtime unpacked {len(unpacked_by_all)} stacks.\n")
    assert len(unpacked_by_all) >= min_unpacked

    for has_feature in has_device, has_useless_whiteout, has_user_attribute:
        count = sum(has_feature(accepted[seed]) for seed in unpacked_by_all)
        sys.stdout.write(f"{has_feature.__name__} is true for {count} of those stacks.\n")
        assert count >= min_with_feature, has_feature.__name__


def test_the_comparison_fails_for_random_stacks_without_the_rules_for_whiteouts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(image_layer, "_check_whiteouts", lambda *_: None)
    results = compare({seed: make_stack(seed) for seed in range(10)})
    assert any(differences for stacks in results.values() for differences in stacks.values())


def test_only_containerd_with_overlayfs_restores_the_mode_of_a_deleted_directory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    stack = [
        tar(directory("a"), directory("a/b", 0o777)),
        tar(directory("a"), entry("a/.wh..wh..opq")),
        tar(entry("a/b/c")),
    ]
    assert find_files(stack) is None

    monkeypatch.setattr(image_file_system, "_check_implied_modes", lambda *_: None)
    assert list_differing_paths(stack) == {"containerd-overlayfs": ["/a/b/"], "docker-containerd": ["/a/b/"]}


def test_only_the_runtime_without_root_keeps_a_directory_that_a_device_hides(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    device = tarfile.TarInfo("a")
    device.type = tarfile.CHRTYPE
    device.devmajor, device.devminor = 1, 3
    stack = [tar(directory("a"), entry("a/hidden")), tar(device.tobuf())]
    assert find_files(stack) is None

    monkeypatch.setattr(image_file_system, "_check_devices", lambda *_: None)
    assert list_differing_paths(stack) == {ROOTLESS: ["/a/", "/a/hidden"]}


def test_only_overlayfs_lists_the_name_of_a_whiteout_in_a_new_directory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    stack = [tar(directory("a")), tar(directory("b"), entry("b/.wh.hidden"))]
    assert find_files(stack) is None

    monkeypatch.setattr(image_file_system, "_check_whiteout_directories", lambda *_: None)
    with_overlayfs = RUNTIMES.keys() - {"containerd-native", "buildah-vfs", "umoci"}
    assert list_differing_paths(stack) == {runtime: ["/b/hidden"] for runtime in with_overlayfs}


# Images as the base of `docker build`, in which BuildKit downloads and unpacks the layers instead of Docker

DOCKERFILES: Final = {
    "FROM": "FROM {base}\nCOPY Dockerfile /etc/\n",  # The comparison ignores /etc, which Docker fills.
    "COPY --from": "FROM scratch\nCOPY --from={base} / /\n",
}


@pytest.fixture
def docker(store: str) -> Iterator[Docker]:
    """Yield a new daemon, because BuildKit would reuse a layer that an earlier test has unpacked."""
    with TemporaryDirectory() as temporary, start_docker(store, Path(temporary)) as started:
        yield started


def build_from(docker: Docker, instruction: str, layers: list[LayerDraft]) -> Tree:
    """Build an image from a base that has these layers, and return the files of its container."""
    draft = ImageDraft(layers, settings={})
    base = docker.publish(draft.write_top_descriptor()["digest"], draft.files)
    return docker.read_container(docker.build(DOCKERFILES[instruction].format(base=base)))


@pytest.mark.parametrize("instruction", DOCKERFILES)
@pytest.mark.parametrize("store", DOCKER_STORES)
def test_docker_build_gets_the_listed_files_from_an_honest_base(docker: Docker, instruction: str) -> None:
    lower = tar(
        *(directory("app"), entry("app/main.sh", "old\n"), entry("app/deleted")),
        *(directory("data", 0o700), entry("data/old")),
    )
    middle = tar(
        *(directory("app"), entry("app/.wh.deleted"), entry("app/main.sh", "new\n", mode=0o4755)),
        *(directory("data", 0o750), entry("data/.wh..wh..opq"), entry("data/new", "new\n")),
        hard_link("data/copy", "data/new"),
    )
    upper = tar(entry("start", kind=tarfile.SYMTYPE, link="app/main.sh"))
    listed = find_files([lower, middle, upper])
    assert listed
    assert listed.keys() == {"/", "/app/", "/app/main.sh", "/data/", "/data/copy", "/data/new", "/start"}

    layers = [
        LayerDraft(gzip.compress(lower), f"{LAYER}+gzip", diff_id=digest_of(lower)),
        LayerDraft(zstd(middle), f"{LAYER}+zstd", diff_id=digest_of(middle)),
        LayerDraft(upper),
    ]
    assert find_differences(listed, build_from(docker, instruction, layers), has_root=True) == {}


@pytest.mark.parametrize("has_blank_checksum", [False, True], ids=["ordinary checksum", "blank checksum"])
@pytest.mark.parametrize("instruction", DOCKERFILES)
@pytest.mark.parametrize(("store", "unpacked"), [("classic", "/shown"), ("containerd", "/hidden")])
def test_docker_build_can_unpack_an_archive_in_a_gzip_header_so_the_review_refuses_the_layer(
    docker: Docker, instruction: str, unpacked: str, has_blank_checksum: bool, tmp_path: Path
) -> None:
    shown = tar(entry("shown"))
    blob = hide_in_gzip(shown, tar(entry("hidden")), has_blank_checksum=has_blank_checksum)
    assert gzip.decompress(blob) == shown

    declared_as_plain = LayerDraft(blob, LAYER, diff_id=digest_of(shown))
    assert build_from(docker, instruction, [declared_as_plain]).keys() == {"/", unpacked}

    (tmp_path / "layer").write_bytes(blob)
    with (tmp_path / "layer").open("rb") as file:
        inventory = image_layer.read_layer(file.fileno(), digest_of(shown), 60)
    assert "could also be read as another format" in inventory.incomplete
