# SPDX-License-Identifier: Apache-2.0
"""Checks the sentence templates in ``messages`` against the facts that ``policy`` reports.

The facts are collected from the source code, so these tests also cover reports that no other test triggers.
"""

import ast
from collections.abc import Iterator, Mapping
from pathlib import Path
from string import Formatter

import pytest

from quorumseal import policy as governance
from quorumseal.messages.policy_changes import CHANGE_TEMPLATES, FULL_TEMPLATES
from quorumseal.messages.policy_errors import ERROR_TEMPLATES
from quorumseal.messages.policy_warnings import NOTICE_TEMPLATES

CHANGES = {kind: template + FULL_TEMPLATES.get(kind, "") for kind, template in CHANGE_TEMPLATES.items()}
ERRORS = {kind: " ".join(templates) for kind, templates in ERROR_TEMPLATES.items()}
COMPUTED_KINDS = {
    "rule_added": {"products", "new"},
    "passkey_unconfirmed": {"key"},
    **{f"{what}_unconfirmed": {"name"} for what in ("keys", "second_key", "offline_key", "root_key")},
    "sboms_exempt": {"products"},
    "rule_removed": {"products", "old"},
    "rule_changed": {"products", "old", "new"},
    **{kind: {"purpose", "key"} for kind in ("key_revoked", "key_removed")},
    **{f"second_key_{verb}": {"purpose", "key"} for verb in ("added", "removed", "replaced")},
    **{kind: {"old", "new"} for kind in ("max_extensions", "report_within", "break_glass_per_quarter")},
}
"""The changes whose kind is not a literal argument in the source code, with their facts."""


def reports(*functions: str) -> Iterator[tuple[str, set[str]]]:
    """Yield the kind and the fact names of every call that governance makes to one of the functions."""
    for file in Path(governance.__file__).parent.glob("*.py"):
        for call in ast.walk(ast.parse(file.read_text())):
            if isinstance(call, ast.Call) and isinstance(call.func, ast.Name) and call.func.id in functions:
                kind = call.args[1 if call.func.id == "PolicyError" else 0]
                facts = (
                    {"old", "new"}
                    if call.func.id == "_changed"
                    else {str(fact.arg) for fact in call.keywords}
                )
                if isinstance(kind, ast.Constant):
                    yield str(kind.value), facts - {"weakens"}


@pytest.mark.parametrize(
    ("templates", "reported"),
    [
        pytest.param(CHANGES, [*reports("change", "_changed"), *COMPUTED_KINDS.items()], id="changes"),
        pytest.param(NOTICE_TEMPLATES, [*reports("notice")], id="notices"),
        pytest.param(ERRORS, [*reports("invalid", "unworkable", "unsafe", "PolicyError")], id="errors"),
    ],
)
def test_every_kind_of_report_has_a_template_that_shows_all_of_its_facts(
    templates: Mapping[str, str], reported: list[tuple[str, set[str]]]
) -> None:
    assert {kind for kind, _ in reported} == templates.keys()
    for kind, facts in reported:
        shown = {field.partition(".")[0] for _, field, _, _ in Formatter().parse(templates[kind]) if field}
        assert shown - {"about"} == facts, kind
