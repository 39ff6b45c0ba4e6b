# SPDX-License-Identifier: Apache-2.0
"""One test for a whole table: most rows cost less than pytest needs to collect and start a test."""

import functools
import inspect
import reprlib
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import pytest

Test = Callable[..., None]


def for_each_row(
    names: str | Sequence[str],
    rows: Iterable[Any],
    *,
    ids: Callable[[Any], str] | Iterable[str] = reprlib.repr,
) -> Callable[[Test], Test]:
    """Return a decorator like ``pytest.mark.parametrize``, but for one test, which names each row that fails.

    Its rows share the fixtures.
    """
    columns = names.split(", ") if isinstance(names, str) else names
    table = list(rows)
    titles = list(map(ids, table) if callable(ids) else ids)
    if not table:
        raise ValueError("expected rows, got none: the test could not fail")

    def decorate(test: Test) -> Test:
        @functools.wraps(test)
        def check_rows(subtests: pytest.Subtests, **fixtures: object) -> None:
            for row, title in zip(table, titles, strict=True):
                values = row if len(columns) > 1 else [row]
                try:
                    test(**dict(zip(columns, values, strict=True)), **fixtures)
                except BaseException:
                    with subtests.test(title):  # costs as much as a test: only failures get one
                        raise

        parameters = inspect.signature(test).parameters
        fixtures = [parameters[name] for name in parameters if name not in columns]
        subtests = inspect.Parameter("subtests", inspect.Parameter.POSITIONAL_OR_KEYWORD)
        check_rows.__signature__ = inspect.Signature([subtests, *fixtures])  # type: ignore[attr-defined]
        return check_rows

    return decorate
