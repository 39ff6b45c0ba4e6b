# SPDX-License-Identifier: Apache-2.0
"""Requests releases from a ``GrpcOrg``, and uploads and downloads their artifacts."""

import os
from hashlib import sha256
from pathlib import Path

from quorumseal.kernel.statements import Request
from quorumseal.rpc.artifact_transfer import CHUNK_BYTES, download_artifact, upload_artifact
from quorumseal.statements.notes import RequestNotes
from tests.harness.agents import code_of
from tests.harness.documents import DAY, rejection, request, sign, subject
from tests.harness.grpc_org import GrpcOrg, now
from tests.harness.in_memory_org import ROLES

LARGE = os.urandom(CHUNK_BYTES + 1000)


def request_files(
    org: GrpcOrg, *files: bytes, version: str = "1.0", by: str = "rita", action: str = "release"
) -> Request:
    artifacts = tuple(subject(f"file-{number}", content) for number, content in enumerate(files))
    notes = RequestNotes(deadline=now() + DAY).to_json()
    asked = request(by, org.state.policy, now(), action, version=version, artifacts=artifacts, notes=notes)
    org.link(by).submit(sign(asked, by), ())
    return asked


def cancel(org: GrpcOrg, asked: Request) -> None:
    org.link("carol").submit(rejection("carol", asked, now(), ROLES), ())


def upload(org: GrpcOrg, asked: Request, content: bytes, by: str = "rita") -> str | None:
    """Upload a file, and return the error code if that fails."""
    Path("upload").write_bytes(content)
    return code_of(lambda: upload_artifact(org.link(by), asked.digest, sha256(content).digest(), "upload"))


def download(org: GrpcOrg, content: bytes, by: str = "alice") -> str | None:
    """Download a file, and return the error code if that fails."""
    Path("download").unlink(missing_ok=True)
    code = code_of(lambda: download_artifact(org.link(by), sha256(content).digest(), "download"))
    assert code is not None or Path("download").read_bytes() == content
    return code
