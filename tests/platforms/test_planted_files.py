# SPDX-License-Identifier: Apache-2.0
"""Tests that files and pipes that an attacker plants on a signer's computer neither run nor stop a veto."""

import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any, NoReturn

import pytest

from quorumseal.cli import main
from quorumseal.errors import UnsupportedLibraryError, UserFacingError
from quorumseal.keys import key_loader, ssh_agent
from signer_agent.review.evidence import save_evidence

SHORTCUTS = ["a.pdf.lnk", "a.URL", "a.scf", "a.library-ms", "a.searchConnector-ms", "d/Desktop.ini"]


def fail_with(error: Exception) -> Any:
    def fail(*_: object) -> NoReturn:
        raise error

    return fail


@pytest.mark.parametrize("name", [*SHORTCUTS, "a.pdf.exe", "a.lnk.", "a.js", "version.dll", "a.desktop"])
def test_saved_evidence_is_never_a_shortcut_or_a_program(name: str, tmp_path: Path) -> None:
    save_evidence({name: b"", "Tests.XML": b"", "sbom": b""}, str(tmp_path / "saved"))
    names = sorted(path.name for path in (tmp_path / "saved").iterdir())
    assert names == [f"1-{name.replace('/', '_')}.bin", "2-Tests.XML", "3-sbom"]


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="no SSH key file, for lack of ssh-keygen")
def test_a_key_file_still_opens_while_another_user_impersonates_the_ssh_agent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = str(tmp_path / "id_ed25519")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-a", "1", "-N", "secret", "-f", path], check=True)
    squatted = UserFacingError("key.ssh_agent", "Another user owns the pipe", "Tell your administrator.")
    monkeypatch.setattr(ssh_agent, "connect_to_ssh_agent", fail_with(squatted))
    public = key_loader.open_key(path, lambda: b"secret").public
    assert public == key_loader.read_public_key(path)
    with pytest.raises(UserFacingError, match="Another user"):
        key_loader.open_key(key_loader.SSH_AGENT + public.ssh_fingerprint, lambda: b"")


@pytest.mark.slow
def test_the_suggested_upgrade_does_not_run_a_download_named_pip(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "pip.py").write_text("open('planted', 'w')")
    monkeypatch.setattr(main, "load_command", fail_with(UnsupportedLibraryError()))
    assert main.main(["list"])
    suggested = shlex.split(capsys.readouterr().err.splitlines()[-1])
    subprocess.run([*suggested[: suggested.index("pip") + 1], "--version"], cwd=tmp_path, check=False)
    assert not (tmp_path / "planted").exists()
