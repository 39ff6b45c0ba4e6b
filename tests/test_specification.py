# SPDX-License-Identifier: Apache-2.0
"""Checks that the examples in the specification agree with a conformance case and with our implementation.

People who write their own verifier test against these examples first, so a wrong digit would cost them hours.
"""

import json
import re
from base64 import b64decode
from datetime import datetime
from pathlib import Path
from typing import Any, Final

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import read_file, read_payload
from quorumseal.kernel.entries import heads_of, read_body
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status_file import Status, StatusFile
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.signed_note import parse_checkpoint, split_note
from quorumseal.proofs.signatures import mldsa44
from quorumseal.proofs.signatures.dsse import PAYLOAD_TYPE, Envelope, pre_authentication_encoding
from quorumseal.proofs.signatures.keys import HybridPrivateKey, MlDsaPrivateKey
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json, read_json
from quorumseal.verification.bundle_discovery import check_bundle_name
from tests.harness.conformance import CASES, RUNNER
from tests.harness.keys import secret

PROJECT: Final = Path(__file__).parents[1]
SPECIFICATION: Final = (PROJECT / "docs/reference/specification.md").read_text(encoding="utf-8")
CASE_NAME: Final = "V6-release-is-revoked"
CASE_FILES: Final = RUNNER["files_of"](CASES[CASE_NAME])
BUNDLE: Final = read_file(CASE_FILES["bundle.json"], Bundle)
POLICY: Final = read_payload(BUNDLE.signed.policy.payload, Policy)
CAROLS_APPROVAL: Final = read_body(BUNDLE.entries[2], Envelope)
WITNESS: Final = POLICY.log.witnesses[0]
SECOND_KEY: Final = MlDsaPrivateKey(bytes(mldsa44.SEED_BYTES))


def example(marker: str) -> str:
    """Return the only code block of the specification that contains the marker."""
    blocks: list[str] = re.findall(r"^```\w+\n(.*?)^```", SPECIFICATION, re.MULTILINE | re.DOTALL)
    (block,) = (block for block in blocks if marker in block)
    return block


def labeled_values(marker: str) -> dict[str, str]:
    """Parse an example that has a label and a value in each row. A value can continue on indented lines."""
    rows = re.sub(r"\n +", "", example(marker)).splitlines()
    return {label: value.strip() for label, _, value in (row.partition("  ") for row in rows)}


def case_json(name: str) -> Any:
    return json.loads(CASE_FILES[name])


def test_the_example_trust_file_and_result_match_the_cited_conformance_case() -> None:
    assert f"`{CASE_NAME}`" in SPECIFICATION
    assert json.loads(example("trust/v1")) == case_json("trust.json")
    assert json.loads(example('"verified"')) == case_json("case.json")["answer"]


def test_the_example_approval_message_and_signature_match_the_conformance_case() -> None:
    assert canonical_json(json.loads(example("approval/v1"))) == CAROLS_APPROVAL.payload
    start_of_message, signature = example("DSSEv1").split("\n\n")
    message = pre_authentication_encoding(PAYLOAD_TYPE, CAROLS_APPROVAL.payload)
    assert message.startswith(start_of_message.encode())
    assert [json.loads(signature)] == CAROLS_APPROVAL.to_json()["signatures"]


def test_the_example_key_id_matches_the_approvers_key() -> None:
    ((signer, key),) = POLICY.signers_of(CAROLS_APPROVAL)
    assert signer.name == "carol"
    assert labeled_values("ID  ") == {"public": key.public, "ID": key.id}


def test_the_example_heads_are_computed_from_the_example_outcomes() -> None:
    status = read_payload(read_file(CASE_FILES["status.json"], StatusFile).status.payload, Status)
    heads = {f"head {index}": head for index, head in enumerate(heads_of(status.outcomes))}
    outcomes = {
        f"outcome {index}": canonical_json(outcome.to_json()).decode()
        for index, outcome in enumerate(status.outcomes, 1)
    }
    assert labeled_values("head 0") == heads | outcomes


def test_the_example_checkpoint_and_key_hint_match_the_bundle() -> None:
    checkpoint = BUNDLE.proofs[0].checkpoint
    assert example("— log.acme.example/1").encode() == checkpoint
    line = dict(split_note(checkpoint)[1])[WITNESS.name]
    assert labeled_values("\ntime  ") == {"hint": line[:4].hex(), "time": line[4:12].hex()}


def test_the_example_hybrid_key_is_the_witness_key_plus_the_second_keys_digest() -> None:
    assert json.loads(example('{"mldsa44"')) == {**WITNESS.key.to_json(), "mldsa44": SECOND_KEY.digest}


def test_a_hybrid_witness_writes_the_hints_and_signs_the_message_of_the_example() -> None:
    values = labeled_values("key line hint")
    checkpoint = parse_checkpoint(split_note(BUNDLE.proofs[0].checkpoint)[0])
    key = HybridPrivateKey(secret("alice"), SECOND_KEY)  # The two lines do not depend on the first key.
    lines = cosign(checkpoint, key, WITNESS.name, at=datetime.fromisoformat("2027-01-04T09:00:00Z"))
    _, mldsa_line, key_line = (b64decode(line.split()[2]) for line in lines.splitlines())
    assert mldsa_line[:4].hex() == values["ML-DSA line hint"]
    assert key_line[:4].hex() == values["key line hint"]
    mldsa44.verify(SECOND_KEY.raw, mldsa_line[12:], bytes.fromhex(values["ML-DSA message"]))


@pytest.mark.parametrize(
    ("text", "is_within_limits", "is_canonical"),
    [
        (r'{"a":1,"b":"é\n"}', True, True),
        ('{"b":2,"a":1}', True, False),
        ('{"a": 1}', True, False),
        (r'{"b":"\u00e9"}', True, False),
        ('{"a":1.0}', False, False),
        ('{"a":1,"a":1}', False, False),
    ],
)
def test_the_json_examples_are_accepted_or_refused_as_the_specification_states(
    text: str, is_within_limits: bool, is_canonical: bool
) -> None:
    assert f"`{text}`" in SPECIFICATION
    if is_within_limits:
        assert (canonical_json(read_json(text.encode())) == text.encode()) is is_canonical
    else:
        with pytest.raises(QuorumsealError):
            read_json(text.encode())


def test_the_example_bundle_names_are_accepted_or_refused_as_the_specification_states() -> None:
    request = read_payload(read_body(BUNDLE.entries[0], Envelope).payload, Request)
    paragraph = SPECIFICATION.partition("*Example.* For widget 1.0, the names")[2].partition("\n\n")[0]
    *accepted, refused = re.findall(r"`(.+?)`", paragraph)
    assert len(accepted) == 3
    for name in accepted:
        check_bundle_name(name, request)
    with pytest.raises(QuorumsealError, check=lambda error: error.code == "release.other"):
        check_bundle_name(refused, request)
