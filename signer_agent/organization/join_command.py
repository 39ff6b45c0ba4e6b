# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal join``, which sets up an agent from an invitation.

The command is resumable. If it is interrupted, or has to wait for other people, running it again continues
from the state that is saved in the agent home directory.
"""

import sys
from argparse import ArgumentParser, BooleanOptionalAction
from contextlib import suppress
from math import inf
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.cli.prompts import YesOption, add_yes_option, ask, can_ask, is_confirmed
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.messages.formatting import all_of, format_log_verification_code
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.invitations import Invitation
from quorumseal.statements.policy_settings import PolicySettings
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.enrollment import enroll, has_enrolled, own_keys, prepare_home
from signer_agent.organization.introductions import SentCode, draw_reply, reply_of, split_invitation
from signer_agent.organization.join_confirmation import JoinConfirmation, check_any_code, check_code_of_policy
from signer_agent.organization.join_recovery import follow_recovery
from signer_agent.organization.key_selection import KeyOptions, KeySelectionOptions, add_key_options
from signer_agent.organization.proposals import name_of, read_policy_context
from signer_agent.organization.screens import TRANSFER_HINT, draw_code, open_screen
from signer_agent.organization.sign_command import check_may_sign_unnamed, sign_pending_proposal
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.startup import open_agent

ABOUT: Final = """\
Join an organization with the invitation that its operator sent you.

The initial signers wait for each other, compare a verification code, and sign
the first policy. Anyone who joins later compares the code with a colleague.
If you interrupt this command, run it again to continue. After a recovery, it
also lists what your copy of the log would lose, and asks you to agree.

