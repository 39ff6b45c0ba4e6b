# SPDX-License-Identifier: Apache-2.0
"""Tests that a publisher logs a command's list of signed files, and never loses a result because of it."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.release_key.platform_statement import write_statement
from quorumseal.statements.notes import Receipt
from tests.harness.agents import open_agent_factory
from tests.harness.documents import HOUR, subject
from tests.harness.keys import secret
from tests.release_key.harness import listing
from tests.rules.delivery_helpers import SIGNERS, notes_with
from tests.signer_agent.publisher.in_memory_publisher import TARGET, PublisherHarness

pytestmark = pytest.mark.slow
COPY = 'cp "$0.json" "$QUORUMSEAL_SIGNED"'


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PublisherHarness]:
    with open_agent_factory(
        tmp_path, signers=SIGNERS, notes=notes_with(TARGET), release_keys=listing()
    ) as agents:
        site = PublisherHarness(agents, tmp_path)
        site.simulate_clock(monkeypatch)
        yield site


def release_and_sign(site: PublisherHarness, file_count: int, by: str = "release") -> Request:
    request = site.release()
    files = [subject(f"widget-{number}.exe", b"signed") for number in range(file_count)]
    site.ledger.with_suffix(".json").write_bytes(write_statement(request, files, secret(by)))
    return request


def outcomes_with_list(site: PublisherHarness, request: Request) -> list[str]:
    receipts = site.org.ceremony_state_of(request).declarations(Receipt)
    return [receipt.outcome for receipt in receipts if receipt.signed]


@pytest.mark.parametrize(
    ("exit_code", "outcome"), [(0, "delivered"), (1, "failed"), (75, "submitted"), (76, "staged")]
)
def test_only_the_first_result_has_the_list(site: PublisherHarness, exit_code: int, outcome: str) -> None:
    request = release_and_sign(site, 100)
    site.configure(f"{COPY}; exit {exit_code}")
    site.work()
    site.configure(COPY)
    site.work_after(HOUR)

    assert site.outcomes(request).endswith("delivered")
    assert outcomes_with_list(site, request) == [outcome]
    assert "omits" not in site.text


@pytest.mark.parametrize(
    ("file_count", "by", "command", "warning"),
    [
        (3000, "release", COPY, "is too large for the log"),
        (1, "pub", COPY, "is not valid for this release"),
        (1, "release", 'echo damaged >"$QUORUMSEAL_SIGNED"', "is unreadable"),
    ],
)
def test_an_unusable_list_is_omitted_with_a_warning(
    site: PublisherHarness, file_count: int, by: str, command: str, warning: str
) -> None:
    request = release_and_sign(site, file_count, by)
    site.configure(command)
    site.work()

    assert site.outcomes(request) == "started delivered"
    assert outcomes_with_list(site, request) == []
    assert f"Their list {warning}" in site.text
