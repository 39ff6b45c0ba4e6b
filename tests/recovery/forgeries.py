# SPDX-License-Identifier: Apache-2.0
"""Statements that an attacker signs with a modified agent, which skips the checks of the real commands."""

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Rejection, Statement
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.key_blocks import keys_of
from quorumseal.rpc.artifact_transfer import upload_artifact
from quorumseal.statements.notes import GoAhead, KeyBlock, attachments_of
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.signing.statements import now, sign_draft


def send_future_rejection(laptop: Path, version: str, role: str) -> str | None:
    """Reject a request with a statement that is dated in the year 2999."""

    def draft(agent: Agent) -> Statement:
        return Rejection(
            signer=agent.settings.name,
            signed_at=datetime(2999, 1, 1, tzinfo=UTC),
            request=ceremonies_of(agent.history, "widget", version)[-1].request.digest,
            roles=frozenset({role}),
        )

    return _send(laptop, draft)


def send_block(laptop: Path, target: str) -> str | None:
    """Vote to block the keys of another member."""

    def draft(agent: Agent) -> Statement:
        policy = agent.state.policy
        keys = keys_of(target, policy, agent.state.root)
        return KeyBlock(
            signer=agent.settings.name, signed_at=now(), policy=policy.digest, owner=target, keys=keys
        )

    return _send(laptop, draft)


def send_go_ahead(laptop: Path, version: str, artifact: str) -> str | None:
    """Tell the publisher to deliver a release, whatever targets its approvers saw."""

    def draft(agent: Agent) -> Statement:
        ceremonies = ceremonies_of(agent.history, "widget", version)
        request = next(ceremony for ceremony in reversed(ceremonies) if ceremony.is_committed).request
        # The coordinator may have lost the file together with its machine.
        upload_artifact(
            agent.transport, request.digest, request.artifacts[0].digest.sha256, str(laptop / artifact)
        )
        policy = agent.state.policy.digest
        return GoAhead(signer=agent.settings.name, signed_at=now(), request=request.digest, policy=policy)

    return _send(laptop, draft)


def _send(laptop: Path, draft: Callable[[Agent], Statement]) -> str | None:
    """Return the error code with which the coordinator refuses the statement, or None if it accepts it."""
    with Agent(AgentHome(laptop / ".quorumseal")) as agent:
        try:
            agent.read_unconfirmed()
            statement = draft(agent)
            attachments = agent.attachments(attachments_of(statement))
            agent.transport.submit(sign_draft(agent, statement), [*attachments.values()])
        except QuorumsealError as error:
            return error.code
    return None
