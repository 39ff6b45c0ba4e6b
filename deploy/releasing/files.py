# SPDX-License-Identifier: Apache-2.0
"""Build all files of a release. ``scripts/release`` runs this module in a clean checkout."""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path
from tempfile import TemporaryDirectory

from deploy.releasing import components
from deploy.releasing.archives import pack, sha256_of
from deploy.releasing.image import build_image, choose_base

GO = "go1.27.5"
"""The Go version is pinned for reproducibility. Any other Go version downloads and verifies this one."""


def run(*command: str | Path, **variables: str) -> str:
    return subprocess.check_output(command, env={**os.environ, **variables}, text=True).strip()


def make_release(directory: Path, scratch: Path) -> None:
    base = choose_base()
    if missing := [program for program in ("go", "buildah") if shutil.which(program) is None]:
        raise SystemExit(
            f"Building a release requires {' and '.join(missing)}. See docs/project/releasing.md."
        )
    version = tomllib.loads(Path("pyproject.toml").read_text())["project"]["version"]
    commit, seconds = run("git", "rev-list", "-1", "--no-commit-header", "--format=%H %ct", "HEAD").split()
    at = int(seconds)
    stem = f"quorumseal-{version}"
    os.environ.update(SOURCE_DATE_EPOCH=seconds, GOTOOLCHAIN=GO)

    # Build the Python packages first, while the checkout contains only committed files.
    run(sys.executable, "-m", "hatchling", "build", "--directory", directory)
    wheel = directory / f"{stem}-py3-none-any.whl"
    for name in ("coordinator", "programs"):
        pins = Path(f"requirements/{name}.txt").read_text()
        ours = f"./{wheel.name} --hash=sha256:{sha256_of(wheel)}\n"
        (directory / f"requirements-{name}.txt").write_text(pins + ours)

    programs = map(Path, run("verifier_go/build", "all", DIST=str(directory)).splitlines())
    inside = {path.name: [*components.list_go_modules(path)] for path in programs}
    run("deploy/github-action/build", DIST=str(scratch))
    pack(scratch / "github-action", directory / f"{stem}-github-action.tar", at)

    image = directory / f"{stem}-image.tar"
    layout = scratch / "layout"
    base_id = build_image(base, layout, scratch / "store", at)
    pack(layout, image, at)
    inside[image.name] = [components.describe_base(base, base_id), *components.list_python_packages(layout)]

    listed = components.write_components(version, commit, inside)
    (directory / f"{stem}.cdx.json").write_text(listed)
    sums = "".join(f"{sha256_of(path)}  {path.name}\n" for path in sorted(directory.iterdir()))
    (directory / "SHA256SUMS").write_text(sums)


if __name__ == "__main__":
    try:
        with TemporaryDirectory() as temporary:
            make_release(Path(sys.argv[1]), Path(temporary))
    except subprocess.CalledProcessError as error:  # The failed program has already printed the reason.
        sys.exit(f"The release was not built, because {error.cmd[0]} exited with code {error.returncode}.")
