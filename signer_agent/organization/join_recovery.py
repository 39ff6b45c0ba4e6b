# SPDX-License-Identifier: Apache-2.0
"""The part of ``join`` that moves an existing agent to the history that a recovery has kept (ADR 60).

An agent whose replica does not match a new log's seal stops. To move it is dangerous, because a malicious
coordinator could stage a recovery to get rid of a veto, or to make a witness cosign two histories. Therefore:

1. The agent moves only to a history that a new log has sealed, or that a proposal for a new log would seal.
2. Its owner sees everything that is lost, and must type "yes".
3. The agent never again signs in a log that it has left, except for the proposal of a new log. The
   coordinator can draft such a proposal by itself, and so gains nothing without the administrators.
4. To discard a policy, the owner must also give a colleague's verification code, as when joining for the
   first time. Otherwise, a retired root could start a new log from its last policy.
"""

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import Final

from quorumseal.cli.prompts import can_ask, is_confirmed
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.policy import Policy
from quorumseal.messages.discards import loss_texts
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.replay import index_keys
from quorumseal.replay.discards import History, Loss, find_losses
from quorumseal.replay.log_state import LogState
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.replay.seals import has_seal
from quorumseal.rpc.transfer_files import write_transfer_file
from quorumseal.rules.proposals import Proposal, check_valid_successor
from quorumseal.statements.policy_settings import blocks_of, discarded_of
from quorumseal.system.files import replace_file
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.join_confirmation import check_code_of_log
from signer_agent.replica.database import ReplicaDatabase
from signer_agent.replica.own_stops import OwnStop, StopKind, remember_stop
from signer_agent.replica.replica import Replica
from signer_agent.replica.sync import (
    PinnedOrganization,
    find_newest_seen,
    has_checkpoint,
    read_cosigned,
    read_log,
)

_MISMATCHES: Final = ("log.seal", "log.fork", "log.behind", "log.broken")


def follow_recovery(agent: Agent, screen: Screen, *, code: str | None, yes: bool) -> bool:
    """Move the agent to the coordinator's history, if a recovery has replaced the history in its replica.

    In any other case, this does nothing, and the caller's next synchronization reports what is wrong.

    Returns:
        Whether the agent has joined anew, for which it checked ``code``.
    """
    if not _may_be_recovery(agent):
        return False

    # 1. Find the logs that this agent knows, and the proposals for any other log.
    replica = agent.replica
    old = replica.state
    cosigned = read_cosigned(agent.home)
    is_forgotten = not has_checkpoint(replica, cosigned)  # If so, the agent cannot tell what it would lose.
    origins = _origins_of(replica)
    if cosigned:
        origins.add(cosigned.origin)

    proposals = _fetch_new_logs(agent, origins)
    if not is_forgotten and _loses_nothing(old, proposals):
        return False

    with reading_whole_log(agent) as restored:
        new = restored.state
        if new is None:
            return False
        if is_forgotten and not origins <= _origins_of(restored):
            raise _new_keys_error(agent.settings.name)

        # 2. If no new log has sealed the coordinator's history yet, a valid proposal must do so.
        proposed = None
        if new.policy.log.origin in origins:
            proposed = _find_valid_successor(proposals, new, restored)
            if proposed is None:
                return False

        # 3. An agent that may lose a policy needs a colleague's verification code.
        discards_policy = old is not None and old.policy.digest not in new.policy.lineage
        is_anew = is_forgotten or discards_policy
        if is_anew:
            if code is None:
                raise _join_anew_error(agent)
            check_code_of_log(code, restored, covering=load_policy(restored, new.policy.digest).position)

        # 4. Move, once the owner has agreed to the losses.
        losses = find_losses(_history_of(old, replica), _history_of(new, restored)) if old else []
        with agent.home.running(next_step="Stop it, run this command again, and then start it again."):
            if losses or is_anew:
                _confirm(agent, screen, losses, restored, proposed, yes=yes)
            archive = _move(agent, old, restored, closed=origins)

    _queue_lost_rejections(agent, losses)
    text = f"Your agent now has the restored log. Its old copy is in {shell_quote(archive)}."
    screen.say(Severity.FACT, text)
    return is_anew


def _may_be_recovery(agent: Agent) -> bool:
    """Read the coordinator's log, and return whether it may have replaced the replica's history."""
    try:
        agent.read_unconfirmed()
        # An air-gapped agent does not report a log that is too short, so any proposal may be a recovery.
        return agent.is_air_gapped and bool(agent.transport.get_pending().proposals)
    except QuorumsealError as error:
        return error.code in _MISMATCHES


def _origins_of(replica: Replica) -> set[str]:
    return {log.origin for log in replica.logs()}


def _fetch_new_logs(agent: Agent, known_origins: set[str]) -> list[Proposal]:
    pending = agent.transport.get_pending().proposals
    return [proposal for proposal in pending if proposal.policy.log.origin not in known_origins]


def _loses_nothing(state: LogState | None, proposals: list[Proposal]) -> bool:
    """Return whether the replica is empty, or a proposal seals the very history that it has."""
    return state is None or any(has_seal(proposal.policy, state.seal) for proposal in proposals)


