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


def _rewrite_repository(match: re.Match[str]) -> str:
    https, repository = match.groups()
    if https:
        return f"git+https://github.com/{repository}.git"
    if "git@" in match[0]:
        return f"git+ssh://git@github.com/{repository}.git"
    return f"github:{repository}"


def _table(manifest: Any, name: str) -> Any:
    return manifest.get(name) or {}


def _published_dependencies(manifest: Any, table_name: str) -> dict[str, str]:
    dependencies = _table(manifest, table_name)
    return {name: _GITHUB_REPOSITORY.sub(_rewrite_repository, spec) for name, spec in dependencies.items()}


def _published_programs(manifest: Any, files: Collection[str]) -> dict[str, str]:
    """Return the paths of a package's programs by name, from ``bin`` or else from ``directories.bin``."""
    programs = _table(manifest, "bin")
    if isinstance(programs, str):
        programs = {manifest["name"]: programs}
    elif not programs:
        if directory := _table(manifest, "directories").get("bin"):
            prefix = posixpath.normpath(directory) + "/"
            programs = {path: path for path in files if path.startswith(prefix) and "/." not in path}

    return {posixpath.basename(name): path for name, path in programs.items()}


def _bundled_names(manifest: Any) -> list[str]:
    bundled = _table(manifest, "bundleDependencies") or _table(manifest, "bundledDependencies")
    if bundled is True:
        return list(_table(manifest, "dependencies"))
    return list(bundled)


def _published_scripts(manifest: Any, files: Collection[str]) -> dict[str, str]:
    """Return a package's scripts, including the defaults that npm derives from its files."""
    declared = _table(manifest, "scripts")
    scripts = {name: _PROGRAM_DIRECTORY.sub("", script) for name, script in declared.items()}

    defaults = {}
    if "server.js" in files:
        defaults["start"] = "node server.js"
    if "preinstall" not in scripts and any(re.fullmatch(r"[^/]*\.gyp", path) for path in files):
        defaults["install"] = "node-gyp rebuild"
    return defaults | scripts


def _published_forms(manifest: Any, files: Collection[str]) -> Iterator[dict[str, Any]]:
    """Yield an approved package.json, and then its fields as versions of ``npm publish`` rewrite them."""
    programs = _published_programs(manifest, files)
    bundled = _bundled_names(manifest)
    dependencies = dict.fromkeys(bundled, "*") | _published_dependencies(manifest, "dependencies")
    scripts = _published_scripts(manifest, files)

    yield manifest
    yield {name: value for name, value in manifest.items() if name != "bundledDependencies"} | {
        "version": manifest["version"].removeprefix("v").partition("+")[0],
        "bin": {name: posixpath.normpath(path) for name, path in programs.items()},
        "scripts": scripts,
        "dependencies": dependencies,
        "devDependencies": _published_dependencies(manifest, "devDependencies"),
        "bundleDependencies": bundled,
    }

    # Older versions of npm left the paths of programs alone, and repeated the optional dependencies.
    optional = _published_dependencies(manifest, "optionalDependencies")
    yield manifest | {"bin": programs, "dependencies": dependencies | optional}


def _read_expected_forms(tarball: bytes) -> list[Mapping[str, object]]:
    """Return each form of the metadata that an honest registry may serve for a tarball."""
    with tarfile.open(fileobj=io.BytesIO(tarball)) as archive:
        files = {member.name.partition("/")[2]: member for member in archive if member.isfile()}
        manifest = json.load(archive.extractfile(files["package.json"]) or io.BytesIO())

    manifest["_hasShrinkwrap"] = "npm-shrinkwrap.json" in files
    return [expected_metadata(form, tarball) for form in _published_forms(manifest, files)]


def _describe_difference(served: Mapping[str, str], tarball: bytes) -> str:
    try:
        forms = _read_expected_forms(tarball)
    except tarfile.TarError, EOFError, AttributeError, LookupError, TypeError, ValueError:
        return "its package.json cannot be read"

    fields_by_form = []
    tables_by_form = []
    for form in forms:
        differing = {name for name, value in form.items() if fingerprint_of(value) != served[name]}
        fields_by_form.append(differing)
        tables_by_form.append({name for name in differing if "ependencies" in name})

    wrong_in_every_form = set.intersection(*fields_by_form)
    # The dependency tables must all match one form. A mixture could, for example, drop both spellings of the
    # bundled dependencies, so that installers would fetch those packages from the registry.
    wrong_tables = min(tables_by_form, key=len)

    wrong_fields = [name for name in forms[0] if name in wrong_tables or name in wrong_in_every_form]
    if not wrong_fields:
        return ""
    return f"the registry's metadata differs from the tarball in: {', '.join(wrong_fields)}"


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
