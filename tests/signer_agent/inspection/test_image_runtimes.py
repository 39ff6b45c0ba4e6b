# SPDX-License-Identifier: Apache-2.0
"""Differential fuzzing of images: whatever a real runtime installs, the inspector has shown or refused."""

import shlex
import time
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.record.severity import Severity
from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.contents.sandboxed_reader import read_inventory
from signer_agent.inspection.inventory import Inventory
from tests.conftest import DEEP
from tests.signer_agent.inspection.hostile_images import ATTACKS, ImageDraft, generate_image
from tests.signer_agent.inspection.image_runtimes import (
    Installation,
    can_run_runtimes,
    describe_file,
    install_with_skopeo,
    running_containerd,
)

pytestmark = pytest.mark.slow

Runtimes = dict[str, Callable[[Path], Installation | None]]
ERRORS = {"unreadable", "writes-outside", "duplicate-names"}
SEEDS = range(300) if DEEP else [0, 10, *range(len(ATTACKS), len(ATTACKS) + 8)]


@pytest.fixture(scope="module")
def runtimes() -> Iterator[Runtimes]:
    if not can_run_runtimes():
        pytest.skip("images in real runtimes, for lack of containerd, skopeo and the right to mount")
    with running_containerd() as containerd:
        yield {
            "containerd native": partial(containerd.import_image, snapshotter="native"),
            "containerd overlayfs": partial(containerd.import_image, snapshotter="overlayfs"),
            "containerd for Kubernetes": containerd.pull_image,
            "skopeo oci-archive": partial(install_with_skopeo, transport="oci-archive"),
            "skopeo docker-archive": partial(install_with_skopeo, transport="docker-archive"),
        }


def _is_refused(shown: Inventory) -> bool:
    return any(
        finding.code in ERRORS and finding.mark is Severity.CRITICAL for finding in find_changes(None, shown)
    )


def _list_differences(shown: Inventory, installed: Installation) -> Iterator[str]:
    """Yield whatever a container gets that the inventory does not show, and whatever it wrongly shows."""
    files = {
        name: describe_file(file.digest, file.link, is_set_uid=file.is_set_uid)
        for name, file in shown.files.items()
    }
    for name, description in installed.files.items():
        if files.get(name) != description:
            yield f"{name!r} is installed as {description}, but shown as {files.get(name)}"
    missing = files.keys() - installed.files.keys()
    # Ko's files are listed in both places where runtimes put them. Overlayfs also hides the link.
    if "var/run/ko/data" in files and missing & {"var/run/ko/data", "run/ko/data"}:
        missing -= {"var/run/ko/data"} if "run/ko/data" in installed.files else {"run/ko/data", "var/run"}
    yield from (f"{name!r} is shown, but not installed" for name in missing)
    for name, mode in installed.modes.items():
        file = shown.files.get(name) if name in installed.files else None
        shown_mode = file.mode.partition(", hard link")[0] if file else shown.directories.get(name, "0755")
        if mode not in shown_mode.split(" or ") and (file or name not in installed.files):
            yield f"{name!r} has the mode {mode}, but {shown_mode} is shown"

    settings = shown.settings
    command = shlex.split(f"{settings.get('Entrypoint', '')} {settings.get('Cmd', '')}")
    user_id = settings.get("User", "0").partition(":")[0]
    expected = command, user_id, settings.get("WorkingDir", "/")
    if (actual := (installed.command, installed.user_id, installed.working_directory)) != expected:
        yield f"it starts with {actual}, but {expected} is shown"
    for variable in set(installed.environment) - set(shlex.split(settings.get("Env", ""))):
        if not variable.startswith("PATH="):  # Containerd adds a default.
            yield f"{variable} is not shown"


def test_each_runtime_installs_an_honest_image_and_the_oracle_notices_any_difference(
    runtimes: Runtimes, tmp_path: Path
) -> None:
    (path := tmp_path / "image.tar").write_bytes(ImageDraft(docker_manifest={}).save())
    shown = read_inventory(str(path), path.name, until=time.monotonic() + 60)
    assert not _is_refused(shown)
    app = shown.files["usr/bin/app"]
    for install in runtimes.values():
        installed = install(path)
        assert installed is not None
        assert [*_list_differences(shown, installed)] == []
        for wrong in (
            replace(shown, files={name: file for name, file in shown.files.items() if file != app}),
            replace(shown, files={**shown.files, "usr/bin/app": replace(app, is_set_uid=True)}),
            replace(shown, files={**shown.files, "usr/bin/other": app}),
            replace(shown, directories={"usr": "0777"}),
            replace(shown, settings={**shown.settings, "User": "1001"}),
        ):
            assert len([*_list_differences(wrong, installed)]) == 1


@pytest.mark.timeout(3600 if DEEP else 600)
def test_whatever_a_runtime_installs_was_shown_or_refused(runtimes: Runtimes, tmp_path: Path) -> None:
    """With ``pytest -s``, this prints how many images each runtime has installed."""
    path, counts, holes, seen = tmp_path / "image.tar", Counter[str](), list[str](), set[bytes]()
    for seed in SEEDS:
        image, attacks = generate_image(seed)
        if image in seen:
            continue
        seen.add(image)
        path.write_bytes(image)
        shown = read_inventory(str(path), path.name, until=time.monotonic() + 60)
        verdict = "refused" if _is_refused(shown) else "shown"
        installations = {
            name: installed for name, install in runtimes.items() if (installed := install(path))
        }
        counts.update(f"{name}: {verdict}" for name in installations)
        counts.update([f"any runtime: {verdict}"] if installations else [])
        for name, installed in installations.items() if verdict == "shown" else ():
            if differences := [*_list_differences(shown, installed)]:
                holes.append(f"seed {seed} {attacks}, {name}: {differences[0]}")
    print(f"{len(seen)} distinct images; installed: {dict(sorted(counts.items()))}", *holes, sep="\n")  # noqa: T201
    assert holes == []
    for name in runtimes if DEEP else ["any runtime"]:
        assert counts[f"{name}: shown"]
        assert counts[f"{name}: refused"]
        assert counts[f"{name}: shown"] + counts[f"{name}: refused"] >= (50 if DEEP else 5)
