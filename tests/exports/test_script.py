# SPDX-License-Identifier: Apache-2.0
"""Tests the checks of the exported script itself, with a fake cosign that accepts every signature."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.proofs.signatures.sigstore_export import sigstore_bundle
from quorumseal.rules.image_file_split import digest_text
from quorumseal.rules.statement_notes import DecisionNotes
from quorumseal_addons.exports.cosign import write_cosign_script
from quorumseal_addons.exports.requirements import build_requirement
from tests.harness.documents import START, approval, request, signer, subject
from tests.harness.in_memory_org import POLICY, ROLES
from tests.harness.keys import secret

pytestmark = pytest.mark.slow

COSIGN = """\
#!/bin/sh
[ "$1" = verify-attestation ] || exit 0
for key in *.pub; do cmp -s "$5" "$key" && cat "$key.said"; done
exit 0
"""
PAIR = replace(POLICY, signers=(signer("alice", "engineering"), signer("carol", "security")))
SCRIPT = write_cosign_script(build_requirement("acme", PAIR, "widget", set(), by_release_key=False))
FILE = subject("build-info.json", b"a manifest")
IMAGE, PUSHED = replace(FILE, uri="oci://r.example/widget:1.0"), f"r.example/widget@{digest_text(FILE)}"


class Shell:
    """A directory with approvals, both as published files and as the output of the fake cosign."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        (directory / "cosign").write_text(COSIGN)
        (directory / "cosign").chmod(0o755)

    def approve(
        self, *artifacts: Subject, by: str = "alice carol", version: str = "1.0", **notes: str
    ) -> None:
        asked = request("rita", POLICY, START, version=version, artifacts=artifacts)
        said = DecisionNotes(**{"organisation": "acme", "product": "widget", **notes}).to_json()
        for name in by.split():
            bundle = sigstore_bundle(approval(name, asked, START, ROLES, notes=said), secret(name).public)
            envelope = json.dumps(json.loads(bundle)["dsseEnvelope"], separators=(",", ":"))
            (self.directory / f"{name}.sigstore.json").write_bytes(bundle)
            (self.directory / f"{name}.pub").write_bytes(secret(name).public.to_pem())
            (self.directory / f"{name}.pub.said").write_text(f"{envelope}\n")

    def accepts(self, what: str, data: bytes | None = None, script: str = SCRIPT) -> bool:
        """Return whether the script accepts an image, or a file if ``data`` is given."""
        (self.directory / "approved.sh").write_text(script)
        if data is not None:
            (self.directory / what).parent.mkdir(exist_ok=True)
            (self.directory / what).write_bytes(data)
        words = ["sh", "approved.sh", what, *(["."] if data else [])]
        environment = {"PATH": f"{self.directory}:{os.environ['PATH']}"}
        done = subprocess.run(words, cwd=self.directory, env=environment, capture_output=True, check=False)
        return done.returncode == 0


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    return Shell(tmp_path)


def test_a_script_takes_no_file_for_an_image_though_a_quorum_approved_its_bytes(shell: Shell) -> None:
    shell.approve(IMAGE)
    assert shell.accepts(PUSHED)
    shell.approve(FILE, replace(subject("widget"), uri=IMAGE.uri))
    assert not shell.accepts(PUSHED)
    assert shell.accepts(FILE.name, b"a manifest")


@pytest.mark.parametrize("notes", [{"organisation": "umbrella"}, {"product": "gadget"}])
def test_approvals_by_the_same_keys_for_another_organization_or_product_let_nothing_in(
    shell: Shell, notes: dict[str, str]
) -> None:
    shell.approve(IMAGE, **notes)
    assert not shell.accepts(PUSHED)


@pytest.mark.parametrize("form", ['{{"said":\n{own}\n,{rest}\n', "{open},{rest}"])
def test_a_second_text_that_cosign_does_not_verify_lets_nothing_in(shell: Shell, form: str) -> None:
    """If an envelope has two payloads, cosign verifies the last payload."""
    shell.approve(IMAGE)
    forged = {file: file.read_text() for file in shell.directory.glob("*.said")}
    shell.approve(IMAGE, organisation="umbrella")
    for file, own in forged.items():
        file.write_text(form.format(own=own, open=own.rstrip()[:-1], rest=file.read_text()[1:]))
    assert not shell.accepts(PUSHED)


def test_approvals_of_two_requests_make_no_quorum_together(shell: Shell) -> None:
    for by, version, is_quorum in (("alice", "1", False), ("carol", "2", False), ("alice", "2", True)):
        shell.approve(IMAGE, by=by, version=version)
        assert shell.accepts(PUSHED) is is_quorum


def test_no_file_passes_for_another_of_its_release(shell: Shell) -> None:
    shell.approve(*(subject(name, name.encode()) for name in ("widget", "mac/widget", "notes")))
    assert shell.accepts("mac/widget", b"mac/widget")
    assert not shell.accepts("notes", b"widget")
    assert not shell.accepts("widget", b"widget"), "it may be mac/widget, which has lost its directory"


def test_a_script_reads_names_as_people_have_them_and_runs_nothing_in_them(shell: Shell) -> None:
    name = "(touch ran) ! größe^ a=b+ ~.txt"
    shell.approve(subject(name, b"right"))
    assert [shell.accepts(name, data) for data in (b"right", b"wrong")] == [True, False]
    assert not (shell.directory / "ran").exists()


def test_a_script_that_was_cut_off_lets_nothing_in(shell: Shell) -> None:
    lines = SCRIPT.splitlines(keepends=True)
    assert not any(shell.accepts(PUSHED, script="".join(lines[:end])) for end in range(2, len(lines), 5))
