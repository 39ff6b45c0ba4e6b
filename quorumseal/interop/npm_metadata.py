# SPDX-License-Identifier: Apache-2.0
"""Defines which metadata of an npm version decides what gets installed, for the publisher and the monitor.

The uploader writes the metadata separately from the tarball, and installers act on the metadata. Approved
bytes with an extra dependency or install script in the metadata would therefore run unapproved code. This
attack is known as manifest confusion.

The caller requires ``served_metadata`` to equal ``expected_metadata``. Each field is compared by itself,
because installers disagree about how fields combine. For a package that is both a dependency and an optional
one, npm uses the second entry, and pnpm uses the first.
"""

import hashlib
from base64 import b64encode
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

from quorumseal.system.address_checks import is_allowed

FIELDS: Final = (
    *("name", "version", "scripts", "bin", "directories", "os", "cpu", "libc", "engines", "_hasShrinkwrap"),
    *("dependencies", "optionalDependencies", "peerDependencies", "devDependencies", "acceptDependencies"),
    *("bundleDependencies", "bundledDependencies", "dependenciesMeta", "peerDependenciesMeta"),
)
_BUNDLED: Final = ("bundleDependencies", "bundledDependencies")
_PRESENT_BUT_EMPTY: Final = "empty"


def served_metadata(manifest: Any, registry_url: str) -> dict[str, Any]:
    """Return what a registry's manifest of one version tells installers.

    Besides the fields, that is the tarball's digest, and whether the tarball is at the registry itself.
    """
    url = manifest["dist"]["tarball"]
    # If the URL looks like a Git repository, npm clones it and ignores the digest. The tarball must therefore
    # be under the registry's URL. GitLab's registry serves tarballs from another path on its host, and that
    # host also has repositories. A tarball's path contains "/-/" and a repository's never does, so
    # https://HOST/api/widget/-/widget.tgz is allowed, and https://HOST/team/widget.git is not.
    prefix = urljoin(registry_url, "/") if "/-/" in urlsplit(url).path else registry_url
    # The uploader chooses the URL, so it must not be able to equal the word that we expect. Do not reword
    # these texts, because they are part of the fingerprints that administrators sign in shipped.txt.
    host = "registry" if is_allowed(url, [prefix]) else f"elsewhere, at {url}"
    return _fields_of(manifest) | {"digest": manifest["dist"].get("integrity"), "download host": host}


def expected_metadata(manifest: Any, tarball: bytes) -> dict[str, Any]:
    """Return what ``served_metadata`` must be for an approved tarball, given that tarball's manifest.

    The registry must list no second digest, because npm accepts a tarball that matches any one of several.
    """
    return _fields_of(manifest) | {"digest": integrity_of(tarball), "download host": "registry"}


def integrity_of(tarball: bytes) -> str:
    """Return a tarball's digest in npm's format."""
    return f"sha512-{b64encode(hashlib.sha512(tarball).digest()).decode()}"


def _fields_of(manifest: Any) -> dict[str, Any]:
    """Return the compared fields. A field is None if installers treat it as missing."""
    # Registries add and drop empty tables, so an empty field normally counts as missing.
    fields = {name: manifest.get(name) or None for name in FIELDS}

    # Installers test only whether this field is true, and JavaScript takes an empty list or table for true.
    is_false = manifest.get("_hasShrinkwrap") in (None, False, 0, "")
    fields["_hasShrinkwrap"] = None if is_false else True

    # The bundled dependencies have two spellings. An empty list under one spelling makes an installer ignore
    # the list under the other, so it must then differ from a missing field.
    if any(fields[name] for name in _BUNDLED):
        fields |= {name: _PRESENT_BUT_EMPTY for name in _BUNDLED if name in manifest and not fields[name]}
    return fields
