# SPDX-License-Identifier: Apache-2.0
"""Fuzzes responses from an HTTP proxy, an ssh-agent, a CI runner, and the server of the approval page."""

import os
from collections.abc import Iterator
from typing import Final
from unittest.mock import patch

from quorumseal.errors import UserFacingError
from quorumseal.keys import ssh_agent
from quorumseal.pages.approval_page import is_our_page, write_page
from quorumseal.proofs.signatures.encodings import ssh_string
from quorumseal.system.http_client import HttpRequestError, _Proxy, fetch
from signer_agent.requests.as_job import _fetch_github_token
from tests.fuzz.target import Target, check_honest, check_shown
from tests.fuzz.targets.http_exchanges import ok
from tests.fuzz.targets.servers import answering
from tests.harness.keys import secret

_KEY: Final = secret("log")
_RUNNER: Final = {
    "ACTIONS_ID_TOKEN_REQUEST_URL": "https://a.example/?a",
    "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "a",
}
_ORIGIN: Final = "https://quorumseal.acme.example"
_PAGE: Final = write_page(_ORIGIN)


def _tunnel(answer: bytes) -> bool:
    proxy = _Proxy(host="proxy.acme.example", port=1, login="")
    with answering(answer), patch("quorumseal.system.http_client._find_proxy", lambda _: proxy):
        fetch("https://acme.example/a", max_bytes=100, seconds=60)
    check_honest(answer[9:10] == b"2", answer)
    return True


def _ask_agent(answer: bytes) -> bool:
    """Use an ssh-agent that sends the same response to both requests."""
    with patch.object(ssh_agent, "_call", lambda *_: (sum(answer[:1]), answer[1:])):
        if not ssh_agent.list_agent_keys():
            check_honest(ssh_agent.SshAgentKey(public=_KEY.public).sign(b"a") == _KEY.sign(b"a"), answer)
    return True


def _fetch_token(answer: bytes) -> bool:
    with answering(answer), patch.dict(os.environ, _RUNNER):
        return bool(_fetch_github_token("a"))


def _compare_page(said: bytes) -> bool:
    """Compare a served approval page. Genuine pages differ only in the coordinator's URL."""
    is_ours = is_our_page(_PAGE.replace(_ORIGIN.encode(), said))
    check_honest(not (is_ours and {*said} & {*b"<>\"'; "}), said)
    return is_ours


def read_answer(data: bytes) -> bool:
    """Parse one response. The first byte selects the peer that sent it."""
    try:
        return (_tunnel, _ask_agent, _fetch_token, _compare_page)[sum(data[:1]) % 4](data[1:])
    except (HttpRequestError, UserFacingError) as error:
        check_shown(str(error))
        return False


def answers() -> Iterator[bytes]:
    yield b"0" + ok("") + ok("a")
    yield b"1\x0c\0\0\0\1" + ssh_string(_KEY.public.ssh_blob) + ssh_string(b"a")
    yield b"1\x0e" + ssh_string(ssh_string(b"ssh-ed25519") + ssh_string(_KEY.sign(b"a")))
    yield b"2" + ok({"value": "a.b.c"})
    yield b"3" + _ORIGIN.encode()


TARGETS: Final = {"neighbors": Target(read_answer, answers)}
