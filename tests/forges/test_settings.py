# SPDX-License-Identifier: Apache-2.0
from pathlib import Path

import pytest

from quorumseal.cli.refusals import ExplainedError
from quorumseal_addons.forges.clients.github import GitHub
from quorumseal_addons.forges.gate_command import EXAMPLE
from quorumseal_addons.forges.settings import read_gate_settings
from tests.forges.stage.github import make_app_key
from tests.stage.table import for_each_row

NPM_JOB = """[[gate.jobs]]
product = "widget"
repository = "github.com/acme/widget"
workflow = ".github/workflows/npm.yml"
"""


@pytest.fixture(autouse=True)
def _app_key(tmp_path: Path) -> None:
    (tmp_path / "app.pem").touch(mode=0o600)
    (tmp_path / "app.pem").write_bytes(make_app_key()[1])


def test_the_settings_in_the_help_can_be_used(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_text(EXAMPLE)
    found = read_gate_settings(tmp_path / "agent.toml")
    github = found.forges["github.com"]
    assert isinstance(github, GitHub)
    assert (github._api, [*found.forges]) == ("https://api.github.com", ["github.com", "gitlab.com"])
    assert found.people == {"Alice-at-Acme": "alice"}
    assert [(job.product, job.environment, job.is_reversible) for job in found.jobs] == [
        ("widget", "release", False)
    ]


@for_each_row(
    "before, after, says",
    [
        ("app = 4711", 'app = "4711"', "app: expected an integer"),
        ("app = 4711", 'app = 4711, api = "http://api.acme.example"', "https://"),
        ('"github.com/acme/widget"', '"acme/widget"', "github.com/acme/widget"),
        ('".github/workflows/release.yml"', '"../release.yml"', "workflow"),
        ("reversible = false", "reversable = true", "reversable is not a known field"),
        ("reversible = false", 'reversible = "no"', "true or false"),
        ("//held.acme", "//gate:secret@held.acme", "address"),
        ("[gate", "[gates", "has no table [gate]"),
        ('= "alice"', '= "Alice!"', "Alice!"),
        ("[[gate.jobs]]", f"{NPM_JOB}[[gate.jobs]]", "widget has two tables [[gate.jobs]]"),
    ],
)
def test_a_wrong_setting_is_refused(before: str, after: str, says: str, tmp_path: Path) -> None:
    assert before in EXAMPLE
    (tmp_path / "agent.toml").write_text(EXAMPLE.replace(before, after))
    with pytest.raises(ExplainedError) as refused:
        read_gate_settings(tmp_path / "agent.toml")
    assert says in str(refused.value)


def test_the_manual_shows_these_settings() -> None:
    assert EXAMPLE in (Path(__file__).parents[2] / "docs/manuals/ci.md").read_text()


def test_each_job_needs_a_login_for_its_forge(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_text(EXAMPLE.replace("github = ", "# github = "))
    with pytest.raises(ExplainedError, match=r"how to log in for github\.com/acme/widget"):
        read_gate_settings(tmp_path / "agent.toml")
