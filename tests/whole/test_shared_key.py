# SPDX-License-Identifier: Apache-2.0
"""Agents sign with a release key that no machine has, once a quorum has approved."""

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from shutil import copy
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.proofs.signatures.shared.questions import HolderAnswer
from quorumseal.proofs.signatures.shared.sharing import read_shared_key
from signer_agent.sealing.holder import ShareHolder
from tests.stage.databases import new_database
from tests.stage.key_holders import HOLDERS, Liar, found_with_shared_key, holders_at_work
from tests.stage.office import Office, add_standby, coordinator_of
from tests.stage.published import flat
from tests.stage.running_coordinator import COMMAND, Subprocess
from tests.whole.stock_tools.tools import accepts, find_manual_command, needs

Capture = pytest.CaptureFixture[str]
pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]
_SECONDS = 60
_versions = count(1)


@pytest.fixture(scope="module")
def office(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Office]:
    office = found_with_shared_key(tmp_path_factory.mktemp("shared") / "acme")
    with coordinator_of(office):
        for name in HOLDERS:  # `agent run` would learn of the policy by itself
            assert main(["inbox", *office.home(name)]) == 0
        yield office


def release(office: Office) -> Path:
    """Release a new version, and return the folder of its seal, which may not be there yet."""
    release = f"widget@{next(_versions)}.0"
    assert main(["start", *release.split("@"), str(office.artifact), *office.home("rita")]) == 0
    office.approve("alice", "bob", "carol", "dan", release=release)
    return office.folder / "published" / release


def wait_for(file: Path) -> None:
    until = time.monotonic() + _SECONDS
    while not file.exists():
        assert time.monotonic() < until, f"{file} was not published"
        time.sleep(0.05)


@pytest.fixture(scope="module")
def sealed(office: Office) -> Path:
    """A release that holders sealed while one of them lied.

    Each other fault is a row in tests/coordinator/publication/test_holders.py.
    """
    with holders_at_work(office, {**dict.fromkeys(HOLDERS, ShareHolder), "bob": Liar}):
        folder = release(office)
        wait_for(Path(f"{folder}.quorumseal.json"))
    copy(office.artifact, folder)
    return folder


@pytest.mark.parametrize(
    "command",
    [
        find_manual_command("openssl pkeyutl"),
        find_manual_command('echo "acme'),
        pytest.param(find_manual_command("gpg"), marks=needs("gpg")),
        pytest.param(find_manual_command("minisign"), marks=needs("minisign")),
        pytest.param(find_manual_command("slsa-verifier"), marks=needs("slsa-verifier")),
        pytest.param(
            "cosign verify-blob --insecure-ignore-tlog --key release-key.pub "
            "--bundle widget.tar.gz.sigstore.json widget.tar.gz",
            marks=needs("cosign"),
        ),
    ],
    ids=["openssl", "ssh-keygen", "gpg", "minisign", "slsa-verifier", "cosign"],
)
def test_other_tools_accept_what_holders_signed(sealed: Path, command: str) -> None:
    accepts("sh", "-c", command, folder=sealed)


@pytest.mark.postgresql
def test_a_standby_has_the_release_sealed_if_the_coordinator_is_killed_while_holders_sign(
    tmp_path: Path, postgresql_address: str
) -> None:
    with new_database(postgresql_address) as database, ExitStack() as running:
        office = found_with_shared_key(tmp_path / "acme", database=database)
        standby = add_standby(office)
        writer = Subprocess(standby.with_name("coordinator.toml"))
        running.callback(writer.kill)
        other = running.enter_context(
            subprocess.Popen([sys.executable, *COMMAND, "--settings", str(standby)])
        )
        running.callback(other.kill)

        class Killer(ShareHolder):
            """Is asked to sign, and the coordinator that asks is killed."""

            def answer(self, question: bytes, share: Any) -> HolderAnswer:
                if b'"sign"' in question:
                    writer.kill()
                return super().answer(question, share)

        with holders_at_work(office, dict.fromkeys(HOLDERS, Killer)):
            folder = release(office)
            wait_for(folder / "SHA256SUMS.sig")
        assert writer.process.poll() is not None


def test_approvers_see_that_a_proposed_key_is_in_shares(office: Office, capsys: Capture) -> None:
    words = ["release", "shared-key", "--holders", ",".join(HOLDERS), "--needed"]
    assert main([*words, "3", *office.home("alice")]) == 2
    assert "4 holders must be needed" in flat(capsys.readouterr().err)
    with holders_at_work(office, dict.fromkeys(HOLDERS, ShareHolder)):
        for needed in "54":
            assert main([*words, needed, "--yes", *office.home("alice")]) == 0
    capsys.readouterr()
    assert main(["review", "policy@2", *office.home("bob")]) == 0
    said = flat(capsys.readouterr().out)
    assert "the agents of all 5 signed that each of them has a share" in said
    assert "seal-2" in said
    assert "seal-3" not in said, "a key that was only proposed gives way"


def test_a_holder_joins_for_one_who_leaves_and_the_public_key_stays(
    office: Office, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for seconds in ("key_maker._HAND_ON_SECONDS", "shared_key._CHECK_SECONDS"):
        monkeypatch.setattr(f"coordinator.publication.{seconds}", 0.2)
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("VISUAL", raising=False)
    monkeypatch.delenv("EDITOR", raising=False)
    assert main(["policy", "edit", "policy.toml", *office.home("alice")]) == 0
    before, after = ('"dan", "erin"]\n# How many', '"dan", "rita"]\n# How many')
    Path("policy.toml").write_text(Path("policy.toml").read_text().replace(before, after))
    assert main(["policy", "propose", "policy.toml", "--supersede", "--yes", *office.home("alice")]) == 0
    office.approve("bob", "carol", "dan", release="policy@2")
    shares = office.folder / "people" / "rita" / "state" / "shared-key.json"
    with holders_at_work(office, dict.fromkeys((*HOLDERS[:4], "rita"), ShareHolder)):
        for name in HOLDERS[:4]:
            assert not shares.exists()
            assert main(["key", "hand-on", "--yes", *office.home(name)]) == 0
        wait_for(shares)
    with holders_at_work(office, dict.fromkeys(("alice", "bob", "carol", "rita"), ShareHolder)):
        folder = release(office)
        wait_for(Path(f"{folder}.quorumseal.json"))
    old = read_shared_key((office.folder / "people/erin/state/shared-key.json").read_bytes())
    assert (folder / "release-key.pub").read_bytes() == old.public_key.to_pem()
