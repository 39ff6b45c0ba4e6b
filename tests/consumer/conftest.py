# SPDX-License-Identifier: Apache-2.0
from pathlib import Path

import pytest

from tests.stage.downloads import Downloads


@pytest.fixture
def downloads(tmp_path: Path) -> Downloads:
    return Downloads(tmp_path)
