# SPDX-License-Identifier: Apache-2.0
"""Assertions for the tests that load keys."""

from collections.abc import Callable

import pytest

from quorumseal.errors import UserFacingError


def code_of(action: Callable[[], object]) -> str:
    with pytest.raises(UserFacingError) as refused:
        action()
    return refused.value.code_and_cause


def fail_if_prompted() -> bytes:
    raise AssertionError("nobody should be asked")
