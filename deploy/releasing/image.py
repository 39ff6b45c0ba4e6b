# SPDX-License-Identifier: Apache-2.0
"""Build the container image with buildah, which needs no daemon. A new image store prevents caching."""

import os
import re
import subprocess
from pathlib import Path

CONTAINERFILE = Path("deploy/container/Containerfile")


def buildah(store: Path) -> list[str]:
    return ["buildah", f"--root={store}/images", f"--runroot={store}/run", "--storage-driver=vfs"]


def choose_base() -> str:
    """Return the base image from ``$BASE`` or the Containerfile.

    A registry image must be pinned by digest, because a tag can move and a rebuild would then differ.
    """
    (named,) = re.findall(r"(?m)^ARG BASE=(.*)", CONTAINERFILE.read_text())
    base = os.environ.get("BASE") or str(named)
    if not re.fullmatch(r"oci:.+|.+@sha256:[0-9a-f]{64}", base):
        raise SystemExit(
            f"The base image {base} is not pinned. Add its @sha256:… digest in {CONTAINERFILE}.\n"
            "To rehearse without a registry: BASE=$(deploy/releasing/stand-in-base DIRECTORY)"
        )
    return base


def build_image(base: str, layout: Path, store: Path, at: int) -> str:
    """Build the image into the OCI layout directory ``layout``, and return the base image's ID."""
    pull = [*buildah(store), "pull", "--quiet", "--platform=linux/amd64", base]
    base_id = subprocess.check_output(pull, text=True).strip()
    # Use the OCI format, because Docker's format would record the build container's random name.
    options = f"--format=oci --isolation=chroot --pull-never --identity-label=false --timestamp={at}"
    arguments = f"--build-arg=BASE={base_id} --file={CONTAINERFILE} --tag=quorumseal ."
    build = [*buildah(store), "build", "--quiet", *options.split(), *arguments.split()]
    subprocess.run(build, check=True, stdout=subprocess.DEVNULL)
    subprocess.run([*buildah(store), "push", "--quiet", "quorumseal", f"oci:{layout}:quorumseal"], check=True)
    return base_id
