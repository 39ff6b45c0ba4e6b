# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal join``, which sets up an agent from an invitation.

The command is resumable. If it is interrupted, or has to wait for other people, running it again continues
from the state that is saved in the agent home directory. These are its cases:

1. The directory trusts no organization yet. The command creates and enrolls the keys, and pins the root of
   trust that the user confirms. There may be no log yet, so it saves the invitation's server at once,
   and sets aside any unconfirmed log that came from another server. With transfer files, it saves no server.
   A member who has lost her settings or her trust file repeats this case. She keeps her log, and the
   invitation's server is saved only after it has served that log.
2. A member has no invitation. At the saved server, the command follows a recovery, if there is one.
3. A member has an invitation. At the invitation's server, the command follows a recovery, enrolls the keys if
   the policy does not list the agent, and checks the log. It then saves that server, and has an administrator
   sign any proposal for a new log.
4. A member has an administrator's invitation. The command first asks the saved server whether the keys are
   blocked, in which case the member needs a new directory. It continues as in case 3, and also replaces the
   signing key of an agent that the policy lists.

No step switches an ``Agent`` to another server. ``open_agent`` returns one for the saved server, and
``open_agent_at`` returns one for the invitation's. An air-gapped agent uses transfer files in place of both.
"""

import sys
from argparse import ArgumentParser
from contextlib import ExitStack
from math import inf
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.cli.prompts import YesOption, add_yes_option, ask, can_ask
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.signers import Key
from quorumseal.messages.formatting import all_of, format_log_verification_code
from quorumseal.policy.fingerprints import fingerprint, joint_fingerprint
from quorumseal.policy.key_confirmation import Reply
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.policy.threshold_keys import holder_machines_of
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.invitations import Invitation
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.image_file_split import placeholders_for
from quorumseal.statements.policy_settings import PolicySettings, threshold_keys_of
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.verification.trust_context import suggested_trust_path
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.enrollment import (
    FIRST_FILES,
    check_same_member,
    enroll,
    has_enrolled,
    is_enrolled_by,
    other_home_error,
    own_keys,
    prepare_home,
    record_enrollment,
    undoing_refused_enrollment,
)
from signer_agent.organization.introductions import draw_reply, reply_of, split_invitation
from signer_agent.organization.join_confirmation import (
    JoinConfirmation,
    SentCode,
    check_any_code,
    check_code_of_policy,
)
from signer_agent.organization.join_recovery import follow_recovery
from signer_agent.organization.key_selection import KeyOptions, KeySelectionOptions, add_key_options
from signer_agent.organization.proposals import name_of, read_policy_context
from signer_agent.organization.rejoining import (
    check_new_server,
    find_unlisted_keys,
    is_listed,
    needs_to_enroll,
    open_agent_at,
    replace_lost_key,
    save_settings,
    update_replica,
)
from signer_agent.organization.screens import TRANSFER_HINT, draw_code, open_screen
from signer_agent.organization.sign_command import check_may_sign_unnamed, sign_pending_proposal
from signer_agent.organization.stolen_home import check_keys_in_replica, check_keys_usable
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.startup import open_agent

ABOUT: Final = """\
Join an organization with the invitation that you were sent.

The initial signers wait for each other, compare a verification code, and sign
the first policy. Anyone who joins later gets one line to send to each
administrator. If you have joined before, "join -" asks for a new invitation.
If you interrupt this command, run it again to continue. After a recovery, it
also lists what your copy of the log would lose, and asks you to agree.

