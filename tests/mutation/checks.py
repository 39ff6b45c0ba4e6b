# SPDX-License-Identifier: Apache-2.0
"""Finds the checks in a module, and rewrites the module so that each check can be deleted at run time.

Each of these is a check:

* A ``raise`` statement.
* A statement that calls a function named ``check``, ``require``, ``verify`` or ``admit``, with or without a
  suffix, or one of ``OTHER_CHECKS``.
* A call such as ``name = check_name(text)``, which returns its only argument. Deleting it leaves ``text``.
* Each part of a compound condition. ``require(a and b, ...)`` and ``if a or b: raise ...`` are two checks
  each, because a test of ``a`` says nothing about ``b``.

A rule that only affects a return value, such as a filter or a warning on a screen, is not a check.
"""

import ast
import re
from collections import Counter
from typing import Final, NamedTuple

OTHER_CHECKS: Final = frozenset(
    {
        "ZoneInfo",
        "_charge",
        "_with_valid_signatures",
        "add_block",
        "confirm",
        "encode",
        "key_for",
    }
)
"""Functions with other names that some statement calls because they may raise."""
_CHECK_NAME: Final = re.compile(r"_?(check|require|verify|admit)(_\w+)?")


class Check(NamedTuple):
    """One place that can refuse."""

    name: str
    """The file, the function and the code. It has no line number, so that it survives unrelated edits."""
    path: str
    line: int


def instrument(path: str, source: str) -> tuple[str, list[Check]]:
    """Return the source with a probe around each check, and the checks."""
    instrumenter = _Instrumenter(path)
    tree = ast.parse(source)
    instrumenter.visit(tree)
    if not instrumenter.checks:
        return source, []
    position = 0 if ast.get_docstring(tree) is None else 1
    tree.body[position:position] = ast.parse("from tests.mutation import probe as _probe").body
    return ast.unparse(tree), instrumenter.checks


class _Instrumenter(ast.NodeTransformer):
    def __init__(self, path: str) -> None:
        self.checks: list[Check] = []
        self._path = path
        self._parents: list[ast.AST] = []
        self._occurrences = Counter[str]()

    def visit(self, node: ast.AST) -> ast.AST:
        match node:
            case ast.If(test=ast.BoolOp(op=ast.Or()) as test, body=[*_, ast.Raise()], orelse=[]):
                self._wrap_parts(test, "if {}: raise", refuses_if=True)
                return node
            case ast.Raise():
                return self._wrap_statement(node, self._describe_raise(node))
            case ast.Expr(value=ast.Call() as call) | ast.Expr(value=ast.Await(value=ast.Call() as call)):
                match _name_of(call), call.args:
                    case "require", [ast.BoolOp(op=ast.And()) as test, *_]:
                        self._wrap_parts(test, "require({})", refuses_if=False)
                        return node
                    case "require", [condition, *_]:
                        return self._wrap_statement(node, f"require({ast.unparse(condition)})")
                    case name, _ if _CHECK_NAME.fullmatch(name) or name in OTHER_CHECKS:
                        return self._wrap_statement(node, ast.unparse(call))
            case ast.Call(func=ast.Name(id=name), args=[value], keywords=[]) if name.startswith("check_"):
                check = self._add(node, ast.unparse(node))
                return ast.parse(
                    f"_probe.validate({check!r}, {name}, {ast.unparse(value)})", mode="eval"
                ).body
        self._parents.append(node)
        self.generic_visit(node)
        self._parents.pop()
        return node

    def _describe_raise(self, node: ast.Raise) -> str:
        """Describe the statement by its condition, which changes less often than its message."""
        match self._parents[-1]:
            case ast.If(test=test, body=body) if node in body:
                return f"if {ast.unparse(test)}: raise"
            case ast.ExceptHandler(type=ast.expr() as caught):
                return f"except {ast.unparse(caught)}: raise"
            case _:
                return "raise"

    def _wrap_statement(self, node: ast.stmt, description: str) -> ast.stmt:
        check = self._add(node, description)
        wrapped = f"""
if not _probe.is_deleted({check!r}):
    try:
        {ast.unparse(node)}
    except BaseException:
        _probe.trace({check!r})
        raise
"""
        return ast.parse(wrapped).body[0]

    def _wrap_parts(self, test: ast.BoolOp, description: str, *, refuses_if: bool) -> None:
        for index, part in enumerate(test.values):
            code = ast.unparse(part)
            check = self._add(part, description.format(code))
            traced = f"_probe.condition({check!r}, ({code}), {refuses_if})"
            wrapped = f"{not refuses_if} if _probe.is_deleted({check!r}) else {traced}"
            test.values[index] = ast.parse(wrapped, mode="eval").body

    def _add(self, node: ast.stmt | ast.expr, description: str) -> str:
        scopes = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)
        function = ".".join(parent.name for parent in self._parents if isinstance(parent, scopes))
        name = f"{self._path}: {function}: {description}"
        self._occurrences[name] += 1
        if self._occurrences[name] > 1:
            name += f" #{self._occurrences[name]}"
        self.checks.append(Check(name, self._path, node.lineno))
        return name


def _name_of(call: ast.Call) -> str:
    return ast.unparse(call.func).rpartition(".")[2]
