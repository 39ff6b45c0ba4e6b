# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit checks every rule by which the coordinator refuses an input or ends a request.

The table is in ``broken_rules``. If you add a rule to the coordinator, add a row that breaks it. The rules of
the kernel have no rows, because the audit cannot replay an entry without them.
"""

from collections.abc import Callable
from typing import Any, Final

import pytest

from quorumseal.errors import ExitCode, QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rules.termination import find_end_reason
from tests.auditor.broken_rules import decisions, declarations, endings, policies, requests, server
from tests.auditor.broken_rules.logs import audit, export_with, find_error, offer, predict
from tests.auditor.broken_rules.rows import (
    Ending,
    Incomplete,
    Input,
    Refusal,
    Repeats,
    Row,
    Unreplayable,
    Violation,
)
from tests.auditor.broken_rules.sources import find_rule_that_raised, find_rules
from tests.auditor.forced_entries import force_approvals, force_commit, force_rejection
from tests.auditor.harness import auditable_org, check
from tests.harness.documents import MINUTE
from tests.harness.in_memory_org import ROOT, SETTINGS, InMemoryOrg
from tests.kernel.results import OK

pytestmark = pytest.mark.slow

TABLE: Final[tuple[Row, ...]] = (
    *requests.ROWS,
    *decisions.ROWS,
    *declarations.ROWS,
    *policies.ROWS,
    *endings.ROWS,
    *server.ROWS,
)


def rows_of[T: Row](kind: type[T]) -> list[Any]:
    return [pytest.param(row, id=row.rule) for row in TABLE if isinstance(row, kind)]


def org_for(row: Refusal | Ending, monkeypatch: pytest.MonkeyPatch) -> InMemoryOrg:
    org = InMemoryOrg(**row.policy or {})
    for name, value in (row.limits or {}).items():
        monkeypatch.setattr(f"quorumseal.{name}", value)
    return org


def check_breaks_its_rule(
    row: Refusal, org: InMemoryOrg, sent: Input, replay_error: QuorumsealError | None = None
) -> str:
    """Check that the row's own rule refuses the input, and return the honest coordinator's answer."""
    size = len(org.store.entries)
    error = find_error(lambda: offer(org, sent, is_first=row.is_first))
    answer = error.code_and_cause if error else OK
    assert len(org.store.entries) == size

    if row.earlier_answer is not None:
        assert answer == row.earlier_answer
        error = find_error(lambda: predict(org, sent)) if isinstance(sent, Envelope) else replay_error

    assert error is not None
    assert find_rule_that_raised(error) == row.rule, answer
    return answer


def violation_codes(org: InMemoryOrg) -> list[str]:
    return [violation.code for violation in audit(org.export(), at=org.now).violations]


def test_every_rule_has_a_row_and_every_row_has_a_rule() -> None:
    in_source = {rule.name for rule in find_rules()}
    in_table = {row.rule for row in TABLE}
    assert {"without a row": in_source - in_table, "without a rule": in_table - in_source} == {
        "without a row": set(),
        "without a rule": set(),
    }


def test_a_row_for_a_repeated_check_names_a_row_that_writes_a_log() -> None:
    repeated = {row.same_as for row in TABLE if isinstance(row, Repeats)}
    assert repeated <= {row.rule for row in TABLE if isinstance(row, Refusal)}


@pytest.mark.parametrize("row", rows_of(Violation))
def test_logging_what_a_rule_refuses_is_a_violation(row: Violation, monkeypatch: pytest.MonkeyPatch) -> None:
    org = org_for(row, monkeypatch)
    sent = row.story(org)
    answer = check_breaks_its_rule(row, org, sent)

    found = audit(export_with(org, sent, is_first=row.is_first), at=org.now)

    position = 0 if row.is_first else org.state.size
    messages = [violation.message for violation in found.violations if violation.position == position]
    assert (row.words or f"[{answer}]") in "\n".join(messages)


@pytest.mark.parametrize("row", rows_of(Unreplayable))
def test_the_audit_refuses_a_log_that_breaks_a_rule_which_every_reader_enforces(
    row: Unreplayable, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = org_for(row, monkeypatch)
    sent = row.story(org)
    pages = export_with(org, sent, is_first=row.is_first)
    audit(org.export(), at=org.now)  # The log is readable without the last entry.

    with pytest.raises(QuorumsealError) as refusal:
        audit(pages, at=org.now)

    check_breaks_its_rule(row, org, sent, refusal.value)
    assert refusal.value.code == row.error


@pytest.mark.parametrize("row", rows_of(Incomplete))
def test_logging_what_this_version_cannot_read_makes_the_audit_incomplete(
    row: Incomplete, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = org_for(row, monkeypatch)
    sent = row.story(org)
    check_breaks_its_rule(row, org, sent)

    assert audit(export_with(org, sent, is_first=row.is_first), at=org.now).unreadable


@pytest.mark.parametrize("row", rows_of(Ending))
def test_leaving_a_request_open_that_a_rule_ends_is_a_violation(
    row: Ending, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = org_for(row, monkeypatch)
    request = row.story(org)
    reason = EndReason[row.rule.split()[1].removeprefix("EndReason.")]
    assert (
        find_end_reason(org.state.open_ceremonies[request.digest], org.state, org.store, at=org.now) is reason
    )

    assert violation_codes(org) == ["withheld" if reason is EndReason.COMMITTED else "left-open"]


def test_an_honest_first_policy_is_clean() -> None:
    org = InMemoryOrg()
    found = audit(org.export(), at=org.now)
    assert not found.violations
    assert not found.unreadable


def adopt_a_policy(org: InMemoryOrg, _: Request) -> None:
    org.force_policy(org.propose())


def log_a_cancellation(org: InMemoryOrg, request: Request) -> None:
    force_rejection(org, request, "rita")
    org.force("abort", {"ending": "cancelled"}, request)


@pytest.mark.parametrize("end_request", [adopt_a_policy, log_a_cancellation])
def test_ending_a_revocation_that_has_its_quorum_is_a_violation_even_with_the_same_date(
    end_request: Callable[[InMemoryOrg, Request], None],
) -> None:
    org = InMemoryOrg()
    org.release()
    end_request(org, force_approvals(org, org.submit_request(action="revoke")))
    assert violation_codes(org) == ["withheld"]


def test_shortening_a_veto_window_by_backdating_the_quorum_is_a_violation() -> None:
    org = InMemoryOrg()
    request = org.approve(org.submit_request(action="break-glass"), "alice")
    org.approve(request, "carol", signed_at=org.now + 5 * MINUTE)
    org.now += org.settings.veto_window
    force_commit(org, request)
    assert violation_codes(org) == ["veto-window"]


def test_an_approvers_fast_clock_delays_an_honest_commit_and_causes_no_violation() -> None:
    org = InMemoryOrg()
    request = org.approve(org.submit_request(action="break-glass"), "alice")
    org.approve(request, "carol", signed_at=org.now + 4 * MINUTE)

    org.wait(org.settings.veto_window + 2 * MINUTE)
    assert org.ceremony_state_of(request).ending is None
    org.wait(MINUTE)
    assert org.ceremony_state_of(request).is_committed
    assert violation_codes(org) == []


@pytest.mark.parametrize(
    "changes",
    [{"notes": SETTINGS.to_json() | requests.UNKNOWN}, {"root": replace(ROOT, notes=requests.UNKNOWN)}],
    ids=["policy", "root"],
)
def test_unreadable_notes_of_a_policy_or_root_make_the_audit_incomplete(changes: dict[str, Any]) -> None:
    org = auditable_org()
    org.change_by_newer_version(**changes)
    org.cosign_checkpoint()

    answer = check(org)

    assert answer.exit != ExitCode.DONE
    assert violation_codes(org) == []
    assert "cannot read the settings of a policy, so the audit is incomplete" in answer.text