The command creates a signing key, unless you name an existing one with --key.
--yes requires --code. To get the code of the first policy without signing it,
a script runs "join --yes --no-wait --json" for each initial signer."""

_MAX_WAIT_SECONDS: Final = 3600
_MAX_LINE_CHARS: Final = 4096


class Options(AgentOptions, YesOption, KeySelectionOptions):
    """The options of ``quorumseal join``."""

    line: str | None
    code: str | None
    no_wait: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "line", nargs="?", metavar="INVITATION", help="your invitation (default or -: standard input)"
    )
    add_key_options(parser)
    parser.add_argument("--code", help="join only if the verification code matches this one from a colleague")
    parser.add_argument("--no-wait", action="store_true", help="do not wait for the other initial signers")
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    home = AgentHome.find(options.home)
    screen = open_screen(as_json=options.json)
    is_air_gapped = bool(options.out or options.source)
    is_resuming = options.line is None and _can_resume(home, is_air_gapped=is_air_gapped)

    invitation = sent = None
    if not is_resuming:
        invitation, sent = _read_invitation(options.line)
        check_same_member(home, invitation)

    is_first_time = not home.has_joined or home.read_trust() is None
    with ExitStack() as stack:
        # The keys in a transfer file can still be submitted after a failure, so they are kept.
        if is_first_time and invitation is not None and not is_air_gapped:
            stack.enter_context(undoing_refused_enrollment(home, invitation, FIRST_FILES))

        lock = stack.enter_context(ExitStack())
        if is_first_time:  # Another join must not save its server while the user confirms this one's log.
            home.make_directory()
            lock.enter_context(home.running(next_step='Stop the other "quorumseal join", and try again.'))

        chosen = None
        if is_first_time and invitation is not None:
            choice = KeyOptions.of(options)
            chosen = prepare_home(
                home, invitation, choice, screen, is_air_gapped=is_air_gapped, yes=options.yes
            )

        if is_first_time and is_air_gapped:  # A log from a transfer file proves nothing about any server.
            home.write_settings(replace(home.read_settings(), coordinator="", certificate=None))

        at_saved_server = stack.enter_context(
            open_agent(options, waits_seconds=0 if options.no_wait else inf)
        )
        # Only an administrator's invitation has a code and replaces keys. The operator's invitation must
        # also work for a blocked administrator.
        if sent is not None and not is_first_time:
            check_keys_usable(at_saved_server, KeyOptions.of(options).source)

        agent = at_saved_server
        if invitation is not None and home.has_ever_trusted and not is_air_gapped:
            agent = stack.enter_context(open_agent_at(home, invitation))
        if chosen and chosen.made:
            agent.cache_unlocked_key(chosen.source, chosen.made)

        if is_first_time:
            exit_code = _join_first_time(agent, screen, options, invitation, sent)
            lock.close()
        elif invitation is None:
            exit_code = _join_without_invitation(agent, screen, options)
        else:
            exit_code = _join_again(agent, screen, options, invitation, sent)
        if exit_code is not None:
            return exit_code

        state = agent.sync()
        if options.code is not None:
            check_any_code(options.code, agent)

        if is_resuming and not (is_first_time or options.json):
            screen.command("If you have a new invitation, run:", home.command("join -"))
        _report_joined(agent, state, screen, is_invited=sent is not None, as_json=options.json)
    return ExitCode.DONE


def _can_resume(home: AgentHome, *, is_air_gapped: bool) -> bool:
    """Return whether an earlier run got far enough that this one needs no invitation."""
    if not home.has_joined:
        return False
    return is_air_gapped or has_enrolled(home)


def _join_first_time(
    agent: Agent, screen: Screen, options: Options, invitation: Invitation | None, sent: SentCode | None
) -> int | None:
    """Enroll the keys and pin the root of trust. Return an exit code if the setup is still waiting."""
    if invitation is not None and not is_enrolled_by(agent.home, invitation):
        enroll(agent, invitation)
    if agent.has_unsaved_server:
        check_new_server(agent)
        save_settings(agent, screen)
    if invitation is not None:  # Until this is recorded, a refusal restores the directory.
        record_enrollment(agent, invitation)

    # A pasted command looks the same as a typed one, so a --code next to the invitation may be part of it.
    is_beside_invitation = options.line not in (None, "-")
    confirmation = JoinConfirmation(
        agent,
        screen,
        code=options.code,
        is_beside_invitation=is_beside_invitation,
        sent=sent,
        yes=options.yes,
    )
    waits = not (options.no_wait or agent.is_air_gapped)
    if confirmation.run(_MAX_WAIT_SECONDS if waits else 0):
        return None

    _report_waiting(agent, confirmation, screen, as_json=options.json)
    return ExitCode.WAITING if waits else ExitCode.DONE


def _join_without_invitation(agent: Agent, screen: Screen, options: Options) -> int | None:
    """Follow a recovery at the saved server. Return an exit code if the user has signed a new log."""
    _follow_recovery(agent, screen, options)
    if agent.replica.is_closed:
        return _sign_new_log(agent, options)
    return None


def _join_again(
    agent: Agent, screen: Screen, options: Options, invitation: Invitation, sent: SentCode | None
) -> int | None:
    """Use an invitation at its own server. Return an exit code if the user has signed a new log."""
    _follow_recovery(agent, screen, options)

    # After a split view, the replica accepts no update until the administrators have signed a new log.
    if agent.replica.has_split_view:
        check_new_server(agent)
        exit_code = _sign_new_log(agent, options)
        if exit_code is not None:
            save_settings(agent, screen)
            return exit_code

    _use_invitation(agent, screen, options, invitation, sent)
    return _sign_new_log(agent, options)


def _follow_recovery(agent: Agent, screen: Screen, options: Options) -> None:
    if follow_recovery(agent, screen, code=options.code, yes=options.yes):
        options.code = None  # The code was that of the restored log, and not that of the proposal.


def _use_invitation(
    agent: Agent, screen: Screen, options: Options, invitation: Invitation, sent: SentCode | None
) -> None:
    """Enroll if necessary, and save the invitation's address once the log and the codes have been checked."""
    choice = KeyOptions.of(options)
    is_unused = not is_enrolled_by(agent.home, invitation)
    if choice.passphrase_file is not None:
        agent.settings = replace(agent.settings, passphrase_file=choice.passphrase_file)

    enrolls = is_unused and needs_to_enroll(agent)
    resets = is_unused and not enrolls and sent is not None
    wants_new_key = choice.is_new and is_unused
    if wants_new_key and not resets and not agent.is_air_gapped:
        raise other_home_error(
            agent.home,
            "This agent already has keys, and only an invitation from an administrator can replace them",
        )

    if enrolls:
        enroll(agent, invitation)

    check_new_server(agent)
    update_replica(agent)
    if sent is not None:
        check_any_code(sent.code, agent)
        check_keys_in_replica(agent, choice.source)  # The saved server may have been unreachable.
    if options.code is not None:
        check_any_code(options.code, agent, [proposal.policy for proposal in _find_new_logs(agent)])

    if resets:
        replace_lost_key(agent, invitation, choice, screen, yes=options.yes)
    save_settings(agent, screen)
    if enrolls or resets:
        record_enrollment(agent, invitation)


