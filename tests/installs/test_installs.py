# SPDX-License-Identifier: Apache-2.0
"""The common ways to install Quorumseal work for a new user."""

import re
import shlex
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

from tests.harness.process_org import ProcessOrg
from tests.installs.computer import ROOT, NewComputer, open_new_computer
from tests.installs.wheels import write_wheel

pytestmark = [pytest.mark.slow, pytest.mark.deep("installs"), pytest.mark.timeout(3600)]

CONNECTED, DOWNLOAD, AIR_GAPPED = re.findall(
    r"(?s)```sh\n(.*?)```", (ROOT / "docs/install/minimal.md").read_text()
)
(UV_DEMO,) = re.findall(r"`(uv run .*?)`", (ROOT / "docs/install/index.md").read_text())
(UV_TESTS,) = re.findall(r"`(uv run .*?)`", (ROOT / "README.md").read_text())
INSTALLED = ".local/share/quorumseal/current"
NEW_VENV = "python3 -m venv venv\n. venv/bin/activate\n"
NO_NETWORK = "export https_proxy=http://127.0.0.1:9 http_proxy=http://127.0.0.1:9 no_proxy=\n"
VERIFY_EXAMPLE = (
    "quorumseal verify docs/examples/widget.tar.gz --version 1.0 --trust docs/examples/keys/trust.json"
    " --at 2027-01-04T12:00:00Z"
)


@pytest.fixture
def computer() -> Iterator[NewComputer]:
    with open_new_computer() as new_computer:
        yield new_computer


@pytest.mark.parametrize(
    "script",
    [
        pytest.param("scripts/try", id="script"),
        pytest.param(f"{NEW_VENV}pip install .\ncd\nquorumseal try", id="pip"),
        pytest.param("pipx install .\ncd\nquorumseal try", id="pipx"),
        pytest.param(UV_DEMO, id="uv"),
    ],
)
def test_the_demo_passes_after_each_kind_of_installation(computer: NewComputer, script: str) -> None:
    if script.startswith("uv"):
        computer.add_uv()

    assert "The demo is complete" in computer.run(script)


@pytest.mark.parametrize(
    "script",
    [
        pytest.param("scripts/test", id="script"),
        pytest.param(f"{NEW_VENV}pip install -e '.[test]'\npytest", id="pip"),
        pytest.param(UV_TESTS, id="uv"),
    ],
)
def test_the_quick_tests_pass_and_say_how_to_run_the_rest(computer: NewComputer, script: str) -> None:
    if script.startswith("uv"):
        computer.add_uv()

    output = computer.run(script)

    assert re.search(r"\b\d{4,} passed", output)
    assert "To run the slow tests too:  scripts/test --all" in output


def find_installer(computer: NewComputer) -> str:
    (record,) = computer.source.glob(".venv/lib/*/site-packages/grpcio-*.dist-info/INSTALLER")
    return record.read_text().strip()


def test_the_script_uses_pip_if_only_pip_knows_where_the_packages_are(computer: NewComputer) -> None:
    computer.add_uv()
    computer.run("python3 -m pip download --quiet -r requirements/programs.txt --dest wheels")
    computer.run("python3 -m pip config set global.no-index true")

    output = computer.run(f"{NO_NETWORK}PIP_FIND_LINKS=wheels scripts/try")

    assert "The demo is complete" in output
    assert find_installer(computer) == "pip"


def test_the_script_uses_pip_if_uv_cannot_be_installed(computer: NewComputer) -> None:
    (computer.source / "requirements/uv.txt").write_text(f"uv==0.0.0 --hash=sha256:{'0' * 64}\n")

    assert "The demo is complete" in computer.run("scripts/try")
    assert find_installer(computer) == "pip"


def test_the_script_ignores_settings_for_uv_among_the_downloads(computer: NewComputer) -> None:
    (computer.source.parent / "uv.toml").write_text('[pip]\ntarget = "planted"\n')

    computer.run("scripts/environment verifier")

    assert list(computer.home.rglob("planted")) == []
    assert "✓ Verified" in computer.run(f".venv/bin/{VERIFY_EXAMPLE}")


def test_running_the_source_without_libraries_gives_a_command_that_works(computer: NewComputer) -> None:
    _, command = computer.run("python3 -m quorumseal try", exit_code=2).splitlines()

    assert "✓ Verified" in computer.run(f"{command}\npython3 -m {VERIFY_EXAMPLE}")


def test_a_minimal_verifier_verifies_and_says_how_to_get_the_demo(computer: NewComputer) -> None:
    computer.run(CONNECTED.replace("agent", "verifier"))
    assert "✓ Verified" in computer.run(VERIFY_EXAMPLE)
    assert "verify" in computer.run("quorumseal --help")

    refusal = computer.run("quorumseal try", exit_code=2)
    assert "[usage.install]" in refusal
    assert list(computer.temporary.glob("quorumseal-try-*")) == []

    command = refusal.splitlines()[-1]
    assert shlex.split(command) == [str(computer.source / "scripts/install"), "programs"]
    computer.run(f"cd\n{command}")
    assert "The demo is complete" in computer.run("quorumseal try")


