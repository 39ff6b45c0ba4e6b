# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.frozen import replace
from quorumseal.rpc.auth_tokens import AuthToken
from tests.harness.documents import START
from tests.harness.grpc_org import error_of
from tests.harness.keys import secret

TOKEN = AuthToken.make("acme", secret("alice/witness"), at=START)
TEXT = str(TOKEN)


def test_a_token_carries_its_signing_time_and_signs_a_domain_separated_message() -> None:
    assert AuthToken.read([TEXT]).signed_at == START
    text = f"quorumseal-call/v1\nacme\n{int(START.timestamp()) + 3600}\n"
    secret("alice/witness").public.verify(TOKEN.signature, text.encode())


@pytest.mark.parametrize(
    "text",
    ["", TEXT[:-4], TEXT + "AAAA", TEXT + "=", TEXT.split()[1], "é", str(replace(TOKEN, expires=2**63))],
)
def test_a_malformed_or_noncanonical_token_is_refused(text: str) -> None:
    assert error_of(AuthToken.read, [text]).code == "caller.token"
