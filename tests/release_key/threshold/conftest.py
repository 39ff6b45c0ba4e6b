# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.release_key.threshold.harness import ThresholdHarness


@pytest.fixture
def site(tmp_path: Path) -> Iterator[ThresholdHarness]:
    with ExitStack() as stack:
        yield ThresholdHarness(tmp_path, stack)