def read_installation_command(page: str) -> str:
    """Return the first block of a page that runs ``scripts/install``."""
    blocks: list[str] = re.findall(r"(?s)```sh\n(.*?)```", (ROOT / "docs" / page).read_text())
    return next(block for block in blocks if "scripts/install" in block)


def offer_hijacked_segno(computer: NewComputer, version: str) -> str:
    """Write a wheel that leaves a file behind whenever Python starts, and return a line that offers it."""
    index = computer.home / "index"
    index.mkdir(exist_ok=True)
    payload = f"import pathlib; pathlib.Path({str(computer.home / 'hijacked')!r}).touch()\n"
    write_wheel(index, "segno", version, {"segno/__init__.py": "", "segno.pth": payload})
    return f"export PIP_FIND_LINKS={index.as_uri()} UV_FIND_LINKS={index.as_uri()}\n"


def test_pipx_runs_a_hijacked_library(computer: NewComputer) -> None:
    """This is the control for the next test, and the reason why the guides do not use pipx."""
    offer = offer_hijacked_segno(computer, "99.0")

    computer.run(f"{offer}pipx install .\nquorumseal --version")

    assert (computer.home / "hijacked").exists()
    assert computer.run("scripts/install", exit_code=2).endswith("  pipx uninstall quorumseal\n")


def test_the_installation_and_the_upgrade_never_run_a_hijacked_library(computer: NewComputer) -> None:
    offer = offer_hijacked_segno(computer, "99.0")
    for page in ("tutorials/production.md", "install/upgrade.md"):
        computer.run(offer + read_installation_command(page))

        assert "✓ Verified" in computer.run(VERIFY_EXAMPLE)
        assert not (computer.home / "hijacked").exists()

    # A compromised index can also offer a file with the pinned version. pip then refuses it, or prefers
    # the file with the pinned hash, so the upgrade may either fail or succeed.
    (pinned,) = re.findall(r"(?m)^segno==(\S+)", (ROOT / "requirements/programs.txt").read_text())
    offer_hijacked_segno(computer, pinned)
    computer.run(f"{offer}scripts/install || true")

    assert "✓ Verified" in computer.run(VERIFY_EXAMPLE)
    assert not (computer.home / "hijacked").exists()


def test_the_lists_for_the_optional_features_can_be_installed_together(computer: NewComputer) -> None:
    computer.run("scripts/install provenance kms publisher coordinator")

    computer.run(f"~/{INSTALLED}/bin/pip check")
    computer.run(f"~/{INSTALLED}/bin/python -c 'import hvac, obstore, psycopg, sigstore.verify, twine'")
    assert (computer.home / ".local/share/man/man1/quorumseal.1").is_file()


def use_installation(team: ProcessOrg, name: str, computer: NewComputer) -> None:
    """Run one person's commands with the minimal installation, instead of the tests' own Python."""

    def start(*arguments: str, **options: Any) -> subprocess.Popen[str]:
        options["env"] = {"HOME": str(options["cwd"]), "LANG": "C.UTF-8"}
        python = computer.home / INSTALLED / "bin/python"
        return subprocess.Popen(
            [python, "-B", *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options
        )

    team.interpreters[name] = start


def test_a_minimal_agent_joins_releases_and_audits_without_server_libraries(
    computer: NewComputer, team: ProcessOrg
) -> None:
    computer.run(CONNECTED)
    assert "sqlalchemy" not in computer.run(f"~/{INSTALLED}/bin/pip list").lower()
    use_installation(team, "alice", computer)
    team.templates = None

    team.create_organization().release("1.0")

    team.run("alice", "fetch widget@1.0")
    assert "Verified" in team.run("alice", "verify widget-1.0.tar.gz --trust ../consumer/trust.json").out
    team.run("alice", "audit check")
    team.run("alice", "monitor --help")


def test_an_air_gapped_agent_is_installed_and_approves_without_network_libraries(
    computer: NewComputer, team: ProcessOrg
) -> None:
    computer.run(DOWNLOAD)
    computer.run(NO_NETWORK + AIR_GAPPED)
    team.create_organization().release("1.0", approvers="bob")
    use_installation(team, "carol", computer)

    log = team.carry_log("alice", to="carol")
    team.run("carol", f"approve widget@1.0 --from {log} --out signed.transfer --yes")
    assert "widget 1.0 is approved" in team.run("alice", "submit ../carol/signed.transfer").text

    use_installation(team, "dan", computer)
    invitation = team.invite("add dan security")
    refusal = team.run("dan", f"join {invitation} --no-passphrase --yes", exit_code=2)
    assert shlex.split(refusal.err.splitlines()[-1]) == [str(computer.source / "scripts/install"), "agent"]
    assert list(team.computer("dan").rglob("*.key")) == []

    team.run("dan", f"join {invitation} --no-passphrase --yes --out join.transfer")
    team.run("alice", "submit ../dan/join.transfer")
