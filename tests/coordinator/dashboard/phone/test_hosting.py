# SPDX-License-Identifier: Apache-2.0
"""Tests generating the approval page, and the agents' check of the hosted copy."""

from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.errors import UserFacingError, require
from quorumseal.frozen import replace
from quorumseal.pages.approval_page import write_page
from signer_agent.service.page_integrity import compare_pages
from tests.harness.documents import signer
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.keys import key
from tests.harness.web import page, serving

OURS = write_page("https://releases.acme.example")


class Agent:
    """A fake agent whose policy lists a passkey for pia at the given origin."""

    def __init__(self, origin: str) -> None:
        pia = replace(signer("pia", "security"), keys=(replace(key("pia/phone"), application=origin),))
        self._org = InMemoryOrg(signers=(*(member for member in POLICY.signers if member.name != "bob"), pia))
        self.troubles: list[str] = []

    def synced_log(self) -> Any:
        return self._org.state, self._org.store

    def report(self, _service: str, _about: str, trouble: UserFacingError | None) -> bool:
        if trouble:
            self.troubles.append(trouble.reason)
        return False


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (page(OURS), ""),
        (page(OURS + b" "), "differs from the page"),
        (
            page(OURS.replace(b"connect-src https://releases", b"connect-src https://evil")),
            "differs from the page",
        ),
        (page(OURS, header="Refresh: 0; url=https://evil.example"), "differs from the page"),
        ([], "could not be checked"),
    ],
)
def test_agents_compare_the_hosted_page_byte_by_byte(answer: list[bytes], message: str) -> None:
    with serving(lambda _: answer) as address:
        agent: Any = Agent(origin := f"http://localhost:{address.partition(':')[2]}")
        assert compare_pages(agent) == (not message)
    if message:
        [trouble] = agent.troubles
        assert trouble.startswith(f"approval page for pia: {origin} {message}")
    else:
        assert agent.troubles == []


def test_an_unreachable_coordinator_is_not_reported_as_an_approval_page_failure() -> None:
    agent: Any = Agent("https://approve.acme.example")
    agent.synced_log = lambda: require(False, "coordinator.unreachable")
    assert not compare_pages(agent)
    assert agent.troubles == []


@pytest.mark.parametrize(
    "url", ["http://acme.example", "https://acme.example/x", 'https://a.example"><script>']
)
def test_the_approval_page_command_refuses_a_url_that_is_not_an_https_origin(
    url: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["approval-page", url]) == 2
    assert not capsys.readouterr().out