def _read_invitation(line: str | None) -> tuple[Invitation, SentCode | None]:
    if line in (None, "-"):
        line = ask("Enter your invitation: ") if can_ask() else sys.stdin.readline(_MAX_LINE_CHARS)
    return split_invitation(line or "")


def _sign_new_log(agent: Agent, options: Options) -> int | None:
    """Have an administrator sign a pending proposal for a new log, and return the exit code if there is one.

    An existing member receives another invitation when the operator has to start a new log.
    """
    state = agent.sync_if_possible()
    new_logs = _find_new_logs(agent)
    is_administrator = any(signer.name == agent.settings.name for signer in state.root.signers)
    if not new_logs or not is_administrator:
        return None

    if len({proposal.policy.digest for proposal in new_logs}) > 1:
        reason = "Nothing was signed, because several new logs are proposed, and one may be an attacker's"
        next_step = "Ask the operator which log key is genuine, and sign that proposal by name. To list them:"
        raise UserFacingError(
            "proposal.needs_review", reason, next_step, command=agent.home.command("policy show")
        )

    proposal = new_logs[0]
    if options.code is not None:
        check_code_of_policy(options.code, proposal.policy)
    if options.yes:  # A code is no substitute for a name, because the operator may have supplied it.
        check_may_sign_unnamed(agent, proposal, read_policy_context(agent))

    edit_options = PolicyEditOptions(is_unattended=options.yes)
    return sign_pending_proposal(agent, name_of(proposal), edit_options, as_json=options.json)


def _find_new_logs(agent: Agent) -> list[Proposal]:
    proposed = open_proposals(agent.transport.get_pending(), agent)
    return [proposal for proposal in proposed if proposal.policy.log.origin != agent.state.policy.log.origin]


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
        confirmation.draw_withdrawal()
        screen.command("To continue later:", agent.home.command("join"))


def _report_joined(agent: Agent, state: LogState, screen: Screen, *, is_invited: bool, as_json: bool) -> None:
    settings = agent.settings
    unlisted = find_unlisted_keys(agent)
    reply = reply_of(settings.name, unlisted, state) if unlisted else None

    if as_json:
        answer = {"done": True, "listed": is_listed(agent), "code": format_log_verification_code(state)}
        print_json({**_own_json(agent, unlisted), **answer, "reply": str(reply) if reply else None})
    elif settings.key is None:
        screen.say(Severity.PROVED, f"You joined {settings.organization} with read-only access to its log.")
        screen.command("To verify the log:", agent.home.command("audit check"))
    elif reply is None:
        _draw_listed_signer(agent, state, screen)
    else:
        _draw_unlisted_signer(agent, state, screen, reply, is_invited=is_invited)


