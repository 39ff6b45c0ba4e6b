# SPDX-License-Identifier: Apache-2.0
"""Runs the commands that add platform signatures to a release and that verify the signed files."""

import io
import tarfile
from collections.abc import Callable, Iterable
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.keys.key_loader import create_key_file
from quorumseal.proofs.signatures.keys import PublicKey
from signer_agent.release_key.platform_signing.signing import sign_platform_files
from signer_agent.release_key.signing_host import create_host_state
from tests.harness.documents import MINUTE, names, subject
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import secret
from tests.harness.process_org import CommandResult
from tests.release_key.harness import RULES, listing

FILES = {"widget.exe": b"MZ", "docs/read me (1).txt": b"Hello"}
BUNDLE = "widget@1.0.quorumseal.json"
STATEMENT = "widget@1.0.signed-copies.json"
SIGNS = 'case $1 in *.exe) printf +signed >>"$1" ;; *.txt) echo sig >"$1.asc" ;; esac'
Member = tuple[str | tarfile.TarInfo, bytes]


def tar_of(members: Iterable[Member]) -> bytes:
    with tarfile.open(fileobj=(data := io.BytesIO()), mode="w") as packed:
        for name, content in members:
            member = tarfile.TarInfo(name) if isinstance(name, str) else name
            member.size = len(content)
            packed.addfile(member, io.BytesIO(content))
    return data.getvalue()


class PlatformSigningHost:
    """An organization, its signing host, and a consumer, all in the current directory."""

    def __init__(self, capture: pytest.CaptureFixture[str]) -> None:
        self.capture = capture
        self.key = secret("release")
        self.org = InMemoryOrg(at=now() - 60 * MINUTE, release_keys=listing(), rules=RULES)
        self.since = self.org.now
        self.pin_active_policy()
        Path("trust.json").write_bytes(write_file(self.org.trust))
        self.write_script(SIGNS)

    def pin_active_policy(self) -> None:
        """Put the signing host in the state that it has after the coordinator has sent the policy."""
        create_host_state(Path(), replace(self.org.trust, oldest_policy=self.org.state.policy.digest))

    def write_script(self, body: str) -> None:
        Path("sign").write_text(f'#!/bin/sh\necho "$1" >>started\n{body}\n')
        Path("sign").chmod(0o700)

    def list_key_file(self) -> PublicKey:
        key = create_key_file("release.key", None).public
        self.org.change(release_keys=(ReleaseKey(key=Key.of(key), products=names("widget")),))
        self.org.cosign_checkpoint()
        self.pin_active_policy()
        return key

    def release(self, **changes: Any) -> Request:
        changes.setdefault("artifacts", tuple(subject(*file) for file in FILES.items()))
        return self.org.release(**changes)

    def pack(self, asked: Request, files: Iterable[Member] = FILES.items()) -> bytes:
        return tar_of([(BUNDLE, self.org.bundle(asked)), ("status.json", self.org.status_file()), *files])

    def sign(self, given: bytes, clock: Callable[[], datetime] = now) -> dict[str, bytes]:
        Path("given").write_bytes(given)
        with Path("given").open("rb") as stream, Path("answer").open("wb") as answer:
            sign_platform_files(stream, answer, Path(), self.key, Path("sign"), clock, since=self.since)
        return unpack_answer()

    def refuse(
        self, given: bytes, clock: Callable[[], datetime] = now, *, started: bool = False
    ) -> QuorumsealError:
        with pytest.raises(QuorumsealError) as refused:
            self.sign(given, clock)
        assert Path("answer").read_bytes() == b""
        assert Path("started").exists() == started
        return refused.value

    def run(self, line: str) -> CommandResult:
        return CommandResult(main(line.split()), *self.capture.readouterr())

    def code_of(self, line: str) -> str:
        Path("status.json").write_bytes(self.org.status_file())
        return str(self.run(f"{line} --json").code_and_cause)


def unpack_answer() -> dict[str, bytes]:
    with tarfile.open("answer") as packed:
        files = {info.name: (packed.extractfile(info) or io.BytesIO()).read() for info in packed}
    for name, content in files.items():
        Path("signed", name).parent.mkdir(parents=True, exist_ok=True)
        Path("signed", name).write_bytes(content)
    return files
