# SPDX-License-Identifier: Apache-2.0
"""Tests for ``quorumseal release-key create`` and ``quorumseal release-key sign``."""

import io
import json
import re
import subprocess
import sys
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, read_file, write_file
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.release_key.signing_protocol import SignRequest
from quorumseal.release_key.signing_protocol import SignResponse as Signed
from tests.harness.documents import MINUTE
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg
from tests.harness.other_files import OTHER_FILES, PRIVATE_KEY
from tests.harness.process_org import CommandResult
from tests.keys import ssh
from tests.release_key.harness import RULES

CREATE = "release-key create --product widget --trust trust.json --json"
PLAN = write_policy_config(policy_config_of(ROOT, replace(POLICY, rules=RULES)))
MANUAL = Path(__file__).resolve().parents[2] / "docs/how-to/release-key.md"
Run = Callable[..., CommandResult]


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    Path("trust.json").write_bytes(write_file(InMemoryOrg().trust))

    def command(line: str, given: bytes = b"") -> CommandResult:
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(given)))
        return CommandResult(main(line.split()), *capsys.readouterr())

    return command


def sign_as_set_up(run: Run, setup: dict[str, Any], **changes: Any) -> CommandResult:
    org = InMemoryOrg(
        at=now() - 60 * MINUTE, release_keys=read_policy_config(PLAN + setup["policy"]).release_keys
    )
    asked = org.release(**changes)
    command = tomllib.loads(setup["settings"])["release_key"]["command"]
    question = SignRequest(bundle=org.bundle(asked), status=org.status_file())
    return run(" ".join(command[command.index("release-key") :]), write_file(question))


def test_repeating_create_keeps_the_key_and_the_state_of_the_signing_host(run: Run) -> None:
    setup = run(CREATE).json["release_key"]
    assert read_file(sign_as_set_up(run, setup).out.strip().encode(), Signed).signatures
    seen = Path("quorumseal-release-key/memory.json").read_bytes()
    assert json.loads(seen)["trust"]["oldest_policy"]
    assert run(CREATE).json["release_key"] == setup
    assert Path("quorumseal-release-key/memory.json").read_bytes() == seen


def key_directory_contents() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in Path("quorumseal-release-key").iterdir()}


def check_create_keeps(run: Run, name: str, options: str = "") -> None:
    before = key_directory_contents()

    refused = run(f"{CREATE} {options}")

    assert refused.exit == 2
    assert f"/{name} was not replaced" in refused.text
    assert key_directory_contents() == before


@pytest.mark.parametrize("name", ["acme.pem", "acme.ssh", "acme.asc", "acme.gpg"])
def test_create_replaces_a_public_file_only_if_it_has_nothing_but_the_same_key(run: Run, name: str) -> None:
    run(CREATE)
    run(f"{CREATE} --directory other")
    file = Path("quorumseal-release-key", name)

    for contents in *OTHER_FILES.values(), file.read_bytes() + PRIVATE_KEY, Path("other", name).read_bytes():
        file.write_bytes(contents)
        check_create_keeps(run, name)


def test_create_keeps_the_private_key_that_it_is_given(run: Run) -> None:
    run(CREATE)
    Path("quorumseal-release-key/release.key").replace("quorumseal-release-key/acme.pem")
    check_create_keeps(run, "acme.pem", "--key quorumseal-release-key/acme.pem")


def test_create_makes_no_new_key_beside_the_public_files_of_a_lost_one(run: Run) -> None:
    run(CREATE)
    Path("quorumseal-release-key/release.key").unlink()
    check_create_keeps(run, "acme.pem")


def test_create_keeps_a_key_that_has_the_name_of_the_lock_file(run: Run) -> None:
    Path("quorumseal-release-key").mkdir(mode=0o700)
    Path("quorumseal-release-key/lock").write_bytes(PRIVATE_KEY)
    check_create_keeps(run, "lock")


@pytest.mark.slow
def test_create_can_be_repeated_with_a_key_whose_signatures_differ_each_time(
    run: Run, tmp_path: Path
) -> None:
    key = ssh.make_key(tmp_path / "key", "ecdsa", "")
    for _ in range(2):
        assert run(f"{CREATE} --key {key}").exit == 0


def test_sign_refuses_a_break_glass_release_with_an_explanation_and_no_output(run: Run) -> None:
    refused = sign_as_set_up(run, run(CREATE).json["release_key"], action="break-glass")
    assert refused.out == ""
    assert refused.exit == 6
    assert "Nothing was signed: the release has only an emergency (break-glass) approval" in refused.text


@pytest.mark.parametrize(
    "given",
    [
        b"",
        b"{}",
        b"[" * 100_000,
        b" " * (MAX_DOCUMENT_BYTES + 1),
        write_file(SignRequest(bundle=b"x", status=b"x")),
    ],
    ids=len,
)
def test_a_malformed_or_oversized_sign_request_is_refused(run: Run, given: bytes) -> None:
    run(CREATE)
    refused = run("release-key sign quorumseal-release-key", given)
    assert refused.out == ""
    assert refused.exit in (2, 3)


def test_create_reports_a_missing_trust_file_a_bad_directory_and_another_organization(run: Run) -> None:
    assert "--trust" in run("release-key create --product widget").text
    assert "Cannot create the directory" in run(f"{CREATE} --directory trust.json/below").text
    run(CREATE)
    Path("trust.json").write_bytes(write_file(replace(InMemoryOrg().trust, organization="other")))
    assert "is already set up to sign for acme" in run(CREATE).text


@pytest.mark.slow
def test_a_key_with_a_passphrase_signs(run: Run) -> None:
    Path("secret").write_text("correct horse\n")
    Path("secret").chmod(0o600)
    setup = run(f"{CREATE} --passphrase-file secret").json["release_key"]
    assert "ENCRYPTED" in Path("quorumseal-release-key/release.key").read_text()
    assert sign_as_set_up(run, setup).exit == 0


@pytest.mark.slow
@pytest.mark.usefixtures("run")
def test_a_release_key_in_a_pkcs11_token_signs_without_a_key_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "softhsm.conf").write_text(f"directories.tokendir = {tmp_path}\n")
    monkeypatch.setenv("SOFTHSM2_CONF", str(tmp_path / "softhsm.conf"))
    file = ssh.make_key(tmp_path / "key", "ecdsa", "", "-m", "PKCS8")
    for words in "--init-token --free --so-pin=123456", f"--import={file} --token=release --id=01":
        ssh.run("softhsm2-util", *words.split(), "--label=release", "--pin=123456")
    script = re.findall(r"(?s)#!/bin/sh.*?(?=```)", MANUAL.read_text())[0]
    script = re.sub(r"/usr/lib/\S+", ssh.SOFTHSM, script).replace("/srv/release-key", str(tmp_path))
    for name, text in {"with-token": script, "pin": "#!/bin/sh\necho 123456\n"}.items():
        Path(name).write_text(text)
        Path(name).chmod(0o700)

    def with_token(line: str, given: bytes = b"") -> CommandResult:
        words = ["./with-token", sys.executable, "-m", "quorumseal", *line.partition(" --key ")[0].split()]
        done = subprocess.run(words, input=given.decode(), capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return CommandResult(done.returncode, done.stdout, done.stderr)

    assert "signatures" in sign_as_set_up(with_token, with_token(CREATE).json["release_key"]).json
    assert not Path("quorumseal-release-key/release.key").exists()
