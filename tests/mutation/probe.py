# SPDX-License-Identifier: Apache-2.0
"""The functions that instrumented checks call. See ``checks.py`` for the instrumentation.

Both settings are environment variables that are read at each call, so they also reach the commands that a
test starts or forks. Their names do not start with QUORUMSEAL, because the tests remove such variables.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from typing import Final

DELETED_CHECK: Final = "MUTATION_DELETED_CHECK"
"""The name of the one check that is deleted. It is empty while tests run against the unchanged code."""
TRACE_FILE: Final = "MUTATION_TRACE_FILE"
"""The file that lists the checks that have refused, and the deleted check if the test has reached it."""
REPORTING_CHECKS: Final = ("check_split_view_proofs",)
"""Functions that record a violation and never raise. Every call counts as a possible refusal."""

_traced: set[tuple[str, str]] = set()


def trace(check: str) -> None:
    path = os.environ.get(TRACE_FILE)
    if path and (path, check) not in _traced:
        _traced.add((path, check))
        # A sandboxed process cannot write the file. A missing line can only turn a check into a survivor.
        with suppress(OSError), open(path, "a", encoding="utf-8") as file:  # noqa: PTH123
            file.write(f"{check}\n")


def is_deleted(check: str) -> bool:
    if any(f": {function}(" in check for function in REPORTING_CHECKS):
        trace(check)

    if os.environ.get(DELETED_CHECK) != check:
        return False
    trace(check)
    return True


def condition(check: str, value: object, refuses_if: bool) -> object:
    """Return the value of one part of a condition, and trace the check if that value causes an error."""
    if bool(value) is refuses_if:
        trace(check)
    return value


def validate[T](check: str, validator: Callable[[T], T], value: T) -> T:
    """Call a check that returns its argument, such as ``check_name``."""
    if is_deleted(check):
        return value
    try:
        return validator(value)
    except Exception:
        trace(check)
        raise
