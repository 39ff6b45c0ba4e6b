# SPDX-License-Identifier: Apache-2.0
"""Each command's ``Options`` class, which mypy trusts, must describe what its parser really produces."""

from argparse import Action, ArgumentParser, _AppendAction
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
    command, parser = load_command(name), ArgumentParser(add_help=False)
    command.add_arguments(parser)
    annotations = get_type_hints(command.Options)
    destinations = {action.dest for action in parser._actions} | {*parser._defaults, "json", "typed"}
    assert set(annotations) == destinations
    for action in parser._actions:
        expected = parsed_type(action)
        can_be_none = action.default is None and not action.required and action.nargs != "*"
        # Commands that share an options class can differ in whether they require an argument.
        allowed = [expected | None] if can_be_none else [expected, *[expected | None] * action.required]
        assert annotations[action.dest] in allowed, action.dest
