# SPDX-License-Identifier: Apache-2.0
"""Verifies the files that accompany a release on GitHub: its bundle, and the release key's files.

These files are created after the approval, so no request lists them. A name alone never excuses a file,
because an attacker chooses the name. Each file must verify for a release that its tag fits.
"""

import hashlib
import re
from contextlib import suppress
from datetime import timedelta

from quorumseal.addon_api.hooks import RELEASE_KEY_FILE_VERIFIER
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import read_file
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import Bundle, VerificationInput, verify
from quorumseal.rules.bundle_builder import bundle_name
from quorumseal_addons.monitor.approvals import Release


def is_companion(name: str) -> bool:
    """Return whether an asset has a name that makes it worth downloading and verifying."""
    return bool(re.fullmatch(rf".+@.+\.json|{RELEASE_KEY_FILE_VERIFIER.load().FILE_NAMES}", name))


def open_companion(name: str, data: bytes, release: Release) -> dict[tuple[str, str], bool]:
    """Return the name and SHA-256 of each file that ``data`` proves, and whether it is platform-signed."""
    ceremony, state, own = release.ceremony, release.state, {(name, hashlib.sha256(data).hexdigest()): False}
    organisation = state.root.organisation
    with suppress(QuorumsealError):
        if name != bundle_name(ceremony):
            verifier = RELEASE_KEY_FILE_VERIFIER.load()
            signed = verifier.open_release_key_file(name, data, organisation, ceremony.ceremony, state.policy)
            return {(file.name.rpartition("/")[2], file.digest.sha256.hex()): True for file in signed} | own
        # The log has already established the root, and it also decides whether the release is still valid.
        root, age = ceremony.policy.root, timedelta(days=1)
        trust = TrustFile(
            organisation=organisation,
            root=root,
            status_required=False,
            max_signed_age=age,
            max_witnessed_age=age,
        )
        inputs = VerificationInput(files=(), allow_break_glass=True, needs_files=False)
        commit = verify(data, trust, inputs, status=None, at=release.approved_at).commit
        if commit.entry.digest == ceremony.chain[-1].entry.digest and read_file(data, Bundle).notes is None:
            return own
    return {}
