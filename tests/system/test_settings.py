# SPDX-License-Identifier: Apache-2.0
"""An outdated or unknown setting gets an error that names the file and the key, in every settings file."""

import re
import threading
import tomllib
from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest

from coordinator.server.services import SERVICES
from coordinator.server.settings import in_directory, read_settings
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.messages.policy_errors import explain_policy_error
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.report_types import PolicyError
from quorumseal.system.settings import edit_settings, require_known_tables
from signer_agent.home.home import AgentHome, AgentSettings
from tests.policy.harness import FILE as POLICY

COORDINATOR = """organization = "acme"
listen = "127.0.0.1:7443"
address = "quorumseal.example:7443"
database = "log.sqlite"
log_key = "log.key"
high_water_mark = "mark"
tls_certificate = "tls.pem"
tls_key = "tls.key"
"""
AGENT = """\
format = 2
name = "bob"
organization = "acme"
coordinator = "a.example:7443"
agent_key = "agent.key"
"""
JOB = """
[jobs.widget]
provider = "github"
machine = "ci"
issuer = "https://token.actions.githubusercontent.com"
repository = "github.com/acme/widget"
repository_id = "1"
workflow = ".github/workflows/release.yml"
"""


def read_coordinator_file(file: Path) -> None:
    with in_directory(str(file.parent)) as directory:
        read_settings(directory)
    require_known_tables(file, SERVICES)


def read_edited_policy(file: Path) -> None:
    try:
        read_policy_config(file.read_text(errors="replace"), str(file))
    except PolicyError as error:
        raise explain_policy_error(error) from None


FILES: dict[str, tuple[str, Callable[[Path], object]]] = {
    "coordinator.toml": (COORDINATOR, read_coordinator_file),
    "agent.toml": (AGENT, lambda file: AgentHome(file.parent).read_settings()),
    "edited.toml": (POLICY + JOB, read_edited_policy),
}


def error_naming(file: Path, key: str) -> pytest.RaisesExc[QuorumsealError]:
    pattern = rf"Invalid setting in {re.escape(str(file))}: .*\b{key}\]? is not a known (field|table)"
    return pytest.raises(QuorumsealError, match=pattern)


@pytest.mark.parametrize(
    ("name", "valid", "invalid", "key"),
    [
        *((name, "organization =", "organisation =", "organisation") for name in FILES),
        *((name, "organization =", "drill = true\norganization =", "drill") for name in FILES),
        *((name, r"\Z", f"\n[{table}]", table) for name in FILES for table in ("terms", "pages", "forges")),
        ("coordinator.toml", "tls_key =", "tls-key =", "tls-key"),
        ("coordinator.toml", "tls_key =", 'directory = "a"\ntls_key =', "directory"),
        ("agent.toml", "agent_key =", "identity =", "identity"),
        ("edited.toml", r"\[settings\]", "[terms]", "terms"),
        ("edited.toml", r"\[settings\]", "[settings]\nturns = []", "turns"),
        ("edited.toml", r"\[people\]", "[persons]", "persons"),
        ("edited.toml", "duration =", "lasts =", "lasts"),
        ("edited.toml", "quorum =", "needs =", "needs"),
        ("edited.toml", "provider =", "forge =", "forge"),
    ],
)
def test_the_error_for_an_unknown_settings_key_names_the_file_and_the_key(
    tmp_path: Path, name: str, valid: str, invalid: str, key: str
) -> None:
    file = tmp_path / name
    (text, read) = FILES[name]
    file.write_text(text)
    read(file)
    file.write_text(re.sub(valid, invalid, text, count=1))
    with error_naming(file, key):
        read(file)


@pytest.mark.parametrize(
    ("service", "table", "key"),
    [
        ("notifications", '[notifications]\npages = "https://a.example"', "pages"),
        ("notifications", '[notifications.chat]\ntype = "slack"', "type"),
        ("ci", '[ci]\nkey = "job.key"', "key"),
    ],
)
def test_the_error_for_an_unknown_key_in_a_service_table_names_the_file_and_the_key(
    tmp_path: Path, service: str, table: str, key: str
) -> None:
    (file := tmp_path / "coordinator.toml").write_text(table)
    with error_naming(file, key):
        SERVICES[service](Mock(settings_file=file), threading.Event())


def test_an_agent_reads_the_settings_that_it_wrote(tmp_path: Path) -> None:
    home = AgentHome(tmp_path)
    settings = AgentSettings(name="bob", organization="acme", coordinator="a:1", agent_key=tmp_path / "key")
    home.write_settings(settings)
    assert home.read_settings() == settings


@pytest.mark.parametrize(
    ("variable", "expected"),
    [("QUORUMSEAL_DATA_DIR", "data"), ("QUORUMSEAL_FOLDER", "quorumseal-coordinator")],
)
def test_the_data_directory_comes_from_quorumseal_data_dir_and_not_the_old_variable(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, variable: str, expected: str
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("QUORUMSEAL_DATA_DIR", raising=False)
    monkeypatch.setenv(variable, "data")
    with in_directory(None) as directory:
        assert directory.path == Path(expected)


@pytest.mark.parametrize(
    ("directory", "command", "expected"),
    [
        (None, "quorumseal coordinator restore", "as-coordinator quorumseal coordinator restore"),
        (None, "quorumseal coordinator run", "docker compose up"),
        ("trial", "quorumseal coordinator run", "as-coordinator quorumseal coordinator run --data-dir trial"),
        (
            None,
            "quorumseal coordinator restore status.json --data-dir NEW",
            (
                "as-coordinator rm -f status.json && tar -c status.json | as-coordinator tar -x && "
                "as-coordinator quorumseal coordinator restore status.json --data-dir NEW"
            ),
        ),
        (None, "quorumseal policy sign", "quorumseal policy sign"),
    ],
)
def test_only_the_operators_suggested_commands_are_adapted_to_the_deployment(
    monkeypatch: pytest.MonkeyPatch, directory: str | None, command: str, expected: str
) -> None:
    monkeypatch.setenv("QUORUMSEAL_COMMAND_PREFIX", "as-coordinator")
    monkeypatch.setenv("QUORUMSEAL_START_COMMAND", "docker compose up")

    with pytest.raises(UserFacingError) as raised, in_directory(directory):
        raise UserFacingError("backup.unusable", "It failed", "Run:", command=command)

    assert raised.value.command == expected


@pytest.mark.parametrize("value", ["plain", '"\\ä\n\x1b\x7f', ["\x1b", "b"]])
@pytest.mark.parametrize("ending", ["", "\r\n", "\n[table]\nnew = 1", "\ntable.new = 1"])
def test_editing_settings_keeps_comments_and_other_values(tmp_path: Path, ending: str, value: object) -> None:
    file = tmp_path / "agent.toml"
    file.write_text(f"removed = 1\nchanged = 2\nkept = 'a'  # A comment.{ending}")
    text = edit_settings(file, {"removed": None, "absent": None, "changed": value, "kept": "a", "new": value})
    assert tomllib.loads(text) == {"changed": value, "kept": "a", "new": value, **tomllib.loads(ending)}
    assert "kept = 'a'  # A comment." in text
