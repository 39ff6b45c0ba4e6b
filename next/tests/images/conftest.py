# SPDX-License-Identifier: Apache-2.0
"""A registry for each test that wants one."""

from collections.abc import Iterator

import pytest

from tests.images.small_registry import SmallRegistry, small_registry


@pytest.fixture
def registry() -> Iterator[SmallRegistry]:
    with small_registry() as registry:
        yield registry
