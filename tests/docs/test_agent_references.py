# SPDX-License-Identifier: Apache-2.0
"""The reference pages for agents and consumers list every setting, field, parameter, and finding."""

import ast
import inspect
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import quorumseal
from quorumseal.kernel.trust_file import TrustFile, read_trust
from quorumseal.record.finding_types import SETTLED_BY_READING
from quorumseal.verification.result import Verified
from signer_agent.home.home import _SERVICE_TABLES, _SETTING_KEYS, AgentHome, TargetCommands
from tests.docs.guide import DOCS

PROJECT = DOCS.parent
PACKAGES = ("quorumseal", "auditor", "signer_agent")
FINDING_HELPERS = {"critical", "warning", "claim", "claim_with_list", "fact", "unchecked", "describe"}
SEVERITY = re.compile(r"Critical|Warning|Unknown|Verified|Claim|Information|That of")


def section(page: str, heading: str) -> str:
    """Return the text between a heading of a reference page and the next heading."""
    return (DOCS / "reference" / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]


def first_column(text: str) -> set[str]:
    return set(re.findall(r"(?m)^\| `([^`]+)` \|", text))


def first_block(text: str) -> str:
    return text.split("```")[1].partition("\n")[2]


def test_every_agent_setting_and_table_is_documented() -> None:
    assert first_column(section("agent-settings.md", "Settings")) == {"format", *_SETTING_KEYS}
    tables = {f"[{name}]" for name in ("publish.TARGET", *_SERVICE_TABLES)}
    assert first_column(section("agent-settings.md", "Tables")) == {
        *tables,
        *TargetCommands.__struct_fields__,
    }


def test_the_example_agent_settings_are_valid(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_text(first_block(section("agent-settings.md", "`agent.toml` reference")))
    assert AgentHome(tmp_path).read_settings().name == "bob"


def test_every_field_of_a_trust_file_is_documented() -> None:
    text = section("files.md", "Trust file")
    documented = {name.removesuffix("_seconds") for name in first_column(text)}
    assert documented == {"_type", "organisation", *TrustFile.__struct_fields__} - {"organization"}
    assert (
        json.loads(first_block(text))["root"]
        == read_trust((DOCS / "examples/keys/trust.json").read_bytes()).root
    )


def test_the_python_reference_matches_the_function() -> None:
    parameters = inspect.signature(quorumseal.verify).parameters
    assert first_column(section("files.md", "Parameters")) == set(parameters)
    assert first_column(section("files.md", "Result")) == set(Verified.__annotations__)


def code_expressions(tree: ast.AST) -> Iterator[ast.expr]:
    """Yield the expressions that a module uses as the code of a finding."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Call):
            if ast.unparse(node.func) == "Finding":
                yield from (keyword.value for keyword in node.keywords if keyword.arg == "code")
            elif isinstance(node.func, ast.IfExp) or ast.unparse(node.func) in FINDING_HELPERS:
                yield from node.args[:1]
            elif ast.unparse(node.func) in ("observe", "observe_new"):
                yield node.args[1]
        elif isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "code":
            yield from (node.value.body, node.value.orelse) if isinstance(node.value, ast.IfExp) else ()
        elif isinstance(node, ast.For) and re.match(r"\((code|kind), text", ast.unparse(node.target)):
            yield from (row.elts[0] for row in getattr(node.iter, "elts", ()))


def codes_in_source() -> set[str]:
    """Return the codes of all findings that the agent and the approval page can create."""
    texts = [file.read_text() for package in PACKAGES for file in (PROJECT / package).rglob("*.py")]
    texts = [
        text
        for text in texts
        if re.search(r"finding_types|inspection\.(findings|observations)|^class Finding", text, re.MULTILINE)
    ]
    constants = dict(re.findall(r'(?m)^([A-Z_]+): Final = "([a-z-]+)"(?:  #.*)?$', "\n".join(texts)))
    page = (PROJECT / "quorumseal/pages/phone/findings.js").read_text()
    codes = set(re.findall(r"makeFinding\('([a-z-]+)'", page))
    for expression in (node for text in texts for node in code_expressions(ast.parse(text))):
        source = ast.unparse(expression)
        if isinstance(expression, ast.Constant):
            codes.add(str(expression.value))
        elif source.startswith(("f'{check}", "check.value")):
            suffix = source.removeprefix("check.value").removeprefix("f'{check}").rstrip("'")
            codes |= {f"tests{suffix}", f"vulnerabilities{suffix}"}
        elif source == "f'sbom-{kind}'":
            codes |= {"sbom-added", "sbom-changed", "sbom-removed"}
        elif constant := constants.get(source.rpartition(".")[2]):
            codes.add(constant)
    return codes


@pytest.mark.slow
def test_every_kind_of_finding_is_documented_once_with_its_severity() -> None:
    text = (DOCS / "reference/findings.md").read_text().split("## Findings about the release files")[1]
    rows = re.findall(r"(?m)^\| `([a-z-]+)` \| ([^|]+) \|", text.split("\n## Checks")[0])
    assert sorted(code for code, _ in rows) == sorted(codes_in_source())
    assert [code for code, severity in rows if not SEVERITY.match(severity)] == []


def test_the_phone_and_the_reference_list_the_same_warnings_to_read_as_the_agent() -> None:
    script = (PROJECT / "quorumseal/pages/phone/findings.js").read_text()
    [on_phone] = re.findall(r"(?m)^const SETTLED_BY_READING = (.*)$", script)
    [documented] = re.findall(r"(?m)^\| Read what changed \|(.*)$", section("findings.md", "The headline"))

    assert tuple(ast.literal_eval(on_phone)) == SETTLED_BY_READING
    assert tuple(re.findall(r"`(.+?)`", documented)) == SETTLED_BY_READING
