# SPDX-License-Identifier: Apache-2.0
"""An error has a code and facts, and text that it quotes cannot be mistaken for the message itself."""

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorumseal.errors import (
    BadSignatureError,
    Fact,
    FormatError,
    InvalidKeyError,
    ProofError,
    QuorumsealError,
    UserFacingError,
    quoted,
    require,
)


def test_require_raises_with_its_code_and_facts_only_if_the_condition_is_false() -> None:
    require(True, "log.witnesses")
    with pytest.raises(QuorumsealError) as error:
        require(False, "log.witnesses", found=1, code="a fact may have any name")
    assert error.value.code == "log.witnesses"
    assert error.value.facts == {"found": 1, "code": "a fact may have any name"}


@pytest.mark.parametrize(
    ("kind", "code"),
    [
        (FormatError, "format.malformed"),
        (InvalidKeyError, "key.malformed"),
        (BadSignatureError, "signature.bad"),
        (ProofError, "log.proof"),
    ],
)
def test_each_proof_error_class_has_a_fixed_code_and_a_detail(
    kind: Callable[[str], QuorumsealError], code: str
) -> None:
    assert kind("why").code == code
    assert kind("why").facts == {"detail": "why"}


def test_quoted_truncates_long_text() -> None:
    assert quoted("a" * 40) == f"'{'a' * 40}'"
    assert quoted("a" * 41) == f"'{'a' * 40}...'"
    assert quoted("abc", limit=2) == "'ab...'"


@given(st.text() | st.text("'`\\\n\x1b\u202ea"))
@pytest.mark.slow
def test_quoted_escapes_quotation_marks_and_control_characters(text: str) -> None:
    within = quoted(text)[1:-1]
    assert within.isascii()
    assert within.isprintable()
    assert not {"'", "`"} & set(within)


def test_the_cause_of_an_error_is_a_fact_and_appears_in_its_json() -> None:
    error = UserFacingError("proposal.name", "Failed", "Retry.", cause="several", facts={"limit": 1})
    assert error.facts == {"limit": 1, "cause": "several"}
    assert error.code_and_cause == "proposal.name several"
    assert error.to_json()["cause"] == "several"


@pytest.mark.parametrize("cause", ["", "https://evil.example", "run this", "a\n", "a" * 33, 7, ("a",)])
def test_a_cause_that_is_not_a_short_word_is_never_displayed(cause: Fact) -> None:
    error = QuorumsealError("request.quota", cause=cause)
    assert error.code_and_cause == "request.quota"
    assert error.identifiers() == {"code": "request.quota"}
