# SPDX-License-Identifier: Apache-2.0
"""Checks that the review lists the file system that real container runtimes unpack, for random layers.

The comparison tolerates only these differences, which docs/reference/findings.md names among its limits:

* The mode and the owner of the root directory. containerd ignores them, and Buildah has its own default.
* The two marks of rootless Buildah, which the review does not list.
* A device that is absent for the runtime without root, if nothing else is at its path.

A runtime that cannot unpack an image runs nothing, so such images are counted separately.
"""

import os
import shutil
import sys
import tarfile
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from subprocess import CalledProcessError
from tempfile import TemporaryDirectory
from typing import Final

import pytest

from signer_agent.inspection.contents import image_file_system
from signer_agent.inspection.formats import image_layer
from tests.oci.random_layers import (
    find_files,
    has_device,
    has_useless_whiteout,
    has_user_attribute,
    make_stack,
)
from tests.oci.real_runtimes import PROGRAMS, ROOTLESS, RUNTIMES, Tree, write_layout
from tests.signer_agent.inspection.archives import directory, entry, tar

pytestmark = [
    pytest.mark.deep("builders"),
    pytest.mark.skipif(
        not all(map(shutil.which, PROGRAMS)), reason=f"for lack of one of {', '.join(PROGRAMS)}"
    ),
    pytest.mark.skipif(os.geteuid() != 0, reason="for lack of root, which mounts overlayfs"),
]

SEEDS: Final = range(2000, 2340)
MIN_UNPACKED_STACKS: Final = 300
MIN_STACKS_WITH_FEATURE: Final = 75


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


def compare(stacks: Mapping[int, list[bytes]]) -> dict[str, dict[int, dict[str, str]]]:
    """Return the differences for each runtime, and for each stack that the runtime can unpack."""
    results: dict[str, dict[int, dict[str, str]]] = {runtime: {} for runtime in RUNTIMES}
    # The path of pytest's temporary directory can be too long for containerd's socket. Buildah makes the path
    # an image name, in which no part may end with an underscore.
    with TemporaryDirectory(suffix="runtimes") as temporary, ExitStack() as running:
        layout = Path(temporary, "layout")
        write_layout(layout, stacks)
        unpackers = {}
        for runtime, start in RUNTIMES.items():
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
def test_every_runtime_unpacks_an_accepted_stack_to_the_listed_files() -> None:
    accepted = {seed: make_stack(seed) for seed in SEEDS}
    results = compare(accepted)
    unpacked = {runtime: len(stacks) for runtime, stacks in results.items()}
    sys.stdout.write(f"Of {len(SEEDS)} stacks, the runtimes unpacked {unpacked}.\n")

    for runtime, stacks in results.items():
        assert {seed: differences for seed, differences in stacks.items() if differences} == {}, runtime

    unpacked_by_all = [seed for seed in SEEDS if all(seed in stacks for stacks in results.values())]
    sys.stdout.write(f"Every runtime unpacked {len(unpacked_by_all)} stacks.\n")
    assert len(unpacked_by_all) >= MIN_UNPACKED_STACKS

    for has_feature in has_device, has_useless_whiteout, has_user_attribute:
        count = sum(has_feature(accepted[seed]) for seed in unpacked_by_all)
        sys.stdout.write(f"{has_feature.__name__} is true for {count} of those stacks.\n")
        assert count >= MIN_STACKS_WITH_FEATURE, has_feature.__name__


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
    assert list_differing_paths(stack) == {"containerd-overlayfs": ["/a/b/"]}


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
    with_overlayfs = ["containerd-overlayfs", "buildah-overlay", ROOTLESS]
    assert list_differing_paths(stack) == {runtime: ["/b/hidden"] for runtime in with_overlayfs}
