# SPDX-License-Identifier: Apache-2.0
"""Which bundles beside a file are worth trying, and whether a bundle's name is honest."""

import binascii
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.artifact_files import without_browser_marks
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, read_payload
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerificationInput
from quorumseal.system.files import read_bytes, reading

SUFFIX: Final = ".quorumseal.json"
COPIES_SUFFIX: Final = ".signed-copies.json"
# Anybody may have filled the directory.  Beyond these limits the consumer must name the bundle.
MAX_BUNDLES: Final = 10_000
MAX_BYTES_SEARCHED: Final = 64 << 20
MAX_BUNDLES_TRIED: Final = 100
MAX_BYTES_TRIED: Final = 2 << 20

_FIRST_PAYLOAD: Final = b'"payload":"'
"""A bundle has one spelling, in which the request's comes first.  So a search parses no bundle."""


def find_bundles(directory: str, inputs: VerificationInput) -> list[str]:
    """Return the bundles to try, a release before a break-glass.  Nothing here is verified."""
    sizes = _list_bundles(directory)
    if len(sizes) == 1:
        return list(sizes)
    require(len(sizes) <= MAX_BUNDLES and sum(sizes.values()) <= MAX_BYTES_SEARCHED, "usage.bundles")
    payloads = {path: _peek_at_request(path) for path in sorted(sizes, key=os.fsencode)}
    first = inputs.files[0]

    def requests_with(text: str) -> Iterator[tuple[str, Request]]:
        return _read_requests(_mentioning(payloads, text, inputs), sizes, inputs)

    actions = {
        path: request.action
        for path, request in requests_with(first.sha256.hex())
        if any(subject.digest.sha256 == first.sha256 for subject in request.artifacts)
    }
    if actions:
        return sorted(actions, key=lambda path: actions[path] is not Action.RELEASE)

    # None of the rest can be accepted, so the first is enough to say why.
    name = first.path.rpartition("/")[2]
    for path, request in requests_with(name):
        if any(subject.name.rpartition("/")[2] == name for subject in request.artifacts):
            return [path]
    return []


def find_copies(directory: str) -> list[str]:
    """Return what looks like a release key's statements about signed copies; two are enough to tell."""
    with suppress(OSError), os.scandir(directory or os.curdir) as entries:
        names = (entry.name for entry in entries if entry.name.endswith(COPIES_SUFFIX))
        return [os.path.join(directory, name) for name in islice(names, 2)]
    return []


def check_bundle_name(path: str, request: Request) -> None:
    """Refuse a name that promises another release: people read it, and nobody signed it."""
    product, version = request.product, request.version
    name = without_browser_marks(os.path.basename(path)).removesuffix(SUFFIX)
    name = name.replace("%40", "@")  # as ``curl -O`` saves it
    if "@" in name:
        is_honest = name.split("@")[:2] == [product, version]
    elif re.search("[0-9]", name.removeprefix(product)):  # people write a version in many ways
        honest = rf"({re.escape(product)})?[-_. ]?v?{re.escape(version)}(\.json)?"
        is_honest = re.fullmatch(honest, name) is not None
    else:
        is_honest = True
    require(is_honest, "release.other", holds=f"{product} {version}")


def _list_bundles(directory: str) -> dict[str, int]:
    """Return their sizes by their paths; stop at one too many."""
    with reading(directory), os.scandir(directory or os.curdir) as entries:
        bundles = (entry for entry in entries if entry.name.endswith(SUFFIX) and os.path.isfile(entry.path))
        return {
            os.path.join(directory, entry.name): entry.stat().st_size
            for entry in islice(bundles, MAX_BUNDLES + 1)
        }


def _peek_at_request(path: str) -> bytes:
    """Return nothing for a file that is no bundle: it must not hide the others."""
    try:
        rest = read_bytes(path, MAX_DOCUMENT_BYTES).partition(_FIRST_PAYLOAD)[2]
        return binascii.a2b_base64(rest.partition(b'"')[0], strict_mode=True)
    except (QuorumsealError, binascii.Error):
        return b""


def _mentioning(payloads: Mapping[str, bytes], text: str, inputs: VerificationInput) -> dict[str, bytes]:
    """Drop most of those that cannot fit, without parsing them.  JSON escapes the quotes in a name."""
    parts = [os.fsencode(each.replace('"', r"\"")) for each in (text, inputs.product, inputs.version) if each]
    return {path: payload for path, payload in payloads.items() if all(part in payload for part in parts)}


def _read_requests(
    payloads: Mapping[str, bytes], sizes: Mapping[str, int], inputs: VerificationInput
) -> Iterator[tuple[str, Request]]:
    """Yield those of the product and version that are asked for."""
    spent = 0
    for tried, (path, payload) in enumerate(payloads.items()):
        spent += sizes[path]
        require(tried < MAX_BUNDLES_TRIED and spent <= MAX_BYTES_TRIED, "usage.bundles")
        try:
            request = read_payload(payload, Request)
        except QuorumsealError:
            continue
        if inputs.product in (None, request.product) and inputs.version in (None, request.version):
            yield path, request
