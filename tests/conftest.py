# SPDX-License-Identifier: Apache-2.0
"""How much the tests count: bounded by default, to the end where ``QUORUMSEAL_DEEP`` is set."""

import os
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from tests.harness.postgresql import empty_database
from tests.harness.process_org import ProcessOrg, gather
from tests.harness.vault import VaultServer, running_vault

DEEP = bool(os.environ.get("QUORUMSEAL_DEEP"))
MAX_ID_LENGTH = 60
PURE = ("kernel", "proofs", "rules", "record", "governance")
"""``scripts/check`` runs the tests of each under coverage, so ``.ci/run`` need not run them again."""

# Started in the background, this process ignores interrupts, and so would every program that it starts.
signal.signal(signal.SIGINT, signal.default_int_handler)
# What a screen looks like is for each test to say.
os.environ.pop("NO_COLOR", None)
# Tests of inspection fork this process.  gRPC would start its threads again in the copy, which is confined.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"

settings.register_profile("bounded", max_examples=100, deadline=None, derandomize=True, print_blob=True)
settings.register_profile(
    "deep", max_examples=10_000, deadline=None, print_blob=True, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("deep" if DEEP else "bounded")


@pytest.fixture
def count() -> Callable[..., int]:
    """How many times: ``count(200, deep=10_000)``."""

    def choose(bounded: int, *, deep: int) -> int:
        return deep if DEEP else bounded

    return choose


@pytest.fixture
def postgresql_url() -> Iterator[str]:
    """An empty database on the server that ``QUORUMSEAL_TEST_POSTGRESQL`` names."""
    server = os.environ.get("QUORUMSEAL_TEST_POSTGRESQL")
    if server is None:
        pytest.skip("PostgreSQL, for want of a server in QUORUMSEAL_TEST_POSTGRESQL")
    with empty_database(server) as url:
        yield url


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)])
def database_url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """An empty database of each sort."""
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path / 'coordinator.sqlite'}"
    return str(request.getfixturevalue("postgresql_url"))


@pytest.fixture(autouse=True)
def without_inspectors(request: pytest.FixtureRequest) -> Iterator[None]:
    """Each would start a process at every review.  Real processes have them, and tests with the mark."""
    with pytest.MonkeyPatch.context() as patch:
        if request.node.get_closest_marker("inspected") is None:
            patch.setattr("signer_agent.review.review.INSPECTORS", ())
        yield


@pytest.fixture
def team(tmp_path: Path) -> Iterator[ProcessOrg]:
    """Machines on which real commands run; ``team.found()`` makes them an organization."""
    (tmp_path / "team").mkdir()
    with gather(tmp_path / "team") as gathered:
        yield gathered


@pytest.fixture(scope="session")
def vault(tmp_path_factory: pytest.TempPathFactory) -> Iterator[VaultServer]:
    """A real one; programs find it by ``vault.environment``."""
    with running_vault(tmp_path_factory.mktemp("vault")) as running:
        yield running


def pytest_make_parametrize_id(val: object, argname: str) -> str | None:
    """Keep bytes and long texts out of test IDs.

    An ID must fit into an environment variable, and must be the same in every worker process, whereas
    generated archives contain timestamps.
    """
    return argname if isinstance(val, bytes) or (isinstance(val, str) and len(val) > MAX_ID_LENGTH) else None


def pytest_itemcollected(item: pytest.Item) -> None:
    directory = item.path.relative_to(Path(__file__).parent).parts[0]
    if directory in PURE and item.get_closest_marker("exploration") is None:
        item.add_marker("covered")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say loudly what was not looked at for want of a program."""
    skipped = {
        str(report.longrepr[2]) for report in terminalreporter.stats.get("skipped", []) if report.longrepr
    }
    for reason in sorted(reason for reason in skipped if "for want of" in reason):
        what = f"NOT TESTED: {reason.removeprefix('Skipped: ')}; .ci/run gets it"
        terminalreporter.write_line(what, red=True, bold=True)
