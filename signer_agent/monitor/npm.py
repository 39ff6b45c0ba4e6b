# SPDX-License-Identifier: Apache-2.0
"""Reads an npm package, and compares the registry's metadata with an approved tarball.

``quorumseal.interop.npm_metadata`` defines the fields, which are fingerprinted as the registry serves them.
A version may have been uploaded by ``npm publish``, so a field may also have a form that npm derives from
the approved package.json.
"""

import io
import json
import posixpath
import re
import tarfile
from collections.abc import Collection, Iterator
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.interop.npm_metadata import expected_metadata, integrity_of, served_metadata
from signer_agent.monitor.items import CannotTellError, Item, fingerprint_of

REMOVED: Final = fingerprint_of("removed")
"""The fingerprint of a version that was published and removed, of which only the name is known."""
_SHA512: Final = re.compile(r"\Asha512-\S{88}\Z")
_PROGRAM_DIRECTORY: Final = re.compile(r"^(\./)?node_modules/\.bin/")
_GITHUB_REPOSITORY: Final = re.compile(
    r"^(?:github:|(?:git\+)?(?:(https://)|ssh://git@)github\.com/|git@github\.com:)?"
    r"(\w[\w-]*/[\w.-]+?)(?<!\.tgz)(?<!\.tar)(?<!\.gz)(?:\.git)?(?=#|\Z)"
)
"""The spellings of a dependency on a GitHub repository, which ``npm publish`` rewrites."""


def read_packument(data: bytes, registry_url: str) -> Iterator[Item]:
    """Yield the versions, removed versions, and dist-tags in a package's metadata document."""
    try:
        document = json.loads(data)
        versions = {
            name: _read_version(name, own, registry_url) for name, own in document["versions"].items()
        }
    except RecursionError:
        if b'"versions"' not in data:
            raise
        # No outage looks like this. An uploader can nest metadata so deeply that only npm can still parse it,
        # and hide a version behind it. The item makes this a critical finding that outlasts the version.
        name, problem = "(unknown)", "its metadata is nested too deeply"
        yield Item(name=name, fingerprint=fingerprint_of(problem), version=name, problem=problem)
        raise CannotTellError(problem) from None
    yield from versions.values()
    for tag, version in document["dist-tags"].items():
        missing = Item(name="", fingerprint=fingerprint_of(version), problem="it points to no version")
        # npm installs whatever a dist-tag points to, even if that version is deprecated.
        yield replace(
            versions.get(str(version), missing),
            name=f"tag {tag}",
            tag=tag,
            is_dist_tag=True,
            is_withdrawn=False,
        )
    for version in document.get("time", {}).keys() - {*versions, "created", "modified", "unpublished"}:
        yield Item(name=version, fingerprint=REMOVED, version=version, is_withdrawn=True)


def _read_version(version: str, manifest: Any, registry_url: str) -> Item:
    try:
        dist, metadata = manifest["dist"], served_metadata(manifest, registry_url)
        hashes = {name: fingerprint_of(value) for name, value in metadata.items()}
        source = None if dist.get("integrity") else [dist.get("shasum"), dist["tarball"]]
        return Item(
            name=version,
            fingerprint=fingerprint_of(metadata, source),
            version=version,
            is_withdrawn=bool(manifest.get("deprecated")),
            # Each dist-tag copies these fields, so large values would let a flood of tags fill the disk.
            url=str(dist["tarball"])[:2000],
            metadata=json.dumps(hashes | {"sha512": "".join(_SHA512.findall(str(metadata["digest"])))}),
        )
    except (AttributeError, LookupError, TypeError, ValueError):  # One version must not hide the others.
        problem = "its metadata cannot be read"
        return Item(name=version, fingerprint=fingerprint_of(manifest), version=version, problem=problem)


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


def is_other_tarball(item: Item, data: bytes) -> bool:
    """Return whether npm would reject a download, because the metadata has another SHA-512 digest."""
    return json.loads(item.metadata)["sha512"] not in ("", integrity_of(data))


def find_difference(item: Item, tarball: bytes) -> str:
    """Describe how the metadata differs from a tarball, if it does. Only approved bytes may be passed."""
    try:
        with tarfile.open(fileobj=io.BytesIO(tarball)) as archive:
            files = {member.name.partition("/")[2]: member for member in archive if member.isfile()}
            manifest = json.load(archive.extractfile(files["package.json"]) or io.BytesIO())
        manifest["_hasShrinkwrap"] = "npm-shrinkwrap.json" in files
        forms = [expected_metadata(form, tarball) for form in _published_forms(manifest, files)]
    except (tarfile.TarError, EOFError, AttributeError, LookupError, TypeError, ValueError):
        return "its package.json cannot be read"
    served = json.loads(item.metadata)
    differing = [{name for name in form if fingerprint_of(form[name]) != served[name]} for form in forms]
    # The dependency tables must all match one form. A mixture could, for example, drop both spellings of the
    # bundled dependencies, so that installers would fetch those packages from the registry.
    tables = min(({name for name in names if "ependencies" in name} for names in differing), key=len)
    fields = ", ".join(name for name in forms[0] if name in tables or all(name in own for own in differing))
    return f"the registry's metadata differs from the tarball in: {fields}" if fields else ""
