# SPDX-License-Identifier: Apache-2.0
"""Invites a person for ``team add`` or ``team reset``, and waits until they have enrolled their keys.

The administrator's agent generates the invitation's secret, and takes every other part of the line from its
own settings and its own log. The coordinator's answer is empty, so it cannot change the line.

Nothing is saved on this computer. A repeated command continues from what the coordinator reports, which is
safe because every administrator confirms the enrolled keys with their owner before signing.
"""

import sys
import time
from argparse import ArgumentParser, ArgumentTypeError
from typing import Final

from quorumseal.kernel.signers import Key
from quorumseal.policy.policy_edits import is_by_invitation
from quorumseal.proofs.signatures.authenticators import is_page_origin
from quorumseal.record.severity import Severity
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import Enrollment
from quorumseal.system.libraries import check_installed
from quorumseal.terminal.screen import Screen, print_json
from signer_agent.agent import Agent
from signer_agent.organization import proposals
from signer_agent.organization.affected_work import draw_interruptions
from signer_agent.organization.introductions import build_invitation, write_invitation
from signer_agent.organization.screens import open_screen
from signer_agent.team.arguments import TeamOptions

MAX_WAIT_SECONDS: Final = 3600
_POLL_SECONDS: Final = 1


class InvitationOptions(TeamOptions):
    """The options of the commands that invite a person."""

    name: str
    new_invitation: bool
    phone: str | None


def add_invitation_options(parser: ArgumentParser) -> None:
    parser.add_argument("--new-invitation", action="store_true", help="replace an invitation that was lost")
    about = "invite them to create a passkey on the approval page at this URL"
    parser.add_argument("--phone", type=_read_page, metavar="URL", help=about)


def _read_page(text: str) -> str:
    origin = text.removesuffix("/")
    if not is_page_origin(origin):
        raise ArgumentTypeError("expected the approval page's URL, like https://approve.acme.example")
    return origin


def check_may_invite(agent: Agent) -> None:
    """Fail before any prompt unless the user is an administrator. Inviting does not need an offline key."""
    state = agent.sync_if_possible()
    if agent.settings.name not in state.root.persons:
        proposals.check_may_propose(agent)


def find_enrollments(agent: Agent, pending: PendingPolicyChanges, name: str) -> list[Enrollment]:
    """Return the enrollments of signing keys that someone has made with an invitation for this name."""
    return [
        enrollment
        for enrollment in proposals.open_enrollments(pending, agent.state)
        if enrollment.name == name and enrollment.key and is_by_invitation(enrollment, agent.state)
    ]


def await_enrollments(
    agent: Agent, options: InvitationOptions, command: str, email: str = ""
) -> list[Enrollment]:
    """Return the person's enrollments, after inviting the person and waiting for them if necessary.

    If the person has not joined by the end of the wait, this reports that, and returns an empty list. Without
    a terminal there is no wait, because no one could enter the person's reply.

    Args:
        command: The arguments with which the user can continue later.
        email: A new signer's address, which only a new invitation can carry.
    """
    name = options.name
    screen = open_screen(as_json=options.json)
    pending = agent.transport.get_pending()
    enrollments = [] if options.new_invitation else find_enrollments(agent, pending, name)
    if enrollments:
        if email:
            screen.line(f"{name} has already joined, so only the email address in their invitation applies.")
        return enrollments

    if options.phone:
        command += f" --phone {options.phone}"
    if options.since:  # Without it, the repeated command would assume another time for a theft.
        command += f" --since {options.since.isoformat()}"

    line = voucher = None
    if options.new_invitation or name not in pending.invited:
        line, voucher = _invite(agent, screen, options, email)
    else:
        screen.say(Severity.WAITING, f"{name} has an invitation, but has not joined yet.")
        if email:
            screen.add("To add or correct the email address, create a new invitation.")
        screen.command("If it was lost, create a new one:", agent.home.command(f"{command} --new-invitation"))
    draw_interruptions(screen, proposals.read_policy_context(agent))
    proposals.draw_competing(agent, screen, proposals.find_competing(agent, pending))

    if options.is_interactive:
        label = f"Waiting for {name} to join. You can press Ctrl+C, and continue later with:"
        screen.command(label, agent.home.command(command))
        if enrollments := _poll(agent, name, voucher):
            screen.line()
            return enrollments

    screen.command(f"When {name} has joined, run:", agent.home.command(command))
    if options.json:
        print_json({"done": False, "awaited": [name], "invitation": line})
    return []


def _poll(agent: Agent, name: str, voucher: Key | None) -> list[Enrollment]:
    """Wait for an enrollment with the invitation whose key is ``voucher``, or with any if that is None."""
    for _ in range(MAX_WAIT_SECONDS // _POLL_SECONDS):
        time.sleep(_POLL_SECONDS)
        pending = agent.transport.get_pending()
        enrollments = find_enrollments(agent, pending, name)
        if voucher is not None:
            enrollments = [enrollment for enrollment in enrollments if enrollment.voucher == voucher]

        if enrollments or name not in pending.invited:
            return enrollments
    return []


def _invite(agent: Agent, screen: Screen, options: InvitationOptions, email: str) -> tuple[str, Key]:
    """Register and display a new invitation, and return its line and its public key."""
    name = options.name
    state = agent.sync()
    invitation = build_invitation(agent, name)

    if options.phone:
        # A minimal installation lacks the library for QR codes, and must still be able to invite others.
        check_installed({"segno": "segno"}, "The option --phone")
        from signer_agent.team.phone_invitation import draw_link, link_of

        agent.transport.create_invitation(name, invitation.code, options.phone, email)
        link = link_of(invitation, options.phone)
        draw_link(screen, link, name, with_qr_code=sys.stdout.isatty() and not options.json)
        return link, Key.of(invitation.key.public)

    agent.transport.create_invitation(name, invitation.code, None, email)
    line = write_invitation(invitation, state, agent.settings.name)
    screen.say(
        Severity.WAITING, f"Send {name} this invitation yourself, in a private message. It works once."
    )
    screen.command("", line)
    screen.command(f"{name} pastes it at the prompt of:", "quorumseal join -")
    return line, Key.of(invitation.key.public)
