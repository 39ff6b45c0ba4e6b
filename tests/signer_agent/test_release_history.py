# SPDX-License-Identifier: Apache-2.0
"""The indexed searches for shared files and invalidated releases miss nothing that a scan would find."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.record.next_steps import PendingAction
from signer_agent.releases.duties import duties_of, read_unfinished
from signer_agent.releases.release_history import find_shared_files
from tests.harness.agents import AgentFactory
from tests.harness.documents import subject
from tests.harness.keys import key


@pytest.mark.slow
def test_a_revocation_finds_every_version_that_shares_a_file(agent_factory: AgentFactory) -> None:
    org = agent_factory.org
    shared = subject(content=b"shared")
    org.release("1", artifacts=(shared,))
    org.release("2")
    agent_factory.synced("alice")
    for version in "34":
        org.release(version, artifacts=(shared,))
    found = find_shared_files(
        agent_factory.synced("alice"), org.draft("rita", "revoke", "4", artifacts=(shared,))
    )
    assert found == {"1": {shared.digest.sha256}, "3": {shared.digest.sha256}}


@pytest.mark.slow
@pytest.mark.parametrize("starts_log", [False, True])
def test_a_stolen_key_that_was_dropped_and_listed_again_invalidates_both_periods(
    agent_factory: AgentFactory, starts_log: bool
) -> None:
    org = agent_factory.org
    signers = org.state.policy.signers
    settings = org.settings
    without_dan = {
        "signers": tuple(signer for signer in signers if signer.name != "dan"),
        "notes": replace(settings, agents=tuple(a for a in settings.agents if a.name != "dan")).to_json(),
    }
    org.release("1", by="alice dan")
    stolen = RevokedKey(id=key("dan").id, good_until=org.state.witness_state.head)
    org.release("2", by="alice dan")
    org.change("alice bob", None, **without_dan)
    org.release("3")
    agent_factory.synced("alice")
    if starts_log:
        agent_factory.link.start_new_log()
    org.change(signers=signers, notes=settings.to_json())
    org.release("4", by="alice dan")
    org.change("alice bob", None, **without_dan)
    org.release("5")
    org.change(revoked_keys=(stolen,))
    agent = agent_factory.synced("alice")
    duties = duties_of("rita", read_unfinished(agent))
    invalidated = [duty.record.version for duty in duties if duty.step.action is PendingAction.REQUEST_AGAIN]
    assert invalidated == ["2", "4"]
