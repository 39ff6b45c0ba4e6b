# SPDX-License-Identifier: Apache-2.0
"""What is too new, too old or somebody else's is refused with the step that helps, and nothing is changed."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from quorumseal.cli.main import main
from quorumseal.errors import UserFacingError
from quorumseal.messages.errors import explain_to_member
from quorumseal.rpc.transfer_files import read_transfer_file
from quorumseal.rules.proposals import Enrollment
from tests.compatibility.frozen import FROZEN, soon_after
from tests.harness.agents import open_agent_factory
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, error_of, token_of
from tests.harness.process_org import NEW_KEY, open_process_org


@pytest.fixture
def home(tmp_path: Path) -> Path:
    with open_agent_factory(tmp_path) as agents:
        return agents.synced("carol").home.directory


def contents_of(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@pytest.mark.parametrize("name", ["widget@1.0.quorumseal.json", "status.json", "trust.json"])
def test_a_file_in_a_newer_format_recommends_upgrading_from_the_original_source(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(shutil.copytree(FROZEN[0] / "consumer", tmp_path / "consumer"))
    Path(name).write_text(Path(name).read_text().replace('/v1"', '/v2"', 1))
    files = "--trust trust.json --status status.json --bundle widget@1.0.quorumseal.json"
    assert main(f"verify widget-1.0.tar.gz {files} --at {soon_after(FROZEN[0]).isoformat()}".split()) == 3
    error = " ".join(capsys.readouterr().err.split())
    assert error.endswith("upgrade Quorumseal from its original source. [format.unknown]")
    assert "install" not in error


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("agent.toml", "format = 2", "format = 3"),
        ("agent.toml", "name =", "later = true\nname ="),
        ("agent-trust.json", "/v1", "/v2"),
    ],
)
def test_an_agent_home_from_a_newer_version_is_refused_and_left_unchanged(
    name: str, old: str, new: str, home: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (home / name).write_text((home / name).read_text().replace(old, new, 1))
    before = contents_of(home)
    assert main(["list", "--home", str(home)]) in (2, 3)
    assert "a newer version of Quorumseal" in " ".join(capsys.readouterr().err.split())
    assert contents_of(home) == before


@pytest.mark.slow
def test_an_agent_that_is_too_old_for_the_coordinator_is_told_to_upgrade(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with GrpcOrg(str(tmp_path / "database")) as grpc_org:
        for said in (), (("quorumseal-version", "dashboard"),), (("quorumseal-version", "2.0"),):
            assert call_raw_rpc(grpc_org, "GetPolicy", b"", (*token_of("dan"), *said))
        monkeypatch.setattr("coordinator.api.callers.MIN_MAJOR_VERSION", 2)
        assert error_of(call_raw_rpc, grpc_org, "GetPolicy", b"").code == "caller.version"
        error = error_of(grpc_org.link("dan").read_log, None, 0)
        told = explain_to_member(
            error
        )  # Any coordinator can send this error, so it must not offer a command.
        assert told.next_step == "Install the latest version from the same source as this one."
        assert not told.command
        monkeypatch.setattr("quorumseal.rpc.rpc_failover.VERSION", "2.0.0")
        assert grpc_org.link("dan").read_log(None, 0).entries


def test_an_unsupported_python_version_exits_with_installation_advice() -> None:
    program = "import sys; sys.version_info = (3, 13); import quorumseal"
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    sentence, command = ended.stderr.splitlines()
    assert ended.returncode == 2
    assert "needs Python 3.14 or later" in sentence
    assert Path(shlex.split(command)[0]).samefile(Path(__file__).parents[2] / "scripts/install")


@pytest.mark.parametrize("file", ["coordinator.py", "coordinator/__init__.py"])
def test_an_unrelated_module_named_coordinator_is_reported_and_never_imported(
    file: str, tmp_path: Path
) -> None:
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text("raise RuntimeError('it ran')\n")
    words = [sys.executable, "-m", "quorumseal", "coordinator", "init", "acme"]
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    ended = subprocess.run(words, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert ended.returncode == 2
    assert "Rename that module" in ended.stderr


def test_a_transfer_file_in_a_newer_format_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "log.transfer"
    file.write_bytes(b'{"_type":"https://quorumseal.dev/parcel/v3"}\n{"item":"end"}\n')

    with pytest.raises(UserFacingError, match="that this version can read"):
        list(read_transfer_file(str(file)))


@pytest.mark.slow
def test_an_enrollment_of_a_newer_type_is_refused_and_leaves_the_invitation_usable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with open_process_org(tmp_path) as org:
        invitation = org.create_organization().invite("add dan security")
        monkeypatch.setattr(Enrollment, "TYPE", "https://quorumseal.dev/enrollment/v3")

        assert main(["join", invitation, *NEW_KEY.split(), "--yes", "--home", str(tmp_path / "new")]) == 3
        assert "runs an incompatible version" in " ".join(capsys.readouterr().err.split())
        assert org.join("dan", invitation).reply.startswith("dan/")
