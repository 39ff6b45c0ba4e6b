# SPDX-License-Identifier: Apache-2.0
"""Tests for finding the listed key that signed an envelope, and its signer's roles."""

import hashlib
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key, Signer
from tests.harness.documents import names, sign, signer
from tests.harness.example_org import FIRST, ROOT
from tests.harness.keys import key
from tests.kernel.results import MALFORMED, OK, answer, reread

POLICY: Final = FIRST.policy


@pytest.mark.parametrize(
    ("label", "scheme", "application"),
    [
        ("alice", "ed25519", None),
        ("alice/p256", "ecdsa-p256-sha256", None),
        ("alice/stick", "security-key-ed25519", "ssh:"),
        ("alice/p256-stick", "security-key-ecdsa-p256-sha256", "ssh:"),
        ("alice/phone", "passkey-ecdsa-p256-sha256", "https://approve.acme.example"),
    ],
)
def test_a_key_of_each_scheme_verifies_only_its_own_signatures(
    label: str, scheme: str, application: str | None
) -> None:
    listed = key(label)
    assert listed.scheme == scheme
    assert listed.application == application
    assert listed.id == "sha256:" + hashlib.sha256(listed.public.encode()).hexdigest()
    assert listed.is_passkey == scheme.startswith("passkey")
    assert listed.has_signed(sign(ROOT, label))
    assert not listed.has_signed(sign(ROOT, "bob"))


@pytest.mark.parametrize(
    ("case", "changes"),
    [
        ("an unknown scheme", {"scheme": "ml-dsa-65"}),
        ("another curve", {"scheme": "ecdsa-p256-sha256"}),
        ("no base64", {"public": "?"}),
        ("an application", {"application": "ssh:"}),
        ("an empty application", {"application": ""}),
    ],
)
def test_an_unusable_key_may_be_listed_and_verifies_nothing(case: str, changes: dict[str, Any]) -> None:
    assert not reread(replace(key("alice"), **changes)).has_signed(sign(ROOT, "alice")), case


@pytest.mark.parametrize(
    ("case", "name", "used", "roles"),
    [
        ("his key", "dan", key("dan"), "security release"),
        ("her second key", "alice", key("alice/stick"), "engineering"),
        ("a colleague's key", "alice", key("dan"), ""),
        ("a key that is not listed", "dan", key("dan/2"), ""),
        ("his key under another scheme", "bob", replace(key("bob/phone"), scheme="ecdsa-p256-sha256"), ""),
    ],
)
def test_a_signer_holds_roles_only_with_their_listed_key(case: str, name: str, used: Key, roles: str) -> None:
    assert POLICY.roles_held(name, used) == names(roles), case


def test_signers_of_an_envelope_are_the_listed_keys_with_a_valid_signature() -> None:
    envelope = sign(ROOT, "alice/stick dan mallory log")
    found = {(listed.signer.name, listed.key) for listed in POLICY.signers_of(envelope)}
    assert found == {("alice", key("alice/stick")), ("dan", key("dan"))}
    assert POLICY.signers_of(replace(envelope, payload=b"{}")) == ()


def test_machine_signers_are_excluded_from_the_policys_persons() -> None:
    assert POLICY.persons == names("alice bob carol dan erin frank rita")


@pytest.mark.parametrize(
    ("case", "added", "expected"),
    [
        ("a newcomer", signer("gina", "root"), OK),
        ("a name twice", signer("alice/2", "root"), "policy.invalid"),
        ("one key for two", signer("gina alice", "root"), "policy.invalid"),
        ("one key twice for one", signer("gina gina", "root"), "policy.invalid"),
        (
            "one key under two schemes",
            replace(signer("gina", "root"), keys=(replace(key("alice"), scheme="other"),)),
            "policy.invalid",
        ),
    ],
)
def test_a_duplicate_signer_name_or_key_is_refused(case: str, added: Signer, expected: str) -> None:
    for roster in ROOT, POLICY:
        assert answer(reread, replace(roster, signers=(*roster.signers, added))) == expected, case


@pytest.mark.parametrize(("size", "expected"), [(0, OK), (8, OK), (9, MALFORMED)])
def test_a_signer_has_up_to_eight_keys(size: int, expected: str) -> None:
    assert answer(reread, replace(ROOT.signers[0], keys=(key("alice"),) * size)) == expected


@pytest.mark.parametrize(("size", "expected"), [(0, MALFORMED), (1, OK), (1000, OK), (1001, MALFORMED)])
def test_a_document_lists_one_to_a_thousand_signers(size: int, expected: str) -> None:
    signers = tuple(
        Signer(name=f"s{number}", machine=False, roles=names(""), keys=()) for number in range(size)
    )
    assert answer(reread, replace(ROOT, signers=signers)) == expected
