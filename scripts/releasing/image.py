# SPDX-License-Identifier: Apache-2.0
"""The container image, built by buildah: no daemon, and a store of its own, so no cache."""

import os
import re
import subprocess
from pathlib import Path

CONTAINERFILE = Path("deploy/container/Containerfile")


def buildah(store: Path) -> list[str]:
    return ["buildah", f"--root={store}/images", f"--runroot={store}/run", "--storage-driver=vfs"]


def choose_base() -> str:
    """A tag moves, and whoever builds again would get other bytes."""
    (named,) = re.findall(r"(?m)^ARG BASE=(.*)", CONTAINERFILE.read_text())
    base = os.environ.get("BASE") or str(named)
    if not re.fullmatch(r"oci:.+|.+@sha256:[0-9a-f]{64}", base):
        raise SystemExit(
            f"The base {base} is not pinned: add its @sha256:… in {CONTAINERFILE}.\n"
            "To rehearse without a registry: BASE=$(scripts/stand-in-base DIRECTORY)"
        )
    return base


def build_image(base: str, layout: Path, store: Path, at: int) -> str:
    """Write an OCI layout, and return the base's image id."""
    pull = [*buildah(store), "pull", "--quiet", "--platform=linux/amd64", base]
    base_id = subprocess.check_output(pull, text=True).strip()
    # Docker's format would record the random name of the container that built it.
    options = f"--format=oci --isolation=chroot --pull-never --identity-label=false --timestamp={at}"
    arguments = f"--build-arg=BASE={base_id} --file={CONTAINERFILE} --tag=quorumseal ."
    build = [*buildah(store), "build", "--quiet", *options.split(), *arguments.split()]
    subprocess.run(build, check=True, stdout=subprocess.DEVNULL)
    subprocess.run([*buildah(store), "push", "--quiet", "quorumseal", f"oci:{layout}:quorumseal"], check=True)
    return base_id
