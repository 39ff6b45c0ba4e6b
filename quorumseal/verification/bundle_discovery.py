# SPDX-License-Identifier: Apache-2.0
"""Finds the bundles that might prove a downloaded file, and rejects bundles with misleading file names.

An attacker may control the download directory. The search therefore has limits on the work that it does,
and it only selects candidates. The caller must verify every bundle that the search returns.
"""

import os
import re
from collections.abc import Iterable, Iterator, Set
from contextlib import suppress
from itertools import islice
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.artifact_files import without_browser_marks
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, read_payload
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerificationInput
from quorumseal.proofs.signatures.encodings import decode_base64
from quorumseal.system.files import read_bytes, reading

SUFFIX: Final = ".quorumseal.json"
COPIES_SUFFIX: Final = ".signed-copies.json"
# These limits prevent a denial of service. If a directory exceeds them, the consumer must use --bundle.
MAX_BUNDLES: Final = 10_000
MAX_BYTES_SEARCHED: Final = 256 << 20
MAX_BUNDLES_TRIED: Final = 100
MAX_BYTES_TRIED: Final = 64 << 20

_FIRST_PAYLOAD: Final = b'"payload":"'
"""In a bundle's canonical JSON, the first payload is the request, so a search need not parse the bundle."""


def find_bundles(directory: str, inputs: VerificationInput) -> list[str]:
    """Return the paths of the unverified bundles to try, with regular releases before break-glass releases.

    If the directory has only one bundle, it is always returned. Otherwise, the function returns the bundles
    that list the hash of the first input file. If there are none, it returns the first bundle that lists the
    hash or the name of any input file.
    """
    sizes = _list_bundles(directory)
    if len(sizes) == 1:
        return list(sizes)
    require(len(sizes) <= MAX_BUNDLES and sum(sizes.values()) <= MAX_BYTES_SEARCHED, "usage.bundles")

    paths = sorted(sizes, key=os.fsencode)
    actions: dict[str, Action] = {}
    for path, action in _bundles_listing(paths, {inputs.files[0].sha256}, set(), inputs):
        actions[path] = action
        total_bytes = sum(sizes[candidate] for candidate in actions)
        require(len(actions) <= MAX_BUNDLES_TRIED and total_bytes <= MAX_BYTES_TRIED, "usage.bundles")
    if actions:
        return sorted(actions, key=lambda path: actions[path] is not Action.RELEASE)

    # No bundle lists the first file, so verification will fail. One bundle is enough to produce a useful
    # error. The other files count too, because the first file may be a stray one, such as .DS_Store.
    hashes = {file.sha256 for file in inputs.files}
    names = {file.path.rpartition("/")[2] for file in inputs.files}
    return [path for path, _ in islice(_bundles_listing(paths, hashes, names, inputs), 1)]


def find_platform_signing_statements(directory: str) -> list[str]:
    """Return up to two paths that are named like a release key's statement about platform-signed files.

    Two paths are enough for the caller to know whether there is exactly one such statement.
    """
    with suppress(OSError), os.scandir(directory or os.curdir) as entries:
        names = (entry.name for entry in entries if entry.name.endswith(COPIES_SUFFIX))
        return [os.path.join(directory, name) for name in islice(names, 2)]
    return []


def check_bundle_name(path: str, request: Request) -> None:
    """Raise ``release.other`` if a bundle's file name suggests a different release than the bundle proves.

    File names are not signed. Without this check, a mirror could serve an old release with its bundle
    renamed to look like the latest version.
    """
    product = request.product
    version = request.version
    name = without_browser_marks(os.path.basename(path)).removesuffix(SUFFIX)
    name = name.replace("%40", "@")  # ``curl -O`` does not decode the "@" in a URL.

    if "@" in name:
        is_accurate = name.split("@")[:2] == [product, version]
    elif re.search("[0-9]", name.removeprefix(product)):  # Any digit could be read as a version number.
        accurate_name = rf"({re.escape(product)})?[-_. ]?v?{re.escape(version)}(\.json)?"
        is_accurate = re.fullmatch(accurate_name, name) is not None
    else:
        is_accurate = True

    require(is_accurate, "release.other", holds=f"{product} {version}")


def _list_bundles(directory: str) -> dict[str, int]:
    """Map the path of each bundle in a directory to its size, stopping after ``MAX_BUNDLES + 1`` bundles."""
    with reading(directory), os.scandir(directory or os.curdir) as entries:
        bundles = (entry for entry in entries if entry.name.endswith(SUFFIX) and os.path.isfile(entry.path))
        first_bundles = islice(bundles, MAX_BUNDLES + 1)
        return {os.path.join(directory, entry.name): entry.stat().st_size for entry in first_bundles}


def read_request_payload(bundle: bytes) -> bytes:
    """Return a bundle's request payload without verifying it, or raise an error if there is none."""
    rest = bundle.partition(_FIRST_PAYLOAD)[2]
    return decode_base64(rest[: rest.index(b'"')].decode())


def _peek_at_request(path: str) -> bytes:
    """Return a bundle's request payload, or empty bytes if it is invalid, so that the search can continue."""
    try:
        return read_request_payload(read_bytes(path, MAX_DOCUMENT_BYTES))
    except QuorumsealError, ValueError:
        return b""


def _bundles_listing(
    paths: Iterable[str], hashes: Set[bytes], names: Set[str], inputs: VerificationInput
) -> Iterator[tuple[str, Action]]:
    """Yield the path and action of each bundle of the expected release that lists a hash or a base name."""
    # Parsing is slow, so a payload is first searched as text. It is split at quotation marks and slashes, and
    # one of the pieces must be a hash or the end of a name.
    wanted = [digest.hex() for digest in hashes] + list(names)
    endings = {os.fsencode(text.rpartition('"')[2]) for text in wanted}
    expected = [os.fsencode(text) for text in (inputs.product, inputs.version) if text]

    for path in paths:
        payload = _peek_at_request(path)
        pieces = payload.replace(b"/", b'"').split(b'"')
        if endings.isdisjoint(pieces) or not all(text in payload for text in expected):
            continue

        try:
            request = read_payload(payload, Request)
        except QuorumsealError:
            continue

        is_expected = inputs.product in (None, request.product) and inputs.version in (None, request.version)
        if is_expected and _lists_any(request, hashes, names):
            yield path, request.action


def _lists_any(request: Request, hashes: Set[bytes], names: Set[str]) -> bool:
    """Return whether any artifact of a request has one of the hashes or base names."""
    return any(
        subject.digest.sha256 in hashes or subject.name.rpartition("/")[2] in names
        for subject in request.artifacts
    )