def _draw_listed_signer(agent: Agent, state: LogState, screen: Screen) -> None:
    release_rules = (rule for rule in state.policy.rules if rule.action is Action.RELEASE)
    product = min(product for rule in release_rules for product in rule.products)

    organization = state.root.organization
    name = agent.settings.name
    screen.say(Severity.PROVED, f"The organization {organization} is set up. You joined as {name}.")
    screen.line()

    settings = state.settings if isinstance(state.settings, PolicySettings) else PolicySettings()
    if name in settings.publishers:
        targets = [target.name for target in settings.targets or () if target.publisher == name]
        tables = [f"[publish.{target}]" for target in targets if target not in agent.settings.publish]
        if tables:  # A publisher that joins a new log has its commands already.
            file = shell_quote(str(agent.home.settings_file))
            screen.command(f"To publish, add {all_of(tables)} to:", file)
        screen.command("Then start the agent, and keep it running:", agent.home.command("agent run"))
        return

    holders = holder_machines_of(state.policy)
    if name in holders:
        _draw_holder(agent, state, screen, product)
        return

    if len(state.policy.lineage) > 1:  # The organization is not new, so its users have a trust file.
        screen.command("To see the releases that are waiting for you:", agent.home.command("list"))
        return

    if holders:
        label = f"The operators of {all_of(holders)} will check your keys. Send each this line yourself:"
        reply = Reply(name, joint_fingerprint(*own_keys(agent)))
        screen.command(label, str(reply))
    _draw_first_steps(agent, screen, settings, product)


def _draw_first_steps(agent: Agent, screen: Screen, settings: PolicySettings, product: str) -> None:
    """Tell an initial signer how to give users a trust file, and how to request the first release."""
    screen.command(
        "Give your users a trust file through a channel that is separate from your downloads. To create it:",
        agent.home.command("policy show --trust trust.json"),
    )
    trust_path = suggested_trust_path(agent.require_trust().organization)
    targets = settings.targets_of(product)
    images = [target for target in targets if target.is_image]
    verified = f"--image {str(images[0].location).removeprefix('oci:')}:1.0" if images else "FILE"
    verify = f"quorumseal verify {verified} --trust {trust_path} --product {product} --version 1.0"
    screen.command("They keep it outside their download directory, and verify a release with:", verify)

    if job := settings.job_of(product):
        label = f"To request your first release, commit {job.workflow}, and then run:"
        tag = settings.tag_of(product, "1.0")
        screen.command(label, f"git tag {tag} && git push origin HEAD {tag}")
    else:
        requested = placeholders_for(target.staging for target in targets)
        screen.command(
            "To request your first release:", agent.home.command(f"request {product}@1.0 {requested}")
        )


def _draw_holder(agent: Agent, state: LogState, screen: Screen, product: str) -> None:
    """Tell a holder's operator how to start signing."""
    home = agent.home
    if not home.is_running:
        screen.command("Start the agent, and keep it running in the background:", home.command("agent run"))

    keys = threshold_keys_of(state.policy).values()
    if any(agent.settings.name in key.holders for key in keys):
        screen.command("To review what this holder signs:", home.command("release-key accept"))
    else:
        command = home.command(f"release-key share --product {product} --backup {product}.share")
        screen.command("To create this holder's share of the release key:", command)


def _draw_unlisted_signer(
    agent: Agent, state: LogState, screen: Screen, reply: Reply, *, is_invited: bool
) -> None:
    """Tell a signer whose keys are not in the policy yet how the administrators can add them."""
    name = agent.settings.name
    keyring = keyring_of(state.policy)
    organization = state.root.organization
    keys = "new key" if is_listed(agent) else "keys"
    screen.say(Severity.WAITING, f"You joined {organization}, but the policy does not list your {keys} yet.")
    draw_reply(screen, reply, state)
    if is_invited or is_listed(agent):  # An administrator's command is already waiting for the reply.
        return

    hint = ""
    if name not in keyring.signing:
        subcommand = f"team add {name} ROLE"
        hint = " (with --machine for a machine signer)"
    elif not keyring.signing[name]:
        subcommand = f"team add {name}"
    elif state.blocked & {key.id for key in keyring.keys_of(name)}:
        subcommand = "policy sign --since TIME"
        screen.line(
            "Also tell the administrators the last TIME at which you are sure that your old keys were safe."
        )
    else:
        subcommand = f"team reset {name}"
    screen.command(f"To propose the change, an administrator runs{hint}:", f"quorumseal {subcommand}")


def _own_json(agent: Agent, keys: tuple[Key, ...] | None = None) -> dict[str, object]:
    *signing, agent_key = map(fingerprint, keys or own_keys(agent))
    return {
        "organization": agent.settings.organization,
        "name": agent.settings.name,
        "home": str(agent.home.directory),
        "key": signing[0] if signing else None,
        "agent_key": agent_key,
    }
