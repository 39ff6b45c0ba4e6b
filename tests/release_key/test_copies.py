# SPDX-License-Identifier: Apache-2.0
"""``release-key sign --by`` and ``verify --signed-copies``.  The attacker owns the pipeline, or a mirror."""

import io
import sys
import tarfile
from collections.abc import Callable, Iterable
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.keys.sources import create_key_file
from quorumseal.refusal import Refusal
from quorumseal_addons.release_key.copies.signing import sign_copies
from quorumseal_addons.release_key.machine import begin_memory
from tests.release_key.keeper import RULES, listing
from tests.stage.documents import MINUTE, names, subject
from tests.stage.keys import secret
from tests.stage.office import Office
from tests.stage.served import now
from tests.stage.team import Answer

FILES = {"widget.exe": b"MZ", "docs/read me (1).txt": b"Hello"}
BUNDLE, STATEMENT = "widget@1.0.quorumseal.json", "widget@1.0.signed-copies.json"
SIGNS = 'case $1 in *.exe) printf +signed >>"$1" ;; *.txt) echo sig >"$1.asc" ;; esac'
VERIFY = "verify signed --trust trust.json --signed-copies"
Member = tuple[str | tarfile.TarInfo, bytes]


def tar_of(members: Iterable[Member]) -> bytes:
    with tarfile.open(fileobj=(data := io.BytesIO()), mode="w") as packed:
        for name, content in members:
            member = tarfile.TarInfo(name) if isinstance(name, str) else name
            member.size = len(content)
            packed.addfile(member, io.BytesIO(content))
    return data.getvalue()


def special(name: str, kind: bytes) -> Member:
    member = tarfile.TarInfo(name)
    member.type, member.linkname = kind, "/etc/passwd"
    return member, b""


class Site:
    """An organisation, its release key's machine and a consumer, all in the present folder."""

    def __init__(self, capture: pytest.CaptureFixture[str]) -> None:
        self.capture, self.key = capture, secret("release")
        self.office = Office(at=now() - 60 * MINUTE, release_keys=listing(), rules=RULES)
        begin_memory(Path(), self.office.trust)
        Path("trust.json").write_bytes(write_file(self.office.trust))
        self.write_script(SIGNS)

    def write_script(self, body: str) -> None:
        Path("sign").write_text(f'#!/bin/sh\necho "$1" >>started\n{body}\n')
        Path("sign").chmod(0o700)

    def release(self, **changes: Any) -> Request:
        return self.office.release(**{"artifacts": tuple(subject(*each) for each in FILES.items())} | changes)

    def pack(self, asked: Request, files: Iterable[Member] = FILES.items()) -> bytes:
        return tar_of(
            [(BUNDLE, self.office.bundle(asked)), ("status.json", self.office.status_file()), *files]
        )

    def sign(self, given: bytes, clock: Callable[[], datetime] = now) -> dict[str, bytes]:
        Path("given").write_bytes(given)
        with Path("given").open("rb") as stream, Path("answer").open("wb") as answer:
            sign_copies(stream, answer, Path(), self.key, Path("sign"), clock)
        return unpack_answer()

    def refuse(self, given: bytes, clock: Callable[[], datetime] = now, *, started: bool = False) -> Refusal:
        with pytest.raises(Refusal) as refused:
            self.sign(given, clock)
        assert (Path("answer").read_bytes(), Path("started").exists()) == (b"", started)
        return refused.value

    def run(self, line: str) -> Answer:
        return Answer(main(line.split()), *self.capture.readouterr())

    def code_of(self, line: str) -> str:
        Path("status.json").write_bytes(self.office.status_file())
        return str(self.run(f"{line} --json").json.get("code"))


def unpack_answer() -> dict[str, bytes]:
    with tarfile.open("answer") as packed:
        files = {each.name: (packed.extractfile(each) or io.BytesIO()).read() for each in packed}
    for name, content in files.items():
        Path("signed", name).parent.mkdir(parents=True, exist_ok=True)
        Path("signed", name).write_bytes(content)
    return files


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Site:
    monkeypatch.chdir(tmp_path)
    return Site(capsys)


def test_the_command_returns_signed_copies_that_verify_takes_only_when_asked(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = site.release()
    key = create_key_file("release.key", None)
    site.office.change(release_keys=(ReleaseKey(key=Key.of(key.public), products=names("widget")),))
    site.office.look()
    Path("given").write_bytes(site.pack(asked))
    with Path("given").open() as given, Path("answer").open("w") as answer, monkeypatch.context() as patch:
        patch.setattr(sys, "stdin", given)
        patch.setattr(sys, "stdout", answer)
        said = site.run("release-key sign . --by sign")
    assert said.exit == 0
    assert "changed widget.exe unchanged" in said.text
    files = unpack_answer()
    assert files.keys() == {*FILES, "docs/read me (1).txt.asc", BUNDLE, STATEMENT}
    assert files["widget.exe"] == b"MZ+signed"

    assert "--status" in site.run(VERIFY).text  # the key is newer than the bundle
    Path("status.json").write_bytes(site.office.status_file())
    shown = site.run(VERIFY)
    assert (shown.exit, shown.out[0]) == (0, "!")
    assert "signed is widget 1.0 with signatures added, says acme's release key" in shown.text
    told = site.run(f"{VERIFY} --json").json
    assert told["signed_copies"] == ["docs/read me (1).txt.asc", "widget.exe"]
    assert told["release_key"] == key.public.fingerprint
    for path in "signed", "signed/widget.exe":
        refused = site.run(f"verify {path} --trust trust.json")
        assert (refused.exit, "add --signed-copies" in refused.text) == (3, True)
