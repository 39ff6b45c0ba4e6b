# SPDX-License-Identifier: Apache-2.0
"""Helpers that turn the kernel's results and errors into values that a test table can compare.

The tests in this directory take no fixtures, because ``scripts/mutate`` calls them without pytest.
"""

from collections.abc import Callable
from datetime import timedelta
from typing import Final, ParamSpec, TypeVar

import pytest

from quorumseal.errors import Fact, QuorumsealError
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import JsonObject

OK = "accepted"
MALFORMED = "format.malformed"
TICK: Final = timedelta(milliseconds=1)
"""The smallest difference between two timestamps."""
SKEW: Final = timedelta(minutes=5)
FOREIGN: Final = "sha256:" + "f" * 64
"""A digest that does not match any document in the tests."""

_Arguments = ParamSpec("_Arguments")
_Object = TypeVar("_Object", bound=JsonObject)


def answer(step: Callable[_Arguments, object], *args: _Arguments.args, **named: _Arguments.kwargs) -> str:
    try:
        step(*args, **named)
    except QuorumsealError as error:
        return error.code_and_cause
    return OK


def error_of(
    step: Callable[_Arguments, object], *args: _Arguments.args, **named: _Arguments.kwargs
) -> dict[str, Fact]:
    with pytest.raises(QuorumsealError) as caught:
        step(*args, **named)
    return {"code": caught.value.code, **caught.value.facts}


def reread(draft: _Object) -> _Object:
    """Serialize a draft and parse it again. Only parsing runs the validation."""
    return type(draft).read(FieldReader(draft.to_json()))
