# SPDX-License-Identifier: Apache-2.0
"""Every command that Quorumseal suggests is accepted by the argument parser.

The harnesses check the output that other tests produce. These tests check that the harnesses notice a wrong
command, and also check the commands in the source code, because no test displays some of them.
"""

import ast
import json
import re
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import Final

import pytest

from quorumseal.cli.command_table import GROUPS
from quorumseal.messages.errors import EXPLANATIONS
from quorumseal.messages.policy_errors import ERROR_TEMPLATES
from tests.harness.process_org import CommandResult
from tests.harness.suggested_commands import PLACEHOLDERS, find_commands, find_refusal

ROOT: Final = Path(__file__).parents[2]
UNKNOWN: Final = "{}"
"""Stands for a value that the program inserts into a command."""
VALUES: Final = (
    "",
    *(PLACEHOLDERS[name] for name in ("RELEASE", "NAME", "TIME", "ID", "QUERY")),
    "https://a.example",
)
NOT_COMMANDS: Final = ("quorumseal on ", "quorumseal compare", "quorumseal verify")
"""The name of a database connection, and the starts of commands that the program completes with a list."""


@pytest.mark.parametrize(
    "output",
    [
        "To wait for the result:  quorumseal wait --request 0123456789ab\n",
        "To wait for the result:\n  quorumseal wait widget@1.0 --no-such-option\n",
        "To see its status:  quorumseal show\n",
        "To see its status:  quorumseal show widget\n",
        "To see its status:  quorumseal show widget@1.0 --home a --home b\n",
        "To reject it:  quorumseal reject widget@1.0 --reason Too slow\n",
        'Ask an administrator to run "quorumseal policy\n  renew".\n',
        "The policy changes. To agree, run: quorumseal policy agree\n",
        json.dumps({"done": False, "command": "quorumseal policy sign --no-such-option"}),
    ],
)
def test_a_test_fails_if_a_command_suggests_something_that_the_parser_refuses(output: str) -> None:
    for out, err in ((output, ""), ("", output)):
        with pytest.raises(AssertionError, match="A suggested command does not work"):
            CommandResult(0, out, err)


@pytest.mark.parametrize(
    "output",
    [
        "To revoke a release:  quorumseal revoke PRODUCT@VERSION --reason TEXT\n",
        "To save the policy:  quorumseal policy show --toml > policy.toml\n",
        'You can revoke it with "quorumseal revoke".\n',
        "  │ A signer wrote:  quorumseal explode\n",
    ],
)
def test_placeholders_redirections_mentions_and_untrusted_text_are_not_mistakes(output: str) -> None:
    assert CommandResult(0, output, "").out == output


def strings_in(node: ast.AST) -> Iterator[str]:
    """Yield the strings in Python code, except for docstrings.

    The methods named ``command`` that take one argument put the program's name in front of that argument.
    """
    match node:
        case ast.Expr(value=ast.Constant()):
            return
        case ast.Constant(value=str(text)):
            yield re.sub(r"\{\w[^{}]*\}|%s", UNKNOWN, text)
            return
        case ast.JoinedStr(values=parts):
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else UNKNOWN for part in parts)
            children: list[ast.AST] = [part.value for part in parts if isinstance(part, ast.FormattedValue)]
        case ast.Call(func=ast.Attribute(attr="command"), args=[ast.Constant() | ast.JoinedStr() as text]):
            yield f"quorumseal {next(strings_in(text))}"
            return
        case _:
            children = [*ast.iter_child_nodes(node)]
    for child in children:
        yield from strings_in(child)


def texts_in_source() -> Iterator[str]:
    """Yield the strings in the product's code, the commands on its web pages, and those of its errors."""
    for package in ("auditor", "coordinator", "quorumseal", "signer_agent"):
        for path in (ROOT / package).rglob("*.py"):
            if re.search(r"quorumseal [a-z]|\.command\(", source := path.read_text()):
                yield from strings_in(ast.parse(source))
    for path in (*ROOT.glob("quorumseal/pages/*/*.html"), *ROOT.glob("quorumseal/pages/*/*.js")):
        page = re.sub(r"\{%.*?%\}", "", re.sub(r"\{\{ [\w.]+ \}\}|%s", UNKNOWN, path.read_text()))
        yield from (page, *re.findall("<code>(.*?)</code>", page))
    for row in (*(row[1:] for row in EXPLANATIONS), *ERROR_TEMPLATES.values()):
        yield from (f"quorumseal {next(strings_in(ast.Constant(arguments)))}" for arguments in row[2:])


def can_work(arguments: str, *, is_complete: bool) -> bool:
    """Return whether the parser accepts a command for some choice of the values that the program inserts."""
    first, *rest = arguments.split(UNKNOWN)
    if rest and first.strip() in ("", *GROUPS):
        return True  # The program also inserts the command's name.
    choices = product(VALUES, repeat=len(rest))
    filled = (first + "".join(map(str.__add__, values, rest, strict=False)) for values in choices)
    return any(find_refusal(command, is_complete=is_complete) is None for command in filled)


@pytest.mark.slow
def test_the_parser_accepts_every_command_in_the_source_code() -> None:
    texts = (text for text in texts_in_source() if text not in NOT_COMMANDS)
    commands = {command for text in texts for command in find_commands(text)}
    assert {("policy edit --renew", True), ("coordinator run", True), ("show {}", True)} <= commands
    wrong = [line for line, is_complete in sorted(commands) if not can_work(line, is_complete=is_complete)]
    assert not wrong, "\n".join(wrong)


def test_a_command_in_the_source_code_is_wrong_if_no_inserted_value_makes_it_work() -> None:
    source = """screen.command("To wait:", home.command(f"wait {release} --no-such-option {request}"))"""
    (command,) = (line for text in strings_in(ast.parse(source)) for line, _ in find_commands(text))
    assert not can_work(command, is_complete=True)
    assert can_work("reject {} --request {} --reason TEXT{}", is_complete=True)
