# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit of a long log shows its progress, and does not repeat work."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from auditor.log_verification import temporary_store
from auditor.log_verification.context import AuditContext
from auditor.log_verification.replay import Replay
from auditor.log_verification.temporary_store import open_temporary_store
from quorumseal.audit.period import Period
from quorumseal.frozen import replace
from quorumseal.replay.policy_lookup import find_first_position
from quorumseal.rpc.transfer_files import write_transfer_file
from quorumseal.terminal.status_line import STATUS_LINE
from tests.auditor.harness import FOUNDED, auditable_org, export_for_audit, run
from tests.harness.documents import DAY

pytestmark = pytest.mark.slow


@pytest.fixture
def progress(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The texts that a terminal would show on its status line."""
    texts: list[str] = []
    monkeypatch.setattr("auditor.log_source.has_status_line", lambda: True)
    monkeypatch.setattr("quorumseal.terminal.screen.has_status_line", lambda: True)
    monkeypatch.setattr(STATUS_LINE, "show", lambda describe: texts.append(describe()))
    return texts


def test_the_replay_of_a_copy_shows_its_total(progress: list[str]) -> None:
    org = auditable_org()
    org.release()

    assert run(f"audit check {export_for_audit(org)}").exit == 0
    assert progress[0] == f"Entries replayed: 1 of {org.state.size}"


@pytest.mark.usefixtures("progress")
def test_counting_the_entries_of_a_damaged_copy_does_not_hide_that_its_log_is_invalid() -> None:
    org = auditable_org()
    write_transfer_file("log", [replace(org.page(), checkpoint=b"forged")])
    Path("log").write_bytes(Path("log").read_bytes()[:-1])
    export_for_audit(org, "intact")

    assert "does not contain a valid log" in run("audit check log --trust trust.json").text


def test_an_old_ceremony_is_loaded_once_and_a_position_is_found_without_parsing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = auditable_org()
    request = org.release()
    monkeypatch.setattr(temporary_store, "MAX_CACHED_BYTES", 0)

    with open_temporary_store() as store:
        audit = AuditContext(Replay(org.export(), store, at=FOUNDED + DAY), Period())
        assert audit.ceremony(request.digest) is audit.ceremony(request.digest)

        for parser in ("read_entry", "_read_recent"):
            monkeypatch.setattr(temporary_store, parser, Mock(side_effect=AssertionError))
        assert find_first_position(store, audit.state.policy.log.origin) == 0
