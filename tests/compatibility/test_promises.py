# SPDX-License-Identifier: Apache-2.0
"""Tests that the tables in docs/reference/compatibility.md match the code."""

import inspect
import json
import re
from pathlib import Path

import pytest

import quorumseal
from quorumseal.cli.main import main
from quorumseal.errors import ExitCode, exit_code_of
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.compatibility.frozen import FROZEN, soon_after
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/reference/compatibility.md").read_text(encoding="utf-8")
FILES = FROZEN[-1] / "consumer"


def names_in_row(label: str) -> list[str]:
    (row,) = re.findall(rf"(?m)^\| {re.escape(label)} \|(.*)", PAGE)
    return re.findall(r"`([^`]+)`", row)


def source_of(*directories: str) -> str:
    return "".join(path.read_text("utf-8") for name in directories for path in (ROOT / name).rglob("*.py"))


def test_the_documented_formats_match_the_kernels_formats() -> None:
    types = re.findall(r'TYPE = "https://quorumseal.dev/(.*)"', source_of("quorumseal/kernel"))
    assert sorted(names_in_row("Format 1")) == sorted(types)


def test_the_compatibility_page_lists_every_exit_code() -> None:
    assert [int(code) for code in re.findall(r"(?m)^\| (\d+) \|", PAGE)] == list(ExitCode)


def test_each_promised_error_exists_and_ends_with_its_exit_code() -> None:
    promised = {
        code: exit_code
        for exit_code in ExitCode
        for code in names_in_row(f"{exit_code:d}")
        if "…" not in code
    }
    source = source_of("quorumseal", "signer_agent")
    assert len(promised) >= 28, "a promise is never taken back"
    assert [code for code in promised if f'"{code}"' not in source] == []
    assert {code: exit_code_of(code) for code in promised} == promised


@pytest.mark.parametrize(("version", "row"), [("1.0", "`verify`"), ("1.1", "An error")])
def test_json_has_the_promised_fields(version: str, row: str, capsys: pytest.CaptureFixture[str]) -> None:
    file = FILES / f"widget-{version}.tar.gz"
    at = soon_after(FROZEN[-1]).isoformat()
    main(["verify", str(file), "--trust", str(FILES / "trust.json"), "--at", at, "--json"])
    assert set(names_in_row(row)) | {"verified"} == set(json.loads(capsys.readouterr().out))


def test_a_record_has_the_promised_fields(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with open_agent_factory(tmp_path) as agents:
        people = CliOrg(agents, tmp_path / "work", monkeypatch, capsys)
        people.org.release("1.0")
        record = people.run("alice", "show widget@1.0 --json", exit_code=None).json["record"]
    assert names_in_row("A release record") == list(record)


def test_the_compatibility_page_lists_every_stable_grpc_method() -> None:
    methods = wire.DESCRIPTOR.services_by_name["CoordinatorService"].methods
    assert names_in_row("Stable methods") == [method.name for method in methods]


def test_the_python_verify_function_has_the_documented_parameters_result_and_errors() -> None:
    assert names_in_row("Parameters") == list(inspect.signature(quorumseal.verify).parameters)
    assert quorumseal.__all__ == ["QuorumsealError", "verify"]
    trust = FILES / "trust.json"
    at = soon_after(FROZEN[-1])
    verified = quorumseal.verify(FILES / "widget-1.0.tar.gz", trust=trust, at=at)
    assert [name for name in names_in_row("Attributes of the result") if not hasattr(verified, name)] == []
    with pytest.raises(quorumseal.QuorumsealError) as raised:
        quorumseal.verify(FILES / "widget-1.1.tar.gz", trust=trust, at=at)
    assert raised.value.code == "release.revoked"
