# SPDX-License-Identifier: Apache-2.0
import tomllib
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from signer_agent.home.home import AgentHome, AgentSettings
from tests.harness.agents import code_of

SHORTEST = (
    "format = 2\n"
    'name = "alice"\norganization = "acme"\ncoordinator = "acme.example:7443"\nagent_key = "agent.key"\n'
)


def test_the_home_option_overrides_the_environment_and_appears_in_suggested_commands(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("HOME", "/people/alice")
    monkeypatch.delenv("QUORUMSEAL_HOME", raising=False)
    assert AgentHome.find(None).directory == Path("/people/alice/.quorumseal")
    monkeypatch.setenv("QUORUMSEAL_HOME", "/named")
    assert AgentHome.find(None).directory == Path("/named")
    assert AgentHome.find(None).command("list") == "quorumseal list"
    assert AgentHome.find("/my home").command("list") == "quorumseal list --home '/my home'"


def test_settings_are_read_back_correctly_after_the_agent_home_is_moved(tmp_path: Path) -> None:
    home = AgentHome(tmp_path / "home")
    settings = AgentSettings(
        name="alice",
        organization="acme",
        coordinator="acme.example:7443",
        key="ssh-agent:SHA256:abc",
        next_key='/keys/"ä\\\N{KEY}',
        agent_key=home.directory / "agent.key",
        registries=("oci://acme.example",),
        approve_matching=True,
    )
    home.write_settings(settings)
    assert home.read_settings() == settings
    assert home.directory.stat().st_mode & 0o777 == 0o700
    moved = AgentHome(home.directory.rename(tmp_path / "moved"))
    assert moved.read_settings() == replace(settings, agent_key=moved.directory / "agent.key")


@pytest.mark.parametrize(
    ("files", "code"),
    [
        ({}, "usage.home"),
        ({"agent.toml": SHORTEST.replace("format = 2", "format = 0")}, "usage.settings"),
        ({"agent.toml": SHORTEST.replace("format = 2", "")}, "usage.settings"),
        ({"agent.toml": SHORTEST + "[rebuild]\ncommand = ['make']"}, "usage.settings"),
        ({"agent.toml": SHORTEST + "color = 1"}, "usage.settings"),
        ({"agent.toml": SHORTEST + "key = " + "9" * 5000}, "usage.settings"),
        ({"agent.toml": SHORTEST + "key = 0x" + "f" * 5000}, "usage.settings"),
        ({"agent.toml": SHORTEST + "key = " + "[" * 5000}, "usage.settings"),
        ({"agent.toml": SHORTEST + "#" * (1 << 20)}, "usage.settings"),
        ({"agent.toml": SHORTEST.replace("alice", "Alice")}, "usage.settings"),
        ({"agent.toml": SHORTEST + 'key = "a\\u0000"'}, "usage.settings"),
        ({"agent.toml": SHORTEST, "agent-trust.json": "{}"}, "home.damaged trust_file"),
        ({"agent.toml": SHORTEST}, None),
    ],
)
def test_an_agent_home_with_missing_or_invalid_files_is_refused(
    tmp_path: Path, files: dict[str, str], code: str | None
) -> None:
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert code_of(lambda: (AgentHome(tmp_path).read_settings(), AgentHome(tmp_path).read_trust())) == code


def test_an_agent_home_is_marked_as_running_only_while_its_lock_is_held(tmp_path: Path) -> None:
    with AgentHome(tmp_path).running():
        assert AgentHome(tmp_path).is_running
    assert not AgentHome(tmp_path).is_running


def test_rewriting_the_settings_keeps_the_monitor_and_notifications_tables(tmp_path: Path) -> None:
    home = AgentHome(tmp_path)
    settings = AgentSettings(name="ida", organization="acme", coordinator="a:1", agent_key=tmp_path / "key")
    home.write_settings(settings)
    with home.settings_file.open("a") as file:
        file.write(
            '[monitor]\n[notifications]\nretry = true\n[notifications."a.b"]\n"npm:ä" = 1\n'
            '[[notifications.channel]]\nurl = "https://acme.example/\\"\\n"\nevents = ["a", "b"]\n'
        )
    before = tomllib.loads(home.settings_file.read_text())
    home.write_settings(replace(home.read_settings(), key="ssh-agent:new"))
    assert tomllib.loads(home.settings_file.read_text()) == {**before, "key": "ssh-agent:new"}
