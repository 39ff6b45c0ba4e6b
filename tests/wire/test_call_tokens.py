# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.value import replace
from quorumseal.wire.call_tokens import CallToken
from tests.stage.documents import START
from tests.stage.keys import secret
from tests.stage.served import refusal_of

TOKEN = CallToken.make("acme", secret("alice/witness"), at=START)
TEXT = str(TOKEN)


def test_a_token_shows_its_callers_clock_and_signs_a_text_that_is_nothing_else() -> None:
    assert CallToken.read([TEXT]).signed_at == START
    text = f"quorumseal-call/v1\nacme\n{int(START.timestamp()) + 3600}\n"
    secret("alice/witness").public.verify(TOKEN.signature, text.encode())


@pytest.mark.parametrize(
    "text",
    ["", TEXT[:-4], TEXT + "AAAA", TEXT + "=", TEXT.split()[1], "é", str(replace(TOKEN, expires=2**63))],
)
def test_a_token_has_one_spelling(text: str) -> None:
    assert refusal_of(CallToken.read, [text]).code == "caller.token"
