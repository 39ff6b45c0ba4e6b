# SPDX-License-Identifier: Apache-2.0
"""Generates mutants of a module, each with one small mistake that a programmer could make.

Constants, bounds in type annotations, and properties are mutated too, because they implement many rules.
"""

import ast
from collections.abc import Iterator
from copy import copy
from typing import Any, Final, NamedTuple

_OPERATORS: Final[dict[type[ast.AST], tuple[type[ast.AST], ...]]] = {
    ast.Lt: (ast.LtE, ast.GtE),
    ast.LtE: (ast.Lt, ast.Gt, ast.Eq),
    ast.Gt: (ast.GtE, ast.LtE),
    ast.GtE: (ast.Gt, ast.Lt, ast.Eq),
    ast.Eq: (ast.NotEq,),
    ast.NotEq: (ast.Eq,),
    ast.Is: (ast.IsNot,),
    ast.IsNot: (ast.Is,),
    ast.In: (ast.NotIn,),
    ast.NotIn: (ast.In,),
    ast.And: (ast.Or,),
    ast.Or: (ast.And,),
    ast.Add: (ast.Sub,),
    ast.Sub: (ast.Add,),
    ast.BitAnd: (ast.BitOr,),
    ast.BitOr: (ast.BitAnd,),
}
_FUNCTIONS: Final = {
    "min": "max",
    "max": "min",
    "any": "all",
    "all": "any",
    "sorted": "list",
    "reversed": "list",
}


class Mutant(NamedTuple):
    """A node in a module's syntax tree, and the node that replaces it."""

    node: ast.expr | ast.stmt
    replacement: ast.AST

    def __str__(self) -> str:
        before, after = (" ".join(ast.unparse(node).split()) for node in self)
        return f"{self.node.lineno}: {before}  ->  {after}"

    def plant(self, tree: ast.Module) -> ast.Module:
        """Apply the mutation in place to the tree in which the mutant was found, and return that tree."""
        node, replacement = self

        class Planter(ast.NodeTransformer):
            def visit(self, visited: ast.AST) -> ast.AST:
                return replacement if visited is node else self.generic_visit(visited)

        Planter().visit(tree)
        return tree


def find_mutants(node: ast.AST) -> Iterator[Mutant]:
    """Yield every mutant of this node and of its descendants."""
    match node:
        case ast.Expr(value=ast.Constant()) | ast.Call(func=ast.Name(id="TypeVar")) | ast.arg():
            # Docstrings and types do not affect behavior.
            return
        case ast.AnnAssign(annotation=ast.Name(id="TypeAlias")):
            yield from _find_in_type(node)
            return
        case ast.expr():
            yield from (Mutant(node, replacement) for replacement in (*_changed(node), *_shortened(node)))
        case ast.stmt():
            yield from (Mutant(node, replacement) for replacement in _changed_statement(node))
    for child in ast.iter_child_nodes(node):
        is_type = child is getattr(node, "returns", None) or child is getattr(node, "annotation", None)
        yield from _find_in_type(child) if is_type else find_mutants(child)


def _find_in_type(node: ast.AST) -> Iterator[Mutant]:
    """Yield the mutants of calls in a type annotation, such as ``Between(1, 64)``. Other parts do not run."""
    for descendant in ast.walk(node):
        if isinstance(descendant, ast.Call):
            yield from find_mutants(descendant)


def _changed_statement(node: ast.stmt) -> Iterator[ast.AST]:
    match node:
        case ast.Expr() | ast.Raise() | ast.Return():
            yield ast.Pass()
        case ast.Continue():
            yield from (ast.Pass(), ast.Break())
        case ast.AugAssign():
            yield from (ast.Pass(), ast.Assign([node.target], node.value, lineno=node.lineno))
        case ast.If():
            yield from (_with(node, test=ast.Constant(value)) for value in (True, False))


def _changed(node: ast.expr) -> Iterator[ast.AST]:
    match node:
        case ast.Constant(value=bool(value)):
            yield ast.Constant(not value)
        case ast.Constant(value=int(value)):
            yield from (ast.Constant(value + 1), ast.Constant(value - 1))
        case ast.Constant(value=str(value)):
            yield ast.Constant(value + "x")
        case ast.Constant(value=bytes(value)):
            yield ast.Constant(value + b"x")
        case ast.Name(id=name) if name in _FUNCTIONS:
            yield ast.Name(_FUNCTIONS[name])
        case ast.BoolOp() | ast.BinOp():
            yield from (_with(node, op=other()) for other in _OPERATORS.get(type(node.op), ()))
        case ast.Compare(ops=operators):
            for index, cmpop in enumerate(operators):
                for other in _OPERATORS[type(cmpop)]:
                    yield _with(node, ops=[*operators[:index], other(), *operators[index + 1 :]])


def _shortened(node: ast.expr) -> Iterator[ast.AST]:
    match node:
        case ast.UnaryOp():
            yield node.operand
        case ast.BinOp():
            yield from (node.left, node.right)
        case ast.IfExp():
            yield from (node.body, node.orelse)
        case ast.Subscript(slice=ast.Slice()):
            yield node.value
        case ast.BoolOp():
            yield from (_with(node, values=rest) for rest in _without_one(node.values))
        case ast.Tuple(ctx=ast.Load()) | ast.Set():
            yield from (_with(node, elts=rest) for rest in _without_one(node.elts))
        case ast.Dict():
            pairs = zip(_without_one(node.keys), _without_one(node.values), strict=True)
            yield from (ast.Dict(keys, values) for keys, values in pairs)
        case ast.Call(func=ast.Name(id="require" | "QuorumsealError" | "replace")):
            # Elsewhere a missing argument is a TypeError, which any test would notice.
            yield from (_with(node, keywords=rest) for rest in _without_one(node.keywords))
        case ast.GeneratorExp() | ast.ListComp() | ast.SetComp() | ast.DictComp() if node.generators[-1].ifs:
            yield _with(node, generators=[*node.generators[:-1], _with(node.generators[-1], ifs=[])])


def _without_one(items: list[Any]) -> Iterator[list[Any]]:
    return ([*items[:index], *items[index + 1 :]] for index in range(len(items)))


def _with(node: ast.AST, **changes: object) -> ast.AST:
    changed = copy(node)
    vars(changed).update(changes)
    return changed
