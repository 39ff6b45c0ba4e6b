# SPDX-License-Identifier: Apache-2.0
"""The agent's part of ``doctor``: all that could keep its owner from signing.  It asks for no passphrase."""

import stat
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path

from quorumseal.cli.diagnostics import DiagnosticResult, fine, refused, warning, wrong
from quorumseal.errors import QuorumsealError
from quorumseal.governance.policy_warnings import RENEWAL_NOTICE
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Rejection
from quorumseal.keys.key_files import read_secret
from quorumseal.keys.sources import SERVICES, SSH_AGENT, open_key, read_public_key
from quorumseal.keys.ssh_agent import is_forwarded
from quorumseal.rules.notes import require_readable
from quorumseal.terminal.times import day_text
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.replica.errors import damaged, explain
from signer_agent.replica.witness import find_witness_name
from signer_agent.signing import release_keys


def examine(directory: Path) -> Iterator[DiagnosticResult]:
    is_usual = directory.absolute() == AgentHome.find(None).directory
    with Agent(AgentHome.find(None if is_usual else str(directory))) as agent:
        # In this order: the log says which key signs.
        for part in _examine_files, _examine_coordinator, _examine_key_sources:
            yield from _try(part, agent)
        if agent.replica.state is not None:
            for part in (
                _examine_journal,
                _examine_listing,
                _examine_witness,
                _examine_policy,
                _examine_release_keys,
            ):
                yield from _try(part, agent)


def _try(part: Callable[[Agent], Iterable[DiagnosticResult]], agent: Agent) -> Iterator[DiagnosticResult]:
    """One fault must not hide the others."""
    try:
        yield from part(agent)
    except QuorumsealError as error:
        yield refused(explain(error, agent.home.option))


def _examine_files(agent: Agent) -> Iterator[DiagnosticResult]:
    directory = shell_quote(str(agent.home.directory))
    if agent.home.directory.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        yield wrong(f"Others can replace the files in {directory}", "Close it", f"chmod 700 {directory}")
    if agent.replica.file.run("PRAGMA quick_check") != [("ok",)]:
        raise damaged(agent.home)
    yield fine("Your copy of the log is sound")


def _examine_key_sources(agent: Agent) -> Iterator[DiagnosticResult]:
    settings = agent.settings
    if settings.passphrase_file is not None:
        read_secret(str(settings.passphrase_file))
    for source in dict.fromkeys(filter(None, (agent.find_key_source(), settings.next_key))):
        public = read_public_key(source)
        if not public.is_plain or source.startswith(SERVICES):
            open_key(source, bytes)  # refuses one that the ssh-agent lacks, or for which no service signs
        if (source.startswith(SSH_AGENT) or not public.is_plain) and is_forwarded():
            says = "Your ssh-agent may be forwarded, so root on this machine could sign as you"
            yield warning(says, "Sign on the machine that has the key.")
        yield fine(f"The key {shell_quote(source)} is at hand")


def _examine_coordinator(agent: Agent) -> Iterator[DiagnosticResult]:
    """It also refuses a clock that is off."""
    agent.sync()
    yield fine("The coordinator answers, and its log fits your copy")


def _examine_journal(agent: Agent) -> Iterator[DiagnosticResult]:
    for kept in agent.journal.unarrived():
        says = f"Your {agent.journal.describe(kept)} is not in the log"
        if isinstance(kept.statement, Rejection):
            yield wrong(says, "Tell your colleagues yourself, and the operator.")
        else:
            yield warning(says, "Each command sends it again. If it stays so, tell the operator.")
    if agent.replica.forks() and not agent.replica.has_split_view:
        command = agent.home.command("fetch --log log.transfer")
        yield warning("An earlier log had two histories", "See that your auditor has the proof", command)


def _examine_listing(agent: Agent) -> Iterator[DiagnosticResult]:
    settings, blocked = agent.settings, agent.state.blocked
    if settings.key is None:
        return
    key = agent.listed_key()
    if key.id in blocked or Key.of(agent.agent_key.public).id in blocked:
        yield wrong(
            "Your key is blocked",
            "If it was not stolen, ask the root to unblock it. Otherwise, join again in a new home.",
        )
    else:
        yield fine(f"The policy lists your key for {settings.name}")
    if settings.next_key is not None and Key.of(read_public_key(settings.next_key)) != key:
        yield warning("Your next key is not listed yet", "Ask the root to run quorumseal policy sign.")


def _examine_witness(agent: Agent) -> Iterator[DiagnosticResult]:
    if find_witness_name(agent.state, agent.agent_key) is None:
        yield fine("Your agent is no witness")
    elif agent.home.is_running:
        yield fine("Your agent is a witness, and runs")
    else:
        yield fine("Your agent is a witness whenever you run a command")


def _examine_policy(agent: Agent) -> Iterator[DiagnosticResult]:
    require_readable(agent.state.settings)
    state, at = agent.state, datetime.now(UTC)
    renew = agent.home.command("policy edit --renew")
    if state.policy.expires <= at:
        yield wrong(f"The policy expired on {day_text(state.policy.expires)}", "Renew it", renew)
    elif state.policy.expires - at <= RENEWAL_NOTICE:
        yield warning(f"The policy expires on {day_text(state.policy.expires)}", "Renew it", renew)
    else:
        yield fine(f"The policy lasts until {day_text(state.policy.expires)}")


def _examine_release_keys(agent: Agent) -> Iterator[DiagnosticResult]:
    for key in release_keys.fetch_outdated_release_keys(agent):
        yield warning(release_keys.outdated_key_warning(key), release_keys.NEXT_STEP)
