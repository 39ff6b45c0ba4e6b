# SPDX-License-Identifier: Apache-2.0
"""Tests for ``quorumseal-target signed``, with a real signing host whose answer an attacker can change."""

import shlex
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.statements.policy_settings import Target
from tests.harness.in_memory_org import SETTINGS
from tests.harness.process_org import CommandResult
from tests.release_key.harness import IMAGE
from tests.release_key.platform_signing_host import BUNDLE, FILES, STATEMENT, PlatformSigningHost
from tests.signer_agent.publisher.harness import PROGRAMS, REFUSED, run_program

pytestmark = pytest.mark.slow


class Publisher:
    """Runs the target command. The signing script gives a different signature every time, as real ones do."""

    def __init__(self, directory: Path, site: PlatformSigningHost) -> None:
        self.directory = directory
        self.site = site
        self.saved = directory / "saved/widget@1.0"
        site.list_key_file()
        site.write_script('case $1 in *.exe) echo "+signed $$" >>"$1" ;; esac')
        (directory / "saved").mkdir()
        for name, content in FILES.items():
            (directory / "files" / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / "files" / name).write_bytes(content)

    def run(
        self,
        request: Request,
        *,
        tamper: str = "",
        exit_code: int = 0,
        names: tuple[str, ...] = (*FILES,),
        check: str = "",
    ) -> CommandResult:
        """Run the command. ``tamper`` is a shell command that changes the signing host's unpacked answer."""
        Path(BUNDLE).write_bytes(self.site.org.bundle(request))
        Path("status.json").write_bytes(self.site.org.status_file())
        Path("delivered").unlink(missing_ok=True)
        sign = "quorumseal release-key sign . --script sign --since 2020-01-01T00:00:00Z"
        if tamper:
            sign += f" | (mkdir answer && cd answer && tar -x && {tamper} && tar -c .)"
        deliver = shlex.join(["sh", "-c", f'sha256sum "$@" >delivered; exit {exit_code}', "sh"])
        paths = {"BUNDLE": BUNDLE, "STATUS": "status.json", "TRUST": "trust.json", "FILES": "files"}
        variables = {f"QUORUMSEAL_{name}": str(self.directory / path) for name, path in paths.items()}
        variables |= {"QUORUMSEAL_PRODUCT": "widget", "QUORUMSEAL_VERSION": "1.0", "QUORUMSEAL_CHECK": check}
        words = [
            "signed",
            str(self.saved.parent),
            sign,
            deliver,
            *(f"{self.directory}/files/{n}" for n in names),
        ]
        return run_program(self.directory, PROGRAMS / "quorumseal-target", *words, **variables)


@pytest.fixture
def publisher(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Publisher:
    monkeypatch.chdir(tmp_path)
    return Publisher(tmp_path, PlatformSigningHost(capsys))


def test_a_retry_delivers_the_saved_files_without_signing_again(publisher: Publisher) -> None:
    request = publisher.site.release()
    assert publisher.run(request, exit_code=1).exit == 1
    first = Path("delivered").read_text()
    signed = Path("started").read_text()
    assert {line[66:] for line in first.splitlines()} == {
        f"{publisher.saved}/{n}" for n in (*FILES, STATEMENT)
    }
    assert (publisher.saved / "widget.exe").read_bytes().startswith(b"MZ+signed")
    for exit_code in (REFUSED, 0):
        assert publisher.run(request, exit_code=exit_code).exit == exit_code
        assert Path("delivered").read_text() == first
        assert Path("started").read_text() == signed


def test_a_check_passes_on_the_saved_files_and_never_signs(publisher: Publisher) -> None:
    request = publisher.site.release()
    assert publisher.run(request, check="1").exit == 1
    assert not publisher.saved.exists()

    assert publisher.run(request, exit_code=75).exit == 75
    uploaded = Path("delivered").read_text()
    assert publisher.run(request, check="1").exit == 0
    assert Path("delivered").read_text() == uploaded


def test_saved_files_that_no_longer_verify_are_signed_again(publisher: Publisher) -> None:
    request = publisher.site.release()
    publisher.run(request)
    (publisher.saved / "widget.exe").write_bytes(b"evil")
    assert publisher.run(request).exit == 0
    assert (publisher.saved / "widget.exe").read_bytes().startswith(b"MZ+signed")


@pytest.mark.parametrize(
    "tamper",
    [
        "echo evil >widget.exe",
        "echo evil >extra.exe",
        "echo evil >status.json",
        "rm widget.exe",
        "ln -s ../release.key notes.txt",
        f"rm {BUNDLE} && ln -s ../../files {BUNDLE} && rm {STATEMENT}",
    ],
)
def test_a_forged_answer_from_the_signing_host_is_neither_saved_nor_delivered(
    publisher: Publisher, tamper: str
) -> None:
    result = publisher.run(publisher.site.release(), tamper=tamper)
    assert result.exit == 1
    assert not Path("delivered").exists()
    assert not publisher.saved.exists()
    assert "failed verification" in result.text
    assert not Path("files", BUNDLE).exists()


def test_a_refusal_by_the_signing_host_is_shown_and_nothing_is_delivered(publisher: Publisher) -> None:
    result = publisher.run(publisher.site.release(), names=("widget.exe",))
    assert result.exit == 1
    assert not Path("delivered").exists()
    assert "[sign.input]" in result.text
    assert "Send the bundle first" in result.text


def test_a_target_with_fewer_files_does_not_deliver_what_another_target_saved(publisher: Publisher) -> None:
    request = publisher.site.release()
    publisher.run(request)
    delivered = Path("delivered").read_text()

    assert publisher.run(request, names=("widget.exe",)).exit == 1
    assert not Path("delivered").exists()

    assert publisher.run(request).exit == 0
    assert Path("delivered").read_text() == delivered


def test_the_signing_script_gets_an_image_under_the_name_of_its_destination(publisher: Publisher) -> None:
    staging = "registry.acme.example/widget"
    location = "oci:public.acme.example/widget"
    target = Target(name="image", product="widget", files=(), staging=staging, location=location)
    publisher.site.org.change(notes=replace(SETTINGS, targets=(target,)).to_json())
    publisher.site.pin_active_policy()
    result = publisher.run(publisher.site.release(artifacts=(IMAGE,)), names=())
    assert result.exit == 0, result.text
    assert Path("started").read_text() == f"public.acme.example/widget@sha256:{IMAGE.digest.sha256.hex()}\n"
