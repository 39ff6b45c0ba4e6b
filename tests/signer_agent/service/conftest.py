# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.stage.agents import Laptops, open_laptops


@pytest.fixture
def laptops(tmp_path: Path) -> Iterator[Laptops]:
    with open_laptops(tmp_path) as opened:
        yield opened
