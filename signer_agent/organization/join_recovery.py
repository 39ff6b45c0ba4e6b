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

from contextlib import closing, suppress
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
from quorumseal.rules.proposals import check_valid_successor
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
from signer_agent.replica.sync import PinnedOrganization, has_checkpoint, read_cosigned, read_log

_MISMATCHES: Final = ("log.seal", "log.fork", "log.behind", "log.broken")


def follow_recovery(agent: Agent, screen: Screen, *, code: str | None, yes: bool) -> bool:
    """Move the agent to the coordinator's history, if a recovery has replaced the history in its replica.

    In any other case, this does nothing, and the caller's next synchronization reports what is wrong.

    Returns:
        Whether the agent has joined anew, for which it checked ``code``.
    """
    try:
        agent.read_unconfirmed()
        # An air-gapped agent does not report a log that is too short, so any proposal may be a recovery.
        if not (agent.is_air_gapped and agent.transport.get_pending().proposals):
            return False
    except QuorumsealError as error:
        if error.code not in _MISMATCHES:
            return False
    home = agent.home
    replica = agent.replica
    old = agent.replica.state
    cosigned = read_cosigned(home)
    is_forgotten = not has_checkpoint(replica, cosigned)  # If so, the agent cannot tell what it would lose.
    origins = {log.origin for log in replica.logs()} | ({cosigned.origin} if cosigned else set())
    pending = agent.transport.get_pending().proposals
    proposals = [proposal for proposal in pending if proposal.policy.log.origin not in origins]
    if not is_forgotten and (old is None or any(has_seal(own.policy, old.seal) for own in proposals)):
        return False
    with (
        TemporaryDirectory(prefix="restored-", dir=home.directory) as directory,
        closing(ReplicaDatabase(AgentHome(Path(directory), option=home.option))) as database,
    ):
        restored = Replica(database)
        pinned = agent.require_trust().root
        expected = PinnedOrganization(organization=agent.settings.organization, pinned=pinned)
        read_log(restored, agent.transport, expected, 0, agent.time_budget)
        if (new := restored.state) is None:
            return False
        if is_forgotten and not origins <= {log.origin for log in restored.logs()}:
            raise _new_keys_error(agent.settings.name)
        proposed = None
        if new.policy.log.origin in origins:
            for proposal in proposals:
                with suppress(QuorumsealError):
                    check_valid_successor(proposal, new, restored)
                    proposed = proposal.policy
            if proposed is None:
                return False
        if is_anew := is_forgotten or (old is not None and old.policy.digest not in new.policy.lineage):
            if code is None:
                raise _join_anew_error(agent)
            check_code_of_log(code, restored, covering=load_policy(restored, new.policy.digest).position)
        losses = find_losses(_history_of(old, replica), _history_of(new, restored)) if old else []
        with home.running(next_step="Stop it, run this command again, and then start it again."):
            if losses or is_anew:
                _confirm(agent, screen, losses, restored, proposed, yes=yes)
            archive = _move(
                agent, old, restored, closed=origins | ({new.policy.log.origin} if proposed else set())
            )
    for loss in losses:
        if loss.rejection and loss.signer == agent.settings.name:
            agent.outbox.add(loss.rejection, ())
            # The restored log may lack the rejected request, so the outbox cannot look up its release.
            digest = digest_of(loss.rejection.payload)
            remember_stop(home, digest, OwnStop(kind=StopKind.REJECTION, release=loss.release))
    text = f"Your agent now has the restored log. Its old copy is in {shell_quote(archive)}."
    screen.say(Severity.FACT, text)
    return is_anew


def _history_of(state: LogState, replica: Replica) -> History:
    return History(state, replica, lambda: (data for page in replica.pages() for data in page.entries))


def _confirm(
    agent: Agent, screen: Screen, losses: list[Loss], restored: Replica, proposed: Policy | None, *, yes: bool
) -> None:
    screen.say(Severity.WARNING, "The recovery discards this part of your copy of the log:")
    for text in loss_texts(losses) or ["entries that your agent cosigned, and no longer has"]:
        screen.say(Severity.FACT, text, indent=GAP)
    versions, blocks = (discarded_of(proposed), blocks_of(proposed)) if proposed else ((), frozenset())
    listed = (loss for loss in losses if loss.release in versions or (loss.keys and loss.keys <= blocks))
    recorded = {*listed, *(loss for loss in losses if restored.find(index_keys.discarded(loss.release)))}
    if any(loss.kind != "other" and loss not in recorded for loss in losses):
        screen.add("The new log does not record all of it, so your colleagues get no warning.")
    screen.add("A malicious coordinator can fake a recovery. Call a policy administrator before you agree.")
    if yes or not can_ask() or not is_confirmed("discard it"):
        raise UserFacingError(
            "log.seal",
            "Nothing was changed, because you have not agreed to discard part of your copy of the log",
            "To agree, repeat this command in a terminal, without --yes. To keep those entries, send the "
            "operator your log export:",
            cause="not_agreed",
            command=agent.home.command("fetch --log log.transfer"),
        )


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
        replace_file(str(home.closed_logs_file), "\n".join(sorted(closed | home.read_closed_logs())).encode())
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
    invitation = "" if agent.settings == agent.home.read_settings() else " -"  # Its address was not saved.
    return UserFacingError(
        "log.seal",
        "Nothing was changed, because the coordinator's log lacks a policy that your copy has, or entries "
        "that your agent cosigned and no longer has",
        "Former administrators may be attacking you, so call the current ones. If the recovery is genuine, "
        'join anew with the verification code from their "quorumseal policy show":',
        cause="anew",
        command=agent.home.command(f"join{invitation} --code CODE"),
    )
