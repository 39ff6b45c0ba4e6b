# SPDX-License-Identifier: Apache-2.0
"""Helpers that turn the kernel's results and errors into values that a test table can compare.

The tests in this directory take no fixtures, because ``scripts/mutate`` calls them without pytest.
"""

from collections.abc import Callable
from datetime import timedelta
from typing import Final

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


def answer[**P](step: Callable[P, object], *args: P.args, **named: P.kwargs) -> str:
    try:
        step(*args, **named)
    except QuorumsealError as error:
        return error.code_and_cause
    return OK


def error_of[**P](step: Callable[P, object], *args: P.args, **named: P.kwargs) -> dict[str, Fact]:
    with pytest.raises(QuorumsealError) as caught:
        step(*args, **named)
    return {"code": caught.value.code, **caught.value.facts}


def reread[T: JsonObject](draft: T) -> T:
    """Serialize a draft and parse it again. Only parsing runs the validation."""
    return type(draft).read(FieldReader(draft.to_json()))
