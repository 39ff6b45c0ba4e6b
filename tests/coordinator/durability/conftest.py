# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from tests.coordinator.durability.cluster import CoordinatorCluster
from tests.harness.process_org import ProcessOrg


@pytest.fixture
def site(team: ProcessOrg, database_url: str) -> Iterator[CoordinatorCluster]:
    with ExitStack() as stack:
        yield CoordinatorCluster(team, database_url, stack)
