# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from tests.coordinator.durability.site import Site
from tests.stage.team import Team


@pytest.fixture
def site(team: Team, database_url: str) -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(team, database_url, stack)