With --yes, it uses your existing SSH key, or creates a key if you have none.
--yes also requires --code. To get the code of the first policy without signing
it, a script runs "join --yes --no-wait --json" for each initial signer."""

_MAX_WAIT_SECONDS: Final = 3600
_MAX_LINE_CHARS: Final = 4096


class Options(AgentOptions, YesOption, KeySelectionOptions):
    """The options of ``quorumseal join``."""

    line: str | None
    code: str | None
    no_wait: bool
    at_login: bool | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "line", nargs="?", metavar="INVITATION", help="your invitation (default or -: standard input)"
    )
    add_key_options(parser)
    parser.add_argument("--code", help="join only if the verification code matches this one from a colleague")
    parser.add_argument("--no-wait", action="store_true", help="do not wait for the other initial signers")
    parser.add_argument("--at-login", action=BooleanOptionalAction, help="start your agent when you log in")
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    home, screen = AgentHome.find(options.home), open_screen(as_json=options.json)
    is_air_gapped = bool(options.out or options.source)
    is_resuming = options.line is None and home.has_joined and (is_air_gapped or has_enrolled(home))
    invitation, sent = (None, None) if is_resuming else _read_invitation(options.line)
    # A pasted command looks the same as a typed one, so a --code next to the invitation may be part of it.
    is_code_sent = options.line not in (None, "-") or options.code is None
    options.code = sent.code if sent and options.code is None and not options.yes else options.code
    choice, chosen = KeyOptions.of(options), None
    if invitation is not None:
        chosen = prepare_home(home, invitation, choice, screen, is_air_gapped=is_air_gapped, yes=options.yes)
    is_first_time = home.read_trust() is None
    with open_agent(options, waits_seconds=0 if options.no_wait else inf) as agent:
        if chosen and chosen.made:
            agent.cache_unlocked_key(chosen.source, chosen.made)
        if not is_first_time and follow_recovery(agent, screen, code=options.code, yes=options.yes):
            options.code = None  # The code was that of the restored log, and not that of the proposal.
        is_recovering = invitation is not None or agent.replica.is_closed
        if invitation is not None and (is_first_time or _needs_to_enroll(agent)):
            enroll(agent, invitation)
        if is_first_time:
            waits = not (options.no_wait or agent.is_air_gapped)
            confirmation = JoinConfirmation(
                agent, screen, code=options.code, is_code_sent=is_code_sent, yes=options.yes
            )
            if not confirmation.run(_MAX_WAIT_SECONDS if waits else 0):
                _report_waiting(agent, confirmation, screen, as_json=options.json)
                return ExitCode.WAITING if waits else ExitCode.DONE
        elif is_recovering and (exit_code := _sign_new_log(agent, options)) is not None:
            return exit_code
        state = agent.sync()
        if options.code is not None:
            check_any_code(options.code, agent)
        if options.at_login or (options.at_login is None and is_first_time and not options.yes):
            _offer_login(agent, screen, asks=not options.at_login)
        _report_joined(agent, state, screen, as_json=options.json)
    return ExitCode.DONE


def _read_invitation(line: str | None) -> tuple[Invitation, SentCode | None]:
    if line in (None, "-"):
        line = ask("Enter your invitation: ") if can_ask() else sys.stdin.readline(_MAX_LINE_CHARS)
    return split_invitation(line or "")


def _sign_new_log(agent: Agent, options: Options) -> int | None:
    """Have an administrator sign a pending proposal for a new log, and return the exit code if there is one.

    An existing member receives another invitation when the operator has to start a new log.
    """
    state = agent.sync_if_possible()
    proposed = open_proposals(agent.transport.get_pending(), agent)
    new_logs = [proposal for proposal in proposed if proposal.policy.log.origin != state.policy.log.origin]
    if not new_logs or all(signer.name != agent.settings.name for signer in state.root.signers):
        return None
    if len({proposal.policy.digest for proposal in new_logs}) > 1:
        reason = "Nothing was signed, because several new logs are proposed, and one may be an attacker's"
        next_step = "Ask the operator which log key is genuine, and sign that proposal by name. To list them:"
        raise UserFacingError(
            "proposal.needs_review", reason, next_step, command=agent.home.command("policy show")
        )
    if options.code is not None:
        check_code_of_policy(options.code, new_logs[0].policy)
    if options.yes:  # A code is no substitute for a name, because the operator may have supplied it.
        check_may_sign_unnamed(agent, new_logs[0], read_policy_context(agent))
    return sign_pending_proposal(
        agent, name_of(new_logs[0]), PolicyEditOptions(is_unattended=options.yes), as_json=options.json
    )


def _needs_to_enroll(agent: Agent) -> bool:
    """Return whether an agent that has joined before must use its new invitation to enroll again.

    The replica may be older than the policy that lists this agent, so the log is read first. Enrolling would
    fail with an invitation to a new log, which only provides the coordinator's address.
    """
    if not _is_listed(agent, agent.state):
        with suppress(QuorumsealError):  # The coordinator refuses an agent that it does not know.
            agent.read_unconfirmed()
    return not _is_listed(agent, agent.state)


def _is_listed(agent: Agent, state: LogState) -> bool:
    # Only the IDs are compared, because "key rotate" adds a second key before the policy lists it.
    listed = keyring_of(state.policy).agents.get(agent.settings.name)
    return listed is not None and listed.id == own_keys(agent)[-1].id


def _offer_login(agent: Agent, screen: Screen, *, asks: bool) -> None:
    from signer_agent.home.autostart import can_start_at_login, start_at_login

    if asks:
        if agent.is_air_gapped or agent.settings.key is None or not can_ask() or not can_start_at_login():
            return
        screen.line("Start your agent when you log in? It checks the coordinator, and approves nothing.")
        if not is_confirmed("start the agent at login", otherwise="skip"):
            return
    try:
        service_file = shell_quote(str(start_at_login(agent.home)))
        screen.say(Severity.FACT, f"Your agent will start when you log in, as configured in {service_file}.")
    except UserFacingError as error:  # Joining has succeeded, so this is only a warning.
        screen.say(Severity.WARNING, f"{error}.")
        screen.command("To start your agent manually:", agent.home.command("agent run"))


def _report_waiting(agent: Agent, confirmation: JoinConfirmation, screen: Screen, *, as_json: bool) -> None:
    code = confirmation.first_code
    if as_json:
        print_json({**_own_json(agent), "done": False, "awaited": confirmation.awaited, "code": code})
    elif code is not None and agent.settings.name in confirmation.awaited:
        screen.say(Severity.WAITING, "Nothing was signed, because --yes also requires --code.")
        draw_code(screen, "Check that every initial signer's agent shows this verification code:", code)
        files = " --from FILE --out FILE" if agent.is_air_gapped else ""
        screen.command("If they all do, sign:", agent.home.command(f"join --yes --code CODE{files}"))
    elif agent.is_air_gapped:
        screen.say(Severity.WAITING, TRANSFER_HINT)
        label = 'To continue, bring back the file from a colleague\'s "quorumseal fetch --log", and run:'
        screen.command(label, agent.home.command("join --from FILE --out FILE"))
    else:
        waiting_text = f"{agent.settings.organization} is waiting for {confirmation.waits_for}."
        screen.say(Severity.WAITING, waiting_text)
        screen.command("To continue later:", agent.home.command("join"))


def _report_joined(agent: Agent, state: LogState, screen: Screen, *, as_json: bool) -> None:
    settings, home, is_listed = agent.settings, agent.home, _is_listed(agent, state)
    if as_json:
        code = format_log_verification_code(state)
        reply = (
            None
            if is_listed or settings.key is None
            else str(reply_of(settings.name, own_keys(agent), state))
        )
        print_json({**_own_json(agent), "done": True, "listed": is_listed, "code": code, "reply": reply})
    elif settings.key is None:
        screen.say(Severity.PROVED, f"You joined {settings.organization} with read-only access to its log.")
        screen.command("To verify the log:", home.command("audit check"))
    elif is_listed:
        _draw_listed_signer(agent, state, screen)
    else:
        _draw_unlisted_signer(agent, state, screen)


def _draw_listed_signer(agent: Agent, state: LogState, screen: Screen) -> None:
    release_rules = (rule for rule in state.policy.rules if rule.action is Action.RELEASE)
    product = min(product for rule in release_rules for product in rule.products)
    organization, name = state.root.organization, agent.settings.name
    screen.say(Severity.PROVED, f"The organization {organization} is set up. You joined as {name}.")
    screen.line()
    settings = state.settings if isinstance(state.settings, PolicySettings) else PolicySettings()
    if name in settings.publishers:
        tables = [f"[publish.{target.name}]" for target in settings.targets or () if target.publisher == name]
        file = shell_quote(str(agent.home.settings_file))
        screen.command(f"To publish, keep this agent running, and add {all_of(tables)} to:", file)
        screen.command("Then check the setup:", agent.home.command("doctor"))
        return
    if len(state.policy.lineage) > 1:  # The organization is not new, so its users have a trust file.
        screen.command("To see the releases that are waiting for you:", agent.home.command("list"))
        return
    screen.command(
        "Give your users a trust file through a channel that is separate from your downloads. To create it:",
        agent.home.command("policy show --trust trust.json"),
    )
    verify = f"quorumseal verify FILE --trust trust.json --product {product} --version 1.0"
    screen.command("They can then verify a release:", verify)
    if job := settings.job_of(product):
        label = f"To request your first release, commit {job.workflow}, and then run:"
        screen.command(label, "git tag v1.0 && git push origin HEAD v1.0")
    else:
        screen.command("To request your first release:", agent.home.command(f"request {product}@1.0 FILE"))


def _draw_unlisted_signer(agent: Agent, state: LogState, screen: Screen) -> None:
    """Tell a signer whose keys are not in the policy yet how the administrators can add them."""
    name, keyring, organization = agent.settings.name, keyring_of(state.policy), state.root.organization
    screen.say(Severity.WAITING, f"You joined {organization}, but the policy does not list your keys yet.")
    draw_reply(screen, reply_of(name, own_keys(agent), state), state)
    if name not in keyring.signing:
        subcommand = f"edit --add {name}=ROLE"
    elif not keyring.signing[name]:
        subcommand = "sign"
    elif state.blocked & {key.id for key in keyring.keys_of(name)}:
        subcommand = "sign --since TIME"
        screen.line(
            "Also tell the administrators the last TIME at which you are sure that your old keys were safe."
        )
    else:
        subcommand = f"edit --add {name}"
    hint = " (with --machine for a machine signer)" if name not in keyring.signing else ""
    screen.command(f"To propose the change, an administrator runs{hint}:", f"quorumseal policy {subcommand}")


def _own_json(agent: Agent) -> dict[str, object]:
    *signing, agent_key = map(fingerprint, own_keys(agent))
    return {
        "organization": agent.settings.organization,
        "name": agent.settings.name,
        "home": str(agent.home.directory),
        "key": signing[0] if signing else None,
        "agent_key": agent_key,
    }
