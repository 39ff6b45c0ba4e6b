# SPDX-License-Identifier: Apache-2.0
"""``quorumseal key block``."""

from argparse import ArgumentParser
from collections.abc import Sequence

from quorumseal.cli.options import AgentOptions
from quorumseal.cli.prompts import YesOption, add_yes_option, confirm
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.governance.drafts import keyring_of
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.governance.policy_context import owners_in
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import Key
from quorumseal.policy_text.formatting import format_log_verification_code
from quorumseal.record.severity import Severity
from quorumseal.rules.notes import KeyBlock
from quorumseal.rules.state import LogState
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.invitations import Invitation, certificate_fingerprint
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.organization.screens import CARRY, open_screen
from signer_agent.signing.statements import attach, check_draft, now, sign_and_send
from signer_agent.signing.text_attachments import read_text

ABOUT = """\
Have the coordinator refuse somebody's keys at once. It takes their owner, or
two people; the second gets an invitation for the owner's new machine.

Consumers trust the keys until the root revokes them: policy sign."""


class Options(AgentOptions, YesOption):
    """The options of ``quorumseal key block``."""

    name: str
    key: list[str]
    reason: str | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="whose keys")
    parser.add_argument("--key", action="append", default=[], metavar="FINGERPRINT", help="only this one")
    parser.add_argument("--reason", type=read_text, metavar="TEXT", help="what happened")
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    screen, name = open_screen(as_json=options.json), options.name
    with open_agent(options) as agent:
        state = agent.sync()
        keys = _choose_keys(agent, state, name, options.key)
        line, is_claimed = None, False
        if keys:
            line, is_claimed = _block(agent, screen, name, keys, options.reason, yes=options.yes)
        is_blocked = is_claimed or {key.id for key in keys} <= agent.state.blocked
        if options.json:
            named = list(map(fingerprint, keys))
            print_json({"done": True, "blocked": is_blocked, "keys": named, "invitation": line})
        elif not keys:
            screen.say(Severity.PROVED, f"The policy lists no key of {name} any more.")
            screen.command("To see what is revoked:", agent.home.command("policy show --keys"))
        elif is_blocked:
            _draw_blocked(agent, screen, name, line, Severity.CLAIM if is_claimed else Severity.PROVED)
        elif agent.is_air_gapped:
            screen.say(Severity.WAITING, f"You signed. {CARRY}")
        else:
            narrowed = "".join(f" --key {each}" for each in options.key)
            screen.say(
                Severity.WAITING, f"You signed. To block all these keys of {name} takes a second person."
            )
            screen.command("They run:", f"quorumseal key block {name}{narrowed}")
    return ExitCode.DONE


def _choose_keys(agent: Agent, state: LogState, name: str, chosen: Sequence[str]) -> list[Key]:
    listed = {fingerprint(key): key for key in keyring_of(state.policy).keys_of(name)}
    known = {signer.name for signer in state.policy.signers}
    command = agent.home.command("policy show --keys")
    if name not in known and all(owner != name for owner, _ in owners_in(agent.history).values()):
        raise UserFacingError(
            "key.unknown", f"No policy has listed {shell_quote(name)}", "See who is there:", command=command
        )
    if unknown := set(chosen) - listed.keys():
        reason = f"The policy lists no key {shell_quote(min(unknown))} for {name}"
        raise UserFacingError("key.unknown", reason, "See their keys:", command=command)
    return [key for each, key in listed.items() if each in chosen or not chosen]


def _block(
    agent: Agent, screen: Screen, name: str, keys: list[Key], why: str | None, *, yes: bool
) -> tuple[str | None, bool]:
    """Return an invitation, if this block has made it count, and whether this agent is shut out."""
    state, ids = agent.state, frozenset(key.id for key in keys)
    reasons = [attach(why.encode())] if why else []
    invitation = None if name == agent.settings.name or agent.is_air_gapped else _invite(agent, name)
    block = KeyBlock(
        signer=agent.settings.name,
        signed_at=now(),
        policy=state.policy.digest,
        owner=name,
        keys=ids,
        invitation=Key.of(invitation.key.public) if invitation else None,
        reason=reasons[0].digest if reasons else None,
    )
    try:
        check_draft(agent, block)
    except QuorumsealError as error:
        if error.code == "block.repeated":
            return None, False
        raise
    screen.say(Severity.WAITING, f"Block these keys of {name}? Only a new policy can unblock them.")
    agent_key = keyring_of(state.policy).agents.get(name)
    screen.facts(("agent" if key == agent_key else "key", fingerprint(key)) for key in keys)
    left = [signer for signer in state.root.signers if {key.id for key in signer.keys} - ids - state.blocked]
    if len(left) < count_seats(state.root.quorum):
        warning = "The root cannot do without them. If one is a spare key, name only the others with --key"
        screen.say(Severity.WARNING, warning, indent=GAP)
    confirm(yes=yes)
    try:
        state = sign_and_send(agent, block, reasons)
    except QuorumsealError as error:
        # Whoever has blocked their own agent cannot read the log that would show it.
        if (error.code, name) == ("key.blocked", agent.settings.name):
            return None, True
        raise
    return str(invitation) if (name, block.invitation) in state.invitations(at=now()) else None, False


def _invite(agent: Agent, name: str) -> Invitation:
    settings = agent.settings
    certificate = settings.read_certificate()
    return Invitation(
        name=name,
        organisation=settings.organisation,
        address=settings.coordinator,
        fingerprint=certificate_fingerprint(certificate) if certificate else b"",
    )


def _draw_blocked(
    agent: Agent, screen: Screen, name: str, invitation: str | None, severity: Severity
) -> None:
    screen.say(severity, f"The keys of {name} are blocked. Consumers trust them until they are revoked.")
    if invitation is None:
        screen.command("For a new machine, the operator runs:", f"quorumseal coordinator invite {name}")
    else:
        code = format_log_verification_code(agent.state).replace(" ", "")
        screen.command(
            f"Give {name} this for a new machine, by no way that the thief can read or write:",
            f"quorumseal join {shell_quote(invitation)} --code {code}",
        )
    screen.command(
        "To take back a release that is in doubt:", agent.home.command("revoke PRODUCT@VERSION --reason TEXT")
    )
    screen.command(
        f"Then the root replaces the keys; TIME is when {name} last had them for sure:",
        agent.home.command("policy sign --since TIME"),
    )
