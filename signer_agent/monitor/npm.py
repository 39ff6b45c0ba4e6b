# SPDX-License-Identifier: Apache-2.0
"""Reads an npm package, and compares the registry's metadata with an approved tarball.

The uploader writes the metadata separately from the tarball, and npm acts on the metadata. Approved bytes
with an extra dependency or install script in the metadata would therefore run unapproved code. This attack is
known as manifest confusion.
"""

import hashlib
import io
import json
import posixpath
import re
import tarfile
from base64 import b64encode
from collections.abc import Iterator
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

from quorumseal.artifacts.downloads import is_allowed
from quorumseal.frozen import replace
from signer_agent.monitor.items import CannotTellError, Item, fingerprint_of

REMOVED: Final = fingerprint_of("removed")
"""The fingerprint of a version that was published and removed, of which only the name is known."""
_SHA512: Final = re.compile(r"\Asha512-\S{88}\Z")
_INSTALL_SCRIPTS: Final = ("preinstall", "install", "postinstall")
_PROGRAM_DIRECTORY: Final = re.compile(r"^(\./)?node_modules/\.bin/(?=\w)")
_GITHUB_REPOSITORY: Final = re.compile(
    r"^(?:github:|(?:git\+)?(?:https://|ssh://git@)github\.com/|git@github\.com:)?"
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
        yield replace(versions.get(str(version), missing), name=f"tag {tag}", tag=tag, is_withdrawn=False)
    for version in document.get("time", {}).keys() - {*versions, "created", "modified", "unpublished"}:
        yield Item(name=version, fingerprint=REMOVED, version=version, is_withdrawn=True)


def _read_version(version: str, manifest: Any, registry_url: str) -> Item:
    try:
        dist = manifest["dist"]
        host = "registry" if _is_registry_tarball(dist["tarball"], registry_url) else dist["tarball"]
        metadata = {**_what_installers_use(manifest), "digest": dist.get("integrity"), "download host": host}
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


def _is_registry_tarball(url: str, registry_url: str) -> bool:
    """Return whether a URL belongs to the registry. npm ignores the digest of a URL that looks like Git.

    GitLab serves Git repositories and tarballs from one host, and only the tarballs have "/-/" in their path.
    """
    prefix = urljoin(registry_url, "/") if "/-/" in urlsplit(url).path else registry_url
    return is_allowed(url, [prefix])


def _what_installers_use(manifest: Any) -> dict[str, Any]:
    """Return the fields that decide which code is installed and run, normalized as ``npm publish`` does."""

    def table(name: str) -> Any:
        return manifest.get(name) or {}

    programs = {manifest["name"]: table("bin")} if isinstance(table("bin"), str) else table("bin")
    scripts = {name: table("scripts")[name] for name in _INSTALL_SCRIPTS if name in table("scripts")}
    bundled = table("bundleDependencies") or table("bundledDependencies")
    # npm adds a bundled package to the dependencies if it is missing there.
    dependencies = dict.fromkeys(() if bundled is True else bundled, "*")
    dependencies |= {**table("dependencies"), **table("optionalDependencies")}
    return {
        "name": manifest["name"],
        "version": manifest["version"].removeprefix("v").partition("+")[0],
        "dependencies": {
            name: _GITHUB_REPOSITORY.sub(r"github:\1", own) for name, own in dependencies.items()
        },
        "peer dependencies": table("peerDependencies"),
        "optional peers": sorted(
            name for name, meta in table("peerDependenciesMeta").items() if meta.get("optional")
        ),
        "bundled dependencies": sorted(table("dependencies") if bundled is True else bundled),
        "bin": {posixpath.basename(name): posixpath.normpath(path) for name, path in programs.items()},
        # npm adds this script to a package with a binding.gyp file. It does nothing without that file.
        "install scripts": {
            name: _PROGRAM_DIRECTORY.sub("", script)
            for name, script in scripts.items()
            if script != "node-gyp rebuild"
        },
    }


def _integrity_of(tarball: bytes) -> str:
    return f"sha512-{b64encode(hashlib.sha512(tarball).digest()).decode()}"


def is_other_tarball(item: Item, data: bytes) -> bool:
    """Return whether npm would reject a download, because the metadata has another SHA-512 digest."""
    return json.loads(item.metadata)["sha512"] not in ("", _integrity_of(data))


def find_difference(item: Item, tarball: bytes) -> str:
    """Describe how the metadata differs from a tarball, if it does. Only approved bytes may be passed."""
    try:
        with tarfile.open(fileobj=io.BytesIO(tarball)) as archive:
            files = {member.name.partition("/")[2]: member for member in archive if member.isfile()}
            manifest = json.load(archive.extractfile(files["package.json"]) or io.BytesIO())
        if not manifest.get("bin") and (directory := (manifest.get("directories") or {}).get("bin")):
            prefix = posixpath.normpath(directory) + "/"
            manifest["bin"] = {path: path for path in files if path.startswith(prefix) and "/." not in path}
        expected = _what_installers_use(manifest)
    except (tarfile.TarError, EOFError, AttributeError, LookupError, TypeError, ValueError):
        return "its package.json cannot be read"
    # npm accepts any one of several digests, so a second digest would allow a second tarball.
    expected |= {"digest": _integrity_of(tarball), "download host": "registry"}
    served = json.loads(item.metadata)
    fields = ", ".join(name for name in expected if fingerprint_of(expected[name]) != served[name])
    return f"the registry's metadata differs from the tarball in: {fields}" if fields else ""
