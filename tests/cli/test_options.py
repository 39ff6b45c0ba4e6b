# SPDX-License-Identifier: Apache-2.0
"""Each command's ``Options`` class, which mypy trusts, must describe what its parser really produces."""

import re
from argparse import Action, ArgumentParser, ArgumentTypeError, _AppendAction
from datetime import timedelta
from types import GenericAlias
from typing import Any, get_type_hints

import pytest

from quorumseal.cli.command_table import COMMANDS, load_command


def parsed_type(action: Action) -> Any:
    """Return the type of the value that an argument has when the user gives it."""
    if action.nargs == 0:
        return bool
    convert: Any = action.type or str
    item = convert if isinstance(convert, type) else get_type_hints(convert)["return"]
    return (
        GenericAlias(list, item) if isinstance(action, _AppendAction) or action.nargs in ("*", "+") else item
    )


@pytest.mark.parametrize("name", COMMANDS)
def test_the_annotations_of_a_command_match_its_parser(name: str) -> None:
    command = load_command(name)
    parser = ArgumentParser(add_help=False)
    command.add_arguments(parser)
    annotations = get_type_hints(command.Options)
    destinations = {action.dest for action in parser._actions} | {*parser._defaults, "json"}
    assert set(annotations) == destinations
    for action in parser._actions:
        expected = parsed_type(action)
        can_be_none = action.default is None and not action.required and action.nargs != "*"
        # Commands that share an options class can differ in whether they require an argument.
        allowed = [expected | None] if can_be_none else [expected, *[expected | None] * action.required]
        assert annotations[action.dest] in allowed, action.dest


def looks_like_a_duration(action: Action) -> bool:
    """Return whether an argument's type, name, or help suggests that its value is a length of time."""
    if action.nargs == 0:
        return False
    if parsed_type(action) in (timedelta, float):
        return True

    has_such_a_name = re.search(
        "duration|timeout|deadline|interval", f"{action.dest} {action.metavar}".lower()
    )
    has_such_help = re.search("how long|seconds|minutes|hours|days", action.help or "")
    return bool(has_such_a_name or has_such_help)


@pytest.fixture(scope="module")
def duration_readers() -> dict[str, Any]:
    """Return the function that parses each duration option of each command."""
    readers = {}
    for name in COMMANDS:
        parser = ArgumentParser(add_help=False)
        load_command(name).add_arguments(parser)
        for action in filter(looks_like_a_duration, parser._actions):
            readers[f"{name} --{action.dest}"] = action.type or str

    assert {"wait --timeout", "request --deadline"} <= readers.keys()
    return readers


@pytest.mark.parametrize(
    ("text", "seconds"), [("0", 0), ("0s", 0), ("60s", 60), ("10m", 600), ("12h", 43_200), ("2d", 172_800)]
)
def test_every_duration_option_accepts_the_same_forms(
    duration_readers: dict[str, Any], text: str, seconds: int
) -> None:
    for option, read in duration_readers.items():
        assert read(text) == timedelta(seconds=seconds), option


@pytest.mark.parametrize("text", ["", "60", "0.5", "1.5h", "-1s", "3w", "inf"])
def test_every_duration_option_refuses_other_forms_with_examples(
    duration_readers: dict[str, Any], text: str
) -> None:
    for read in duration_readers.values():
        with pytest.raises(ArgumentTypeError, match="like 90s, 10m, 12h, or 3d"):
            read(text)
