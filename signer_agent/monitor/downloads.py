# SPDX-License-Identifier: Apache-2.0
"""Downloads the items that cannot be judged from a listing alone.

An item with an approved version is hashed if the registry gives no SHA-256 digest, and an npm tarball or a
crate is also compared with its metadata.

A release on GitHub has companions: its bundle, and the release key's files. They
are created after the approval, so no request lists them. A name alone never excuses such a file, because an
attacker chooses the name. Each one must verify for a release that its tag fits.
"""

import hashlib
import re
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from datetime import timedelta
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, read_file
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import Bundle, VerificationInput, verify
from quorumseal.rules.bundle_builder import bundle_name
from quorumseal.verification.bundle_discovery import COPIES_SUFFIX
from signer_agent.monitor.approvals import Release
from signer_agent.monitor.crates import find_crate_difference
from signer_agent.monitor.fetcher import MAX_LOCATION_SECONDS, Fetcher
from signer_agent.monitor.findings import Judge, Status
from signer_agent.monitor.items import NOT_UNPACKED, CannotTellError, Item
from signer_agent.monitor.ledger import Sightings
from signer_agent.monitor.npm import find_difference, is_other_tarball
from signer_agent.monitor.release_key_files import FILE_NAMES, open_release_key_file

MAX_DOWNLOAD_BYTES: Final = 512 << 20
_HEADERS: Final = {"Accept": "application/octet-stream"}


def hash_items(fetcher: Fetcher, judge: Judge, sightings: Sightings) -> Iterator[Exception]:
    """Hash the served items that have an approved version and no known hash. Yield the errors."""
    deadline, opened = time.monotonic() + MAX_LOCATION_SECONDS, dict[str, Item]()
    for key, seen in sightings.items():
        item = seen.item
        is_unchecked = item.problem == NOT_UNPACKED and judge.has_approved(item.sha256)
        is_due = is_unchecked if item.sha256 else judge.releases_named_by(item)
        if not (seen.is_served and item.url and is_due):
            continue
        try:
            # A dist-tag has the same fingerprint as its version, so their tarball is downloaded once.
            if item.fingerprint not in opened:
                data = fetcher.get(item.url, _HEADERS, deadline=deadline, max_bytes=MAX_DOWNLOAD_BYTES).body
                opened[item.fingerprint] = _open_item(item, data, judge)
            same = opened[item.fingerprint]
            sightings[key] = replace(seen, item=replace(item, sha256=same.sha256, problem=same.problem))
        except Exception as error:  # The URL is as untrusted as the response.
            yield error


def _open_item(item: Item, data: bytes, judge: Judge) -> Item:
    sha256 = hashlib.sha256(data).hexdigest()
    if not item.metadata:
        return replace(item, sha256=sha256)
    if judge.location.kind == "crates":
        if sha256 != item.sha256:
            raise CannotTellError("the crate does not match the index's own checksum")
        return replace(item, problem=find_crate_difference(item, data))
    if judge.has_approved(sha256):
        return replace(item, sha256=sha256, problem=find_difference(item, data))
    # A login page or a damaged download must not be permanently recorded as the version's content.
    if is_other_tarball(item, data):
        raise CannotTellError("the tarball does not match the registry's own digest")
    return replace(item, sha256=sha256, problem=NOT_UNPACKED)


def verify_companions(fetcher: Fetcher, judge: Judge, sightings: Sightings) -> Iterator[Exception]:
    """Note the release of each bundle, signature, and platform-signed file. Yield the errors."""
    deadline, pending = time.monotonic() + MAX_LOCATION_SECONDS, defaultdict[str, Sightings](dict)
    for row in judge.judge_all(sightings):
        if row.status is Status.UNAPPROVED and row.seen.is_served:
            pending[row.seen.item.version][row.seen.item.key] = row.seen
    for item in [seen.item for seen in sightings.values() if seen.is_served and seen.item.version in pending]:
        releases = judge.releases_named_by(item)
        # A platform-signed file can be uploaded after its statement, which must then be read again.
        is_due = item.key in pending[item.version] or item.file_name.endswith(COPIES_SUFFIX)
        if not (releases and item.url and _is_companion(item.file_name) and is_due):
            continue
        try:
            data = fetcher.get(item.url, _HEADERS, deadline=deadline, max_bytes=MAX_DOCUMENT_BYTES).body
        except Exception as error:  # Without a hash, the item counts as unchecked instead of unapproved.
            sightings[item.key] = replace(sightings[item.key], item=replace(item, sha256=""))
            yield error
            continue
        for release in releases:
            proved = _open_companion(item.file_name, data, release)
            for key, seen in pending[item.version].items():
                if (is_signed := proved.get((seen.item.file_name, seen.item.sha256))) is not None:
                    noted = replace(
                        seen.item,
                        note=release.note(is_platform_signed=is_signed),
                        is_platform_signed=is_signed,
                    )
                    sightings[key] = replace(seen, item=noted)


def _is_companion(name: str) -> bool:
    """Return whether an asset has a name that makes it worth downloading and verifying."""
    return bool(re.fullmatch(rf".+@.+\.json|{FILE_NAMES}", name))


def _open_companion(name: str, data: bytes, release: Release) -> dict[tuple[str, str], bool]:
    """Return the name and SHA-256 of each file that ``data`` proves, and whether it is platform-signed."""
    ceremony, state, own = release.ceremony, release.state, {(name, hashlib.sha256(data).hexdigest()): False}
    organisation = state.root.organisation
    with suppress(QuorumsealError):
        if name != bundle_name(ceremony):
            signed = open_release_key_file(name, data, organisation, ceremony.ceremony, state.policy)
            return {(file.name.rpartition("/")[2], file.digest.sha256.hex()): True for file in signed} | own
        # The log has already established the root, and it also decides whether the release is still valid.
        root, day = ceremony.policy.root, timedelta(days=1)
        trust = TrustFile(
            organisation=organisation,
            root=root,
            status_required=False,
            max_signed_age=day,
            max_witnessed_age=day,
        )
        inputs = VerificationInput(files=(), allow_break_glass=True, needs_files=False)
        commit = verify(data, trust, inputs, status=None, at=release.approved_at).commit
        if commit.entry.digest == ceremony.chain[-1].entry.digest and read_file(data, Bundle).notes is None:
            return own
    return {}
