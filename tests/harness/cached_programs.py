# SPDX-License-Identifier: Apache-2.0
"""Build or download fixed versions of third-party programs, and keep them between runs.

``python tests/harness/cached_programs.py DIRECTORY PROGRAM...`` links the programs into DIRECTORY.
"""

import fcntl
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple


class _Recipe(NamedTuple):
    version: str
    script: str
    """A script for ``sh -e`` that creates ``$PREFIX/bin/$PROGRAM`` in the version ``$VERSION``."""


def _go(module: str, version: str, package: str) -> _Recipe:
    # `go install` rejects modules with replace directives. Turning off optimization shortens the build.
    script = f"""go mod download {module}@$VERSION
        cd "$(go list -m -f '{{{{.Dir}}}}' {module}@$VERSION)"
        CGO_ENABLED=0 nice go build -gcflags='all=-N -l -dwarf=false' -ldflags=-s \\
            -o "$PREFIX/bin/$PROGRAM" {package}"""
    return _Recipe(version, script)


def _conda(package: str, version: str) -> _Recipe:
    create = 'micromamba create --quiet --yes --prefix "$PREFIX" --channel conda-forge'
    return _Recipe(version, f"{create} {package}=$VERSION")


_JSIGN: Final = """
mvn --quiet dependency:copy -Dartifact=net.jsign:jsign:$VERSION -DoutputDirectory=.
mv jsign-$VERSION.jar jsign.jar
echo "cfb48b07fdd2ee199bfc9e71d8dccdde67a799c4793602e446c7a101be62b3c4  jsign.jar" | sha256sum --check
mkdir -p "$PREFIX/bin"
mv jsign.jar "$PREFIX"
printf '#!/bin/sh\\nexec java -jar "%s/jsign.jar" "$@"\\n' "$PREFIX" >"$PREFIX/bin/jsign"
chmod +x "$PREFIX/bin/jsign"
"""
# Docker 28 is not a Go module, but it lists its dependencies in files that have the formats of one.
_DOCKERD: Final = """
go mod download github.com/docker/docker@v$VERSION+incompatible
cp -R --no-preserve=mode "$(go env GOMODCACHE)/github.com/docker/docker@v$VERSION+incompatible" source
cd source
rm -rf vendor
mv vendor.mod go.mod
mv vendor.sum go.sum
CGO_ENABLED=0 nice go build -gcflags='all=-N -l -dwarf=false' -o "$PREFIX/bin/dockerd" \\
    -ldflags="-s -X github.com/docker/docker/dockerversion.Version=$VERSION" ./cmd/dockerd
"""
_RECIPES: Final = {
    "buildctl": _go("github.com/moby/buildkit", "v0.35.1", "./cmd/buildctl"),
    "buildkitd": _go("github.com/moby/buildkit", "v0.35.1", "./cmd/buildkitd"),
    "cosign": _conda("cosign", "3.0.4"),
    "crane": _conda("crane", "0.21.6"),
    "docker": _conda("docker-cli", "29.5.2"),
    "docker-buildx": _conda("docker-buildx", "0.34.1"),
    "dockerd": _Recipe("28.5.2", _DOCKERD),
    "fulcio": _go("github.com/sigstore/fulcio", "v1.8.8", "."),
    "jsign": _Recipe("7.1", _JSIGN),
    "ko": _conda("ko", "0.18.1"),
    # Kyverno versions before 1.19 cannot verify a Sigstore bundle with a public key.
    "kyverno": _go("github.com/kyverno/kyverno", "v1.19.0", "./cmd/cli/kubectl-kyverno"),
    "notation": _go("github.com/notaryproject/notation", "v1.3.2", "./cmd/notation"),
    "olareg": _go("github.com/olareg/olareg", "v0.2.2", "./cmd/olareg"),
    "podman": _conda("podman", "5.8.2"),
    # Rekor 2.3.0 and later reject image signatures from this cosign, and a newer cosign is slow to build.
    "rekor": _go("github.com/sigstore/rekor-tiles/v2", "v2.2.1", "./cmd/rekor-server/posix"),
    "relic": _go("github.com/sassoftware/relic/v8", "v8.2.0", "."),
    "skopeo": _conda("skopeo", "1.22.0"),
    "slsa-verifier": _conda("slsa-verifier", "2.7.1"),
    "tesseract": _go("github.com/transparency-dev/tesseract", "v0.1.1", "./cmd/tesseract/posix"),
    "vault": _conda("vault", "2.0.1"),
}


def link_programs(directory: Path, programs: Iterable[str]) -> None:
    """Link the programs into ``directory``, after building those that are not in the cache."""
    directory.mkdir(parents=True, exist_ok=True)
    for program in programs:
        built = _cached(program)
        (directory / program).unlink(missing_ok=True)
        (directory / program).symlink_to(built)


def _cached(program: str) -> Path:
    version, script = _RECIPES[program]
    cache = Path(os.environ.get("QUORUMSEAL_TEST_CACHE") or Path.home() / ".cache/quorumseal-tests")
    prefix = cache.absolute() / "programs" / f"{program}-{version}"
    built = prefix / "bin" / program
    complete = prefix / "complete"
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with Path(f"{prefix}.lock").open("w") as lock, TemporaryDirectory() as scratch:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Several runs may share the cache.
        if not (complete.exists() and built.exists()):
            print(f"Getting {program} {version}, which later runs will find in {prefix}.", file=sys.stderr)
            shutil.rmtree(prefix, ignore_errors=True)  # An interrupted build may have left files.
            variables = {**os.environ, "PROGRAM": program, "VERSION": version, "PREFIX": str(prefix)}
            done = subprocess.run(["sh", "-ec", script], cwd=scratch, env=variables, check=False)
            if done.returncode or not built.exists():
                raise SystemExit(f"Could not get {program} {version}. The output above shows why.")
            complete.touch()
    return built


if __name__ == "__main__":
    link_programs(Path(sys.argv[1]), sys.argv[2:])
