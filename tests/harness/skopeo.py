# SPDX-License-Identifier: Apache-2.0
"""Skips the tests that need skopeo if it cannot check the release key's signatures."""

import shutil
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import pytest

_POLICY: Final = """
{"default": [{"type": "sigstoreSigned", "keyData": "eA==", "signedIdentity": {"type": "matchRepository"}}]}
"""
_SIGNATURE: Final = '\0sigstore-json\n{"mimeType": "application/vnd.dev.cosign.simplesigning.v1+json"}'


def has_usable_skopeo() -> bool:
    """Return whether skopeo is installed and supports Sigstore, unlike Debian 12's build."""
    if not shutil.which("skopeo"):
        return False

    with TemporaryDirectory() as directory:
        for name, text in ("policy.json", _POLICY), ("manifest.json", "{}"), ("signature-1", _SIGNATURE):
            Path(directory, name).write_text(text)
        command = ["skopeo", "--policy", "policy.json", "copy", "dir:.", "dir:copy"]
        result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    return "sigstore disabled" not in result.stderr


def require_skopeo() -> None:
    """Skip a test unless skopeo is usable."""
    if not has_usable_skopeo():
        pytest.skip("podman's policy, for lack of a skopeo with Sigstore support (Debian 12's has none)")
