# SPDX-License-Identifier: Apache-2.0
"""Tests for which attachments a statement refers to, and which may be submitted with it."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Rejection, Statement
from quorumseal.statements.attachments import MAX_TEXT_BYTES, Attachment, check_attachments
from quorumseal.statements.notes import (
    DecisionNotes,
    Evidence,
    GoAhead,
    KeyBlock,
    Report,
    RequestNotes,
    attachments_of,
)
from tests.harness.documents import START, request
from tests.harness.in_memory_org import POLICY
from tests.kernel.results import FOREIGN, OK, answer


def attached(size: int) -> Attachment:
    return Attachment.of(b"x" * (size - 16), salt=bytes(16))


def asking(reason: Attachment, *evidence: Attachment) -> Statement:
    files = tuple(Evidence(name="scan", attachment=attachment.digest) for attachment in evidence)
    notes = RequestNotes(deadline=START, reason=reason.digest, evidence=files)
    return request("rita", POLICY, START, notes=notes.to_json())


def test_the_same_content_with_different_salts_has_different_digests() -> None:
    one, other = (Attachment.of(b"yes", salt=bytes([byte]) * 16) for byte in (1, 2))
    assert one.content == b"yes"
    assert one.digest != other.digest
    with pytest.raises(ValueError, match="salt"):
        Attachment.of(b"yes", salt=b"")


def test_each_kind_of_statement_names_its_attachments() -> None:
    no = Rejection(signer="bob", signed_at=START, request=FOREIGN, roles=frozenset())
    naming = [
        replace(no, notes=DecisionNotes(findings=FOREIGN).to_json()),
        replace(no, notes=DecisionNotes(reason=FOREIGN).to_json()),
        Report(signer="bob", signed_at=START, request="", text=FOREIGN),
        KeyBlock(signer="bob", signed_at=START, policy="", owner="bob", keys=frozenset(), reason=FOREIGN),
    ]
    silent = [
        no,
        replace(no, notes={"reason": 1}),
        GoAhead(signer="bob", signed_at=START, request=FOREIGN, policy=FOREIGN),
    ]
    assert [attachments_of(statement) for statement in (*naming, *silent)] == [{FOREIGN}] * 4 + [set()] * 3


@pytest.mark.parametrize(
    ("reason", "evidence", "expected"),
    [
        (256 << 10, [1 << 20], OK),
        ((256 << 10) + 1, [], "statement.too_large attachments"),
        (1 << 20, [1 << 20], "statement.too_large attachments"),  # a text that is also called evidence
        (20, [16 << 20], "statement.too_large attachments"),
        (20, [7 << 20] * 2, OK),
        (20, [7 << 20] * 3, "statement.too_large attachments"),  # one file that is listed three times
    ],
)
def test_a_reason_or_evidence_attachment_over_its_size_limit_is_refused(
    reason: int, evidence: list[int], expected: str
) -> None:
    attachments = [attached(size) for size in (reason, *evidence)]
    assert answer(check_attachments, asking(*attachments), attachments) == expected


def test_an_attachment_that_its_statement_does_not_reference_is_refused() -> None:
    assert answer(check_attachments, asking(attached(20)), [attached(21)]) == "attachment.mismatch unlisted"


def test_the_text_of_a_report_has_the_limit_for_texts() -> None:
    def attach(size: int) -> str:
        text = Attachment(data=bytes(size))
        report = Report(signer="alice", signed_at=START, request=text.digest, text=text.digest)
        return answer(check_attachments, report, [text])

    assert attach(MAX_TEXT_BYTES) == OK
    assert attach(MAX_TEXT_BYTES + 1).startswith("statement.too_large")
