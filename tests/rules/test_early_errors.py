# SPDX-License-Identifier: Apache-2.0
"""Rules that a later check can hide. Each test reaches its rule with input that is otherwise valid."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.replay.appending import append_entry, start_log
from quorumseal.replay.cosignatures import open_cosignature
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.replay.statement_checks import MAX_PAYLOAD_BYTES, find_decided_request
from quorumseal.rules.proposals import Enrollment, check_valid_successor, open_enrollment
from quorumseal.statements.notes import Extension, Report
from tests.harness.documents import DAY, MINUTE, START, rejection, revoked_keys, sign, signer
from tests.harness.in_memory_org import ROLES, ROOT, InMemoryOrg, witnessed_log
from tests.harness.keys import key, secret
from tests.kernel.results import FOREIGN, MALFORMED, answer
from tests.rules.submission_helpers import attempt, declares


def test_an_oversized_statement_is_refused_before_it_is_parsed() -> None:
    org = InMemoryOrg()
    envelope = sign_payload(bytes(MAX_PAYLOAD_BYTES + 1), secret("rita"))
    assert attempt(org, org.submit, envelope) == "statement.too_large"


def test_a_decision_must_name_its_request_by_a_well_formed_digest() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    payload = rejection("carol", request, org.now, ROLES).payload
    assert answer(find_decided_request, payload.replace(request.digest.encode(), b"../other")) == MALFORMED


def test_an_incident_report_for_an_open_break_glass_request_is_refused() -> None:
    org = InMemoryOrg()
    request = org.submit_request(action="break-glass")
    assert declares(org, Report, "alice", request=request.digest, text=FOREIGN) == "request.mismatch report"


def test_a_passkey_cannot_vouch_for_its_own_enrollment() -> None:
    enrollment = Enrollment(organization="acme", name="bob", key=key("bob/phone"), voucher=key("bob/phone"))
    assert answer(open_enrollment, sign(enrollment, "bob/phone")) == "enrollment.signature"


def test_a_proposal_that_revokes_a_key_of_its_own_root_is_refused_before_anybody_signs() -> None:
    org = InMemoryOrg()
    root = replace(ROOT, signers=(*ROOT.signers, signer("old", "root")))
    proposal = org.propose("", root, revoked_keys=revoked_keys("old"))
    assert answer(check_valid_successor, proposal, org.state, org.store) == "policy.invalid"


def test_a_proposal_that_reuses_the_name_of_an_earlier_log_is_refused_before_anybody_signs() -> None:
    org = InMemoryOrg()
    first_log = org.state.policy.log
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    proposal = org.propose("", log=first_log)
    assert answer(check_valid_successor, proposal, org.state, org.store) == "log.origin"


def test_a_policy_is_not_logged_if_its_entry_would_be_too_large_for_readers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = InMemoryOrg()
    # Parsed entries are cached, so no other test may have adopted the same policy.
    proposal = org.propose(expires=START + 123 * DAY + MINUTE)
    monkeypatch.setattr("quorumseal.kernel.entries.MAX_DOCUMENT_BYTES", len(write_payload(proposal.policy)))
    assert attempt(org, org.adopt, proposal) == MALFORMED


def test_a_reader_without_a_pinned_root_refuses_a_log_that_does_not_begin_with_a_policy() -> None:
    status = InMemoryOrg().store.entries[1].entry
    store = MemoryStore()
    assert answer(start_log, status, store, pinned=None, at=START) == "log.policy"
    assert not store.entries


@pytest.mark.parametrize(("previous", "counted"), [(None, 1), (FOREIGN, 0)])
def test_a_note_entry_that_names_a_previous_entry_is_ignored(previous: str | None, counted: int) -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    extension = Extension(signer="rita", signed_at=org.now, request=request.digest, deadline=START + 4 * DAY)
    note = Entry(
        type=EntryType.NOTE,
        at=org.now,
        policy=request.policy,
        ceremony=request.digest,
        previous=previous,
        body=sign(extension, "rita").to_json(),
    )
    state = append_entry(org.state, note, org.store, at=org.now)
    assert len(state.open_ceremonies[request.digest].declared) == counted


def test_a_snapshot_is_refused_if_the_store_has_two_beginnings_for_its_log() -> None:
    org = InMemoryOrg()
    start_log(org.store.entries[0].entry, org.store, pinned=None, at=START)
    assert answer(read_snapshot, write_snapshot(org.state), org.store) == MALFORMED


def test_no_cosignature_counts_for_a_log_whose_key_cannot_sign_checkpoints() -> None:
    org = InMemoryOrg()
    org.cosign_checkpoint("alice")
    cosigned = org.store.entries[-1].entry
    assert open_cosignature(cosigned, witnessed_log()).witness == "acme/alice"
    assert answer(open_cosignature, cosigned, witnessed_log(by="log/p256")) == "cosignature.unlisted"
