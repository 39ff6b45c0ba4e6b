# SPDX-License-Identifier: Apache-2.0
"""Reads an npm package, and compares the registry's metadata with an approved tarball.

``quorumseal.interop.npm_metadata`` defines the fields, which are fingerprinted as the registry serves them.
Only ``npm_worker`` unpacks tarballs, because the monitor's own process has credentials.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.interop.npm_metadata import integrity_of, served_metadata
from signer_agent.inspection.child_process import run_worker
from signer_agent.monitor.items import CannotTellError, Item, fingerprint_of

_SHA512: Final = re.compile(r"\Asha512-\S{88}\Z")
_WORKER: Final = "signer_agent.monitor.npm_worker"
_MAX_DIFFERENCE_BYTES: Final = 4096
_MAX_WORKER_SECONDS: Final = 300


def read_packument(data: bytes, registry_url: str) -> Iterator[Item]:
    """Yield the versions, removed versions, and dist-tags in a package's metadata document."""
    try:
        document = json.loads(data)
        versions = {
            name: _read_version(name, manifest, registry_url)
            for name, manifest in document["versions"].items()
        }
    except RecursionError:
        if b'"versions"' not in data:
            raise
        # No outage looks like this. An uploader can nest metadata so deeply that only npm can still parse it,
        # and hide a version behind it. The item makes this a critical finding, which is announced at once.
        name = "(unknown)"
        problem = "its metadata is nested too deeply"
        yield Item(name=name, fingerprint=fingerprint_of(problem), version=name, problem=problem)
        raise CannotTellError(problem) from None
    yield from versions.values()

    for tag, version in document["dist-tags"].items():
        missing = Item(name="", fingerprint=fingerprint_of(version), problem="it points to no version")
        # npm installs whatever a dist-tag points to, even if that version is deprecated.
        yield replace(versions.get(str(version), missing), name=f"tag {tag}", tag=tag, is_withdrawn=False)

    removed_versions = document.get("time", {}).keys() - {*versions, "created", "modified", "unpublished"}
    for version in sorted(removed_versions):
        yield Item(
            name=version,
            fingerprint=fingerprint_of("removed"),
            version=version,
            is_withdrawn=True,
            is_removed=True,
        )


def _read_version(version: str, manifest: Any, registry_url: str) -> Item:
    try:
        dist = manifest["dist"]
        metadata = served_metadata(manifest, registry_url)
        hashes = {name: fingerprint_of(value) for name, value in metadata.items()}
        sha512 = _SHA512.match(str(metadata["digest"]))
        hashes["sha512"] = sha512[0] if sha512 else ""

        source = None if dist.get("integrity") else [dist.get("shasum"), dist["tarball"]]
        return Item(
            name=version,
            fingerprint=fingerprint_of(metadata, source),
            version=version,
            is_withdrawn=bool(manifest.get("deprecated")),
            url=str(dist["tarball"]),
            metadata=json.dumps(hashes),
        )
    except AttributeError, LookupError, TypeError, ValueError:  # One version must not hide the others.
        problem = "its metadata cannot be read"
        return Item(name=version, fingerprint=fingerprint_of(manifest), version=version, problem=problem)


def is_other_tarball(item: Item, data: bytes) -> bool:
    """Return whether npm would reject a download, because the metadata has another SHA-512 digest."""
    return json.loads(item.metadata)["sha512"] not in ("", integrity_of(data))


def find_difference(item: Item, tarball: bytes) -> str:
    """Describe how the metadata differs from a tarball, if it does. Only approved bytes may be passed."""
    request = item.metadata.encode() + b"\n" + tarball
    try:
        response = run_worker(
            _WORKER, request, max_bytes=_MAX_DIFFERENCE_BYTES, max_seconds=_MAX_WORKER_SECONDS
        )
    except QuorumsealError:
        raise CannotTellError("the process that unpacks the tarball failed") from None
    return response.decode()
