# SPDX-License-Identifier: Apache-2.0
"""Tests for parsing the trust file, which people write by hand."""

import json
from typing import Any, Final

import pytest

from quorumseal.kernel.trust_file import TrustFile, read_trust
from tests.harness.documents import DAY
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer

WRITTEN: Final = {
    "root": FOREIGN,
    "organisation": "acme",
    "_type": "https://quorumseal.dev/trust/v1",
    "status_required": True,
    "max_signed_age_seconds": 604_800,
    "max_witnessed_age_seconds": 2_592_000,
}


def test_a_trust_file_does_not_have_to_be_canonical_json() -> None:
    assert read_trust(json.dumps(WRITTEN, indent=2).encode() + b"\n") == TrustFile(
        organization="acme",
        root=FOREIGN,
        status_required=True,
        max_signed_age=7 * DAY,
        max_witnessed_age=30 * DAY,
    )


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"oldest_policy": FOREIGN, "status_url": "https://acme.example/status.json"}, OK),
        ({"max_signed_age_seconds": 0, "max_witnessed_age_seconds": 31_622_400}, OK),
        ({"max_signed_age_seconds": -1}, MALFORMED),
        ({"max_witnessed_age_seconds": 31_622_401}, MALFORMED),
        ({"oldest_policy": 3}, MALFORMED),
        ({"status_required": 1}, MALFORMED),
        ({"status_requierd": True}, MALFORMED),
        ({"_type": "https://quorumseal.dev/trust/v2"}, "format.unknown"),
    ],
)
def test_trust_file_fields_are_validated_strictly(changes: dict[str, Any], expected: str) -> None:
    assert answer(read_trust, json.dumps({**WRITTEN, **changes}).encode()) == expected
