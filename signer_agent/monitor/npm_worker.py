# SPDX-License-Identifier: Apache-2.0
"""The child process that unpacks an approved npm tarball, and compares it with the registry's metadata.

Standard input is one line with ``Item.metadata``, followed by the tarball. Standard output describes the
difference, and is empty if there is none. This process has none of the monitor's credentials, and unpacks the
tarball in a sandbox, which cannot read them from a file either.

A version may have been uploaded by ``npm publish``, so a field may also have a form that npm derives from
the approved package.json.
"""

import encodings.utf_8_sig  # noqa: F401 - The sandbox cannot import what json and tarfile load on demand.
import gzip  # noqa: F401
import io
import json
import posixpath
import re
import sys
import tarfile
import time
from collections.abc import Collection, Iterator, Mapping
from functools import partial
from typing import Any, Final

from quorumseal.interop.npm_metadata import expected_metadata
from signer_agent.inspection.sandbox import run_sandboxed
from signer_agent.monitor.items import fingerprint_of

_MAX_MEMORY_BYTES: Final = 512 << 20
_MAX_SECONDS: Final = 240
_PROGRAM_DIRECTORY: Final = re.compile(r"^(\./)?node_modules/\.bin/")
_GITHUB_REPOSITORY: Final = re.compile(
    r"^(?:github:|(?:git\+)?(?:(https://)|ssh://git@)github\.com/|git@github\.com:)?"
    r"(\w[\w-]*/[\w.-]+?)(?<!\.tgz)(?<!\.tar)(?<!\.gz)(?:\.git)?(?=#|\Z)"
)
"""The spellings of a dependency on a GitHub repository, which ``npm publish`` rewrites."""


def _rewrite_repository(found: re.Match[str]) -> str:
    if found[1] or "git@" in found[0]:
        return f"git+{found[1] or 'ssh://git@'}github.com/{found[2]}.git"
    return f"github:{found[2]}"


def _published_forms(manifest: Any, files: Collection[str]) -> Iterator[dict[str, Any]]:
    """Yield an approved package.json, and then its fields as versions of ``npm publish`` rewrite them."""

    def table(name: str) -> Any:
        return manifest.get(name) or {}

    def rewritten(name: str) -> dict[str, str]:
        return {key: _GITHUB_REPOSITORY.sub(_rewrite_repository, own) for key, own in table(name).items()}

    programs = {manifest["name"]: table("bin")} if isinstance(table("bin"), str) else table("bin")
    if not programs and (directory := table("directories").get("bin")):
        prefix = posixpath.normpath(directory) + "/"
        programs = {path: path for path in files if path.startswith(prefix) and "/." not in path}
    programs = {posixpath.basename(name): path for name, path in programs.items()}
    bundled = table("bundleDependencies") or table("bundledDependencies")
    bundled = [*(table("dependencies") if bundled is True else bundled)]
    dependencies = dict.fromkeys(bundled, "*") | rewritten("dependencies")
    scripts = {name: _PROGRAM_DIRECTORY.sub("", script) for name, script in table("scripts").items()}
    added = {"start": "node server.js"} if "server.js" in files else {}
    if "preinstall" not in scripts and any(re.fullmatch(r"[^/]*\.gyp", path) for path in files):
        added["install"] = "node-gyp rebuild"
    yield manifest
    yield manifest | {
        "version": manifest["version"].removeprefix("v").partition("+")[0],
        "bin": {name: posixpath.normpath(path) for name, path in programs.items()},
        "scripts": added | scripts,
        "dependencies": dependencies,
        "devDependencies": rewritten("devDependencies"),
        "bundleDependencies": bundled,
        "bundledDependencies": None,
    }
    # Older versions of npm left the paths of programs alone, and repeated the optional dependencies.
    yield manifest | {"bin": programs, "dependencies": dependencies | rewritten("optionalDependencies")}


def _describe_difference(served: Mapping[str, str], tarball: bytes) -> str:
    try:
        with tarfile.open(fileobj=io.BytesIO(tarball)) as archive:
            files = {member.name.partition("/")[2]: member for member in archive if member.isfile()}
            manifest = json.load(archive.extractfile(files["package.json"]) or io.BytesIO())
        manifest["_hasShrinkwrap"] = "npm-shrinkwrap.json" in files
        forms = [expected_metadata(form, tarball) for form in _published_forms(manifest, files)]
    except (tarfile.TarError, EOFError, AttributeError, LookupError, TypeError, ValueError):
        return "its package.json cannot be read"

    differing = [{name for name in form if fingerprint_of(form[name]) != served[name]} for form in forms]
    # The dependency tables must all match one form. A mixture could, for example, drop both spellings of the
    # bundled dependencies, so that installers would fetch those packages from the registry.
    tables = min(({name for name in names if "ependencies" in name} for names in differing), key=len)
    fields = ", ".join(name for name in forms[0] if name in tables or all(name in own for own in differing))
    return f"the registry's metadata differs from the tarball in: {fields}" if fields else ""


def _compare(served: Mapping[str, str], tarball: bytes) -> bytes:
    return json.dumps(_describe_difference(served, tarball)).encode()


def main() -> None:
    """Compare one tarball and exit."""
    served = json.loads(sys.stdin.buffer.readline())
    tarball = sys.stdin.buffer.read()
    compare = partial(_compare, served, tarball)
    answer = run_sandboxed(
        compare,
        memory_bytes=_MAX_MEMORY_BYTES,
        cpu_seconds=_MAX_SECONDS,
        until=time.monotonic() + _MAX_SECONDS,
    )

    # A sandboxed process that fails returns nothing, which is not JSON, and so cannot mean "no difference".
    sys.stdout.write(json.loads(answer))


if __name__ == "__main__":
    main()