@contextmanager
def reading_whole_log(agent: Agent) -> Iterator[Replica]:
    """Verify the coordinator's whole history into a temporary replica."""
    seen = find_newest_seen(agent.replica, read_cosigned(agent.home))
    with (
        TemporaryDirectory(prefix="restored-", dir=agent.home.directory) as directory,
        closing(ReplicaDatabase(AgentHome(Path(directory), option=agent.home.option))) as database,
    ):
        restored = Replica(database)
        pinned = agent.home.find_trusted_root()
        expected = PinnedOrganization(organization=agent.settings.organization, pinned=pinned)
        read_log(restored, agent.transport, expected, 0, agent.time_budget, seen=seen)
        yield restored


def _find_valid_successor(proposals: list[Proposal], state: LogState, restored: Replica) -> Policy | None:
    """Return the policy of the last proposal that can follow the restored history."""
    successor = None
    for proposal in proposals:
        with suppress(QuorumsealError):
            check_valid_successor(proposal, state, restored)
            successor = proposal.policy
    return successor


def _queue_lost_rejections(agent: Agent, losses: list[Loss]) -> None:
    """Put the owner's discarded rejections into the outbox, so that the agent sends them again."""
    for loss in losses:
        if loss.rejection and loss.signer == agent.settings.name:
            agent.outbox.add(loss.rejection, ())
            # The restored log may lack the rejected request, so the outbox cannot look up its release.
            digest = digest_of(loss.rejection.payload)
            remember_stop(agent.home, digest, OwnStop(kind=StopKind.REJECTION, release=loss.release))


def _history_of(state: LogState, replica: Replica) -> History:
    return History(state, replica, lambda: (data for page in replica.pages() for data in page.entries))


def _confirm(
    agent: Agent, screen: Screen, losses: list[Loss], restored: Replica, proposed: Policy | None, *, yes: bool
) -> None:
    screen.say(Severity.WARNING, "The recovery discards this part of your copy of the log:")
    for text in loss_texts(losses) or ["entries that your agent cosigned, and no longer has"]:
        screen.say(Severity.FACT, text, indent=GAP)

    recorded = _find_recorded(losses, restored, proposed)
    if any(loss.kind != "other" and loss not in recorded for loss in losses):
        screen.add("The new log does not record all of it, so your colleagues get no warning.")
    screen.add("A malicious coordinator can fake a recovery. Call a policy administrator before you agree.")

    may_ask = not yes and can_ask()
    if not may_ask or not is_confirmed("discard it"):
        raise UserFacingError(
            "log.seal",
            "Nothing was changed, because you have not agreed to discard part of your copy of the log",
            "To agree, repeat this command in a terminal, without --yes. To keep those entries, send the "
            "operator your log export:",
            cause="not_agreed",
            command=agent.home.command("fetch --log log.transfer"),
        )


def _find_recorded(losses: list[Loss], restored: Replica, proposed: Policy | None) -> set[Loss]:
    """Return the losses that the proposed policy or the restored log records."""
    recorded = set()
    if proposed:
        versions = discarded_of(proposed)
        blocks = blocks_of(proposed)
        for loss in losses:
            stays_blocked = loss.keys and loss.keys <= blocks
            if loss.release in versions or stays_blocked:
                recorded.add(loss)

    recorded.update(loss for loss in losses if restored.find(index_keys.discarded(loss.release)))
    return recorded


def _move(agent: Agent, old: LogState | None, restored: Replica, *, closed: set[str]) -> str:
    """Archive the replica and ``cosigned``, replace the replica's history, and return the archive's path."""
    home = agent.home
    archive = mkdtemp(prefix="discarded-", dir=home.directory)
    write_transfer_file(str(Path(archive, "log.transfer")), agent.copy() if old else ())

    with agent.replica.replacing_history(restored):
        if agent.replica.state is not old:
            reason = "Nothing was changed, because another command has updated your copy of the log"
            raise UserFacingError("home.busy", reason, "Run this command again.")

        # The logs are closed first, so that a crash never leaves the agent free to cosign a second history.
        closed_logs = sorted(closed | home.read_closed_logs())
        replace_file(str(home.closed_logs_file), "\n".join(closed_logs).encode())
        with suppress(FileNotFoundError):
            home.cosigned_file.rename(Path(archive, home.cosigned_file.name))

    # If the replica is deleted before the next cosignature, the agent must still stay on this history.
    with agent.replica.write_transaction():
        replace_file(str(home.cosigned_file), agent.replica.logs()[-1].checkpoint)
    return archive


def _new_keys_error(name: str) -> UserFacingError:
    """Return the error for an agent that cannot tell which logs it has cosigned, and so cannot close them."""
    reason = "This agent has lost its copy of a log that the coordinator does not have either"
    next_step = "If a recovery discarded that log, you need new keys. Ask two colleagues to run:"
    return UserFacingError("log.behind", reason, next_step, command=f"quorumseal key block {name}")


def _join_anew_error(agent: Agent) -> UserFacingError:
    invitation = " -" if agent.has_unsaved_server else ""
    return UserFacingError(
        "log.seal",
        "Nothing was changed, because the coordinator's log lacks a policy that your copy has, or entries "
        "that your agent cosigned and no longer has",
        "Former administrators may be attacking you, so call the current ones. If the recovery is genuine, "
        'join anew with the verification code from their "quorumseal policy show":',
        cause="anew",
        command=agent.home.command(f"join{invitation} --code CODE"),
    )
