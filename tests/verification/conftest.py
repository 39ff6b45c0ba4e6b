# SPDX-License-Identifier: Apache-2.0
from pathlib import Path

import pytest

from tests.harness.consumer_dir import ConsumerDir


@pytest.fixture
def downloads(tmp_path: Path) -> ConsumerDir:
    return ConsumerDir(tmp_path)
