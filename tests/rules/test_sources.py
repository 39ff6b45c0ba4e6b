# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.refusal import Refusal
from quorumseal.rules.terms import Source
from quorumseal.value import replace
from tests.stage.office import TERMS


def source(repository: str) -> Source:
    return Source.read(Fields({"product": "widget", "repository": repository}))


def test_a_source_holds_for_its_own_product() -> None:
    terms = replace(TERMS, sources=(source("github.com/acme/widget@refs/tags/*"),))
    assert terms.source_of("widget") == "github.com/acme/widget@refs/tags/*"
    assert terms.source_of("gadget") is None
    assert TERMS.source_of("widget") is None


@pytest.mark.parametrize(
    "spelling",
    ["https://github.com/acme/widget", "github.com/acme/widget.git", "github.com/acme/widget@main"],
)
def test_a_source_has_one_spelling(spelling: str) -> None:
    with pytest.raises(Refusal):
        source(spelling)
