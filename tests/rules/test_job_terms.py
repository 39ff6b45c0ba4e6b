# SPDX-License-Identifier: Apache-2.0
from typing import Any

import pytest

from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.refusal import FormatError
from quorumseal.rules.terms import Terms
from tests.stage.issuer import Issuer


def test_the_terms_say_which_job_asks_for_a_product_and_through_which_machine() -> None:
    terms = Terms.read(Fields(Issuer().terms().to_json()))
    assert (terms.job_of("widget"), terms.job_of("gadget")) == (Issuer().job(), None)
    assert (Issuer().job().host, [*terms.job_machines]) == ("github.com", ["pipelines"])


def test_terms_without_jobs_are_signed_as_before() -> None:
    assert not {"jobs", "accounts"} & Terms().to_json().keys()


@pytest.mark.parametrize(
    ("part", "name", "value"),
    [
        ("jobs", "issuer", "http://acme.example"),
        ("jobs", "repository_id", "07"),
        ("accounts", "number", "rita"),
    ],
)
def test_a_job_and_an_account_have_one_spelling(part: str, name: str, value: str) -> None:
    written: Any = Issuer().terms().to_json()
    written[part][0][name] = value
    with pytest.raises(FormatError):
        Terms.read(Fields(written))
