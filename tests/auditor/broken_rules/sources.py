# SPDX-License-Identifier: Apache-2.0
"""Finds the coordinator's rules in its source code, so that a new rule cannot go without a row.

A rule's name is its function, followed by its code and cause, such as ``_check_release: release.revoked``.
If a function has several rules with the same name, they are numbered in order, starting with ``#1``.
"""

import ast
from collections import Counter
from collections.abc import Iterator
from functools import cache
from itertools import product
from pathlib import Path
from traceback import extract_tb
from typing import Final, NamedTuple

from quorumseal.errors import QuorumsealError

_REPOSITORY: Final = Path(__file__).resolve().parents[3]
_REFUSING_MODULES: Final = (
    "quorumseal/rules/state_machine.py",
    "quorumseal/rules/admission.py",
    "quorumseal/rules/break_glass.py",
    "quorumseal/rules/deadlines.py",
    "quorumseal/rules/pending_approvers.py",
    "quorumseal/rules/proposals.py",
    "quorumseal/rules/target_checks.py",
    "quorumseal/rules/termination.py",
    "quorumseal/rules/version_conflicts.py",
    "quorumseal/replay/*.py",
    "quorumseal/statements/attachments.py",
    "quorumseal/statements/file_names.py",
    "coordinator/membership/membership.py",
    "coordinator/api/servicer.py",
)
_ENDING_MODULES: Final = ("quorumseal/rules/termination.py", "quorumseal/rules/deadlines.py")
OTHER_FUNCTIONS: Final = {
    "Enrollments and invitations are not logged": "open_enrollment take_enrollment CreateInvitation",
    "These load what was stored earlier": "read_snapshot locate_inherited load_policy",
    "These serve other calls": "read_record _read_token _read_wait _release_keys _state GetInvitation",
    "These receive neither a statement nor a policy": "PutArtifact PollSigningTask",
    "These choose the ending that a screen shows": "with_signed_end _unsigned_ending find_signed_end",
}
"""The functions in those modules that do not decide about a statement, a policy, or an ending."""


class SourceRule(NamedTuple):
    """One reason for a refusal or an ending, and where the source code states it."""

    name: str
    outcome: str
    """The code and cause, ``unreadable`` for a call of ``require_readable``, or an ``EndReason``."""
    path: Path
    lines: range


@cache
def find_rules() -> tuple[SourceRule, ...]:
    """Return all rules, in the order of the source code."""
    rules: list[SourceRule] = []
    for pattern in _REFUSING_MODULES:
        paths = sorted(_REPOSITORY.glob(pattern))
        assert paths, f"{pattern} no longer exists"
        for path in paths:
            rules += _rules_in(path, has_endings=pattern in _ENDING_MODULES)

    totals = Counter(rule.name for rule in rules)
    seen = Counter[str]()
    numbered = []
    for rule in rules:
        seen[rule.name] += 1
        suffix = f" #{seen[rule.name]}" if totals[rule.name] > 1 else ""
        numbered.append(rule._replace(name=rule.name + suffix))
    return tuple(numbered)


def find_rule_that_raised(error: QuorumsealError) -> str | None:
    """Return the name of the rule that raised an error, or None if other code, such as the kernel, did."""
    frames = extract_tb(error.__traceback__)
    frame = next(frame for frame in reversed(frames) if frame.name not in ("require", "require_readable"))
    for rule in find_rules():
        is_here = frame.lineno in rule.lines and rule.path == Path(frame.filename).resolve()
        if is_here and rule.outcome in (error.code_and_cause, error.code, "unreadable"):
            return rule.name
    return None


def _rules_in(path: Path, *, has_endings: bool) -> Iterator[SourceRule]:
    others = " ".join(OTHER_FUNCTIONS.values()).split()
    for function in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if not isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef) or function.name in others:
            continue

        expressions = [node for node in ast.walk(function) if isinstance(node, ast.expr)]
        for node in sorted(expressions, key=lambda node: (node.lineno, node.col_offset)):
            outcomes = _refusals_of(node, function)
            if has_endings and isinstance(node, ast.Attribute) and ast.unparse(node.value) == "EndReason":
                outcomes = [ast.unparse(node)]

            lines = range(node.lineno, (node.end_lineno or node.lineno) + 1)
            for outcome in outcomes:
                yield SourceRule(f"{function.name}: {outcome}", outcome, path, lines)


def _refusals_of(node: ast.expr, function: ast.AST) -> list[str]:
    """Return each combination of a code and a cause with which an expression can refuse something."""
    match node:
        case ast.Call(func=ast.Name(id="require_readable")):
            return ["unreadable"]
        case ast.Call(func=ast.Name(id="require"), args=[_, code], keywords=facts):
            codes = _texts_of(code, function)
        case ast.Call(func=ast.Name(id="QuorumsealError"), args=[code], keywords=facts):
            codes = _texts_of(code, function)
        case _:
            return []

    assert codes, f"the code of {ast.unparse(node)} is not a literal"
    causes = [text for fact in facts if fact.arg == "cause" for text in _texts_of(fact.value, function)]
    return [" ".join(pair).rstrip() for pair in product(codes, causes or [""])]


def _texts_of(node: ast.expr, function: ast.AST) -> list[str]:
    """Return the string literals that an expression chooses from."""
    match node:
        case ast.Constant(value=str(text)):
            return [text]
        case ast.IfExp():
            return _texts_of(node.body, function) + _texts_of(node.orelse, function)
        case ast.Name():
            for assignment in ast.walk(function):
                if isinstance(assignment, ast.Assign) and ast.unparse(assignment.targets[0]) == node.id:
                    return _texts_of(assignment.value, function)
            return []
        case _:
            return []
