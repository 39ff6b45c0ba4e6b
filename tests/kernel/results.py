# SPDX-License-Identifier: Apache-2.0
"""What the kernel answers, as a value that a table can expect.

The tests of this directory take no fixtures, since ``scripts/mutate`` calls them without pytest.
"""

from collections.abc import Callable
from datetime import timedelta
from typing import Final, ParamSpec, TypeVar

import pytest

from quorumseal.errors import Fact, QuorumsealError
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import JsonObject

OK, MALFORMED = "accepted", "format.malformed"
TICK: Final = timedelta(milliseconds=1)
"""The least by which two instants differ."""
SKEW: Final = timedelta(minutes=5)
FOREIGN: Final = "sha256:" + "f" * 64
"""The digest of nothing that the tests know."""

_Arguments = ParamSpec("_Arguments")
_Object = TypeVar("_Object", bound=JsonObject)


def answer(step: Callable[_Arguments, object], *args: _Arguments.args, **named: _Arguments.kwargs) -> str:
    try:
        step(*args, **named)
    except QuorumsealError as error:
        return error.code
    return OK


def error_of(
    step: Callable[_Arguments, object], *args: _Arguments.args, **named: _Arguments.kwargs
) -> dict[str, Fact]:
    with pytest.raises(QuorumsealError) as caught:
        step(*args, **named)
    return {"code": caught.value.code, **caught.value.facts}


def reread(draft: _Object) -> _Object:
    """Writing checks nothing, so this is how a draft is judged."""
    return type(draft).read(FieldReader(draft.to_json()))
