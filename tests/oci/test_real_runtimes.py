# SPDX-License-Identifier: Apache-2.0
"""Checks that the review lists the file system that real container runtimes unpack, for random layers.

The mode of the root directory is not compared, because containerd ignores it and Buildah has its own default.
A runtime that cannot unpack an image runs nothing, so such images are counted separately.
"""

import os
import shutil
import sys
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
from tests.oci.random_layers import find_files, make_stack
from tests.oci.real_runtimes import PROGRAMS, RUNTIMES, Tree, write_layout
from tests.signer_agent.inspection.archives import directory, entry, tar

pytestmark = [
    pytest.mark.deep("builders"),
    pytest.mark.skipif(
        not all(map(shutil.which, PROGRAMS)), reason="for lack of containerd, buildah, or umoci"
    ),
    pytest.mark.skipif(os.geteuid() != 0, reason="for lack of root, which mounts overlayfs"),
]

SEEDS: Final = range(1000, 1330)
MIN_UNPACKED_STACKS: Final = 300


def find_differences(listed: Tree, unpacked: Tree) -> dict[str, str]:
    """Describe each path that differs. A listed mode such as "0700 or 0755" matches either mode."""
    differences = {}
    for path in (listed.keys() | unpacked.keys()) - {"/"}:
        ours = listed.get(path)
        real = unpacked.get(path)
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
                    results[runtime][number] = find_differences(listed, unpack(number))
                except CalledProcessError as error:
                    sys.stdout.write(f"{runtime} cannot unpack stack {number}: {error.stderr}")
                    continue
                for path, difference in results[runtime][number].items():
                    sys.stdout.write(f"{runtime} differs for stack {number}: {path} is {difference}\n")

        with ThreadPoolExecutor(6) as pool:
            list(pool.map(compare_stack, stacks))
    return results


@pytest.mark.timeout(3600)
def test_every_runtime_unpacks_an_accepted_stack_to_the_listed_files() -> None:
    results = compare({seed: make_stack(seed) for seed in SEEDS})
    unpacked = {runtime: len(stacks) for runtime, stacks in results.items()}
    sys.stdout.write(f"Of {len(SEEDS)} stacks, the runtimes unpacked {unpacked}.\n")

    for runtime, stacks in results.items():
        assert {seed: differences for seed, differences in stacks.items() if differences} == {}, runtime
    assert min(unpacked.values()) >= MIN_UNPACKED_STACKS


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
    differing = {runtime: list(stacks[0]) for runtime, stacks in compare({0: stack}).items() if stacks[0]}
    assert differing == {"containerd-overlayfs": ["/a/b/"]}
