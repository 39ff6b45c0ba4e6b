# SPDX-License-Identifier: Apache-2.0
"""Tests what keeps bundles and the status file readable and current."""

from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.policy import Action
from quorumseal.replay.cosignatures import CosignatureTracker
from quorumseal.rules.bundle_builder import witnessed_since
from quorumseal.rules.state_machine import affected_by_commit
from quorumseal.statements.notes import Report
from quorumseal.statements.size_limits import MAX_STATUS_BYTES
from tests.harness.documents import DAY
from tests.harness.in_memory_org import InMemoryOrg
from tests.rules.submission_helpers import rejects


def test_a_commit_affects_an_unrelated_request_only_if_the_status_file_is_full() -> None:
    org = InMemoryOrg()
    committed = org.release()
    waiting = org.submit_request(version="2.0")
    full = replace(org.state, outcome_bytes=MAX_STATUS_BYTES[Action.RELEASE])

    assert affected_by_commit(committed, org.state) == []
    assert affected_by_commit(committed, full) == [waiting.digest]


def test_a_rejection_is_refused_if_it_would_make_the_bundle_too_large() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    org.state = replace(org.state, policy_bytes=MAX_DOCUMENT_BYTES)

    assert rejects(org, request, "bob") == "ceremony.full bundle_size"


def test_a_refresh_appends_a_status_entry_if_the_policy_has_none() -> None:
    org = InMemoryOrg()
    org.state = replace(org.state, cosignatures=CosignatureTracker())

    with org.step() as state_machine:
        state_machine.refresh_status(DAY)

    assert org.state.cosignatures.last_status_at == org.now


def test_an_incident_report_is_not_mistaken_for_a_cosignature() -> None:
    org = InMemoryOrg()
    emergency = org.release(action="break-glass", witness="")
    org.declare(Report, "alice", request=emergency.digest, text=org.attach("An outage."))
    assert witnessed_since(org.store, 0) == []

    org.cosign_checkpoint()
    assert [ceremony.request for ceremony in witnessed_since(org.store, 0)] == [emergency]
