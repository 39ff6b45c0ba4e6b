# SPDX-License-Identifier: Apache-2.0
"""The second half of ``join``: people compare a code, founders sign, and the root is pinned.

Until then everything is the coordinator's word, so each screen is made from signed bytes alone.
"""

import os
import time
from datetime import timedelta
from typing import Final

from quorumseal.cli.prompts import confirm, is_confirmed
from quorumseal.errors import UserFacingError
from quorumseal.governance.drafts import keyring_of
from quorumseal.governance.proposal_checks import check_founding
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.trust import TrustFile
from quorumseal.policy_text.formatting import (
    expiry_text,
    format_log_verification_code,
    format_verification_code,
)
from quorumseal.record.severity import Severity
from quorumseal.rules.log_store import MemoryStore
from quorumseal.rules.policies import load_policy
from quorumseal.rules.proposals import (
    Proposal,
    awaited_signers,
    check_size,
    check_valid_successor,
    merge_proposals,
    sign_proposal,
)
from quorumseal.rules.state import LogState
from quorumseal.system.files import read_bytes, replace_file
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import visible
from signer_agent.agent import Agent
from signer_agent.organization.enrollment import own_keys
from signer_agent.organization.screens import draw_code, draw_policy
from signer_agent.organization.verification_codes import (
    check_any_code,
    check_code_of_log,
    check_code_of_policy,
)
from signer_agent.signing.statements import now

_FIRST_PAUSE_SECONDS: Final = 0.1
_MAX_PAUSE_SECONDS: Final = 2.0
_UNCHECKED: Final = "No code was compared, so the coordinator could have put in keys of its own"


class JoinConfirmation:
    """One run of ``join`` in a home that has pinned no root."""

    def __init__(self, agent: Agent, screen: Screen, *, code: str | None, yes: bool) -> None:
        self._agent, self._screen, self._code, self._yes = agent, screen, code, yes
        self._confirmed_file = str(agent.home.directory / "confirmed")
        self._shown: str | None = None
        self.awaited: tuple[str, ...] = ()
        self.waits_for = ""

    def run(self, patience_seconds: float) -> bool:
        """Return whether the root is pinned before patience ends."""
        until, pause, said = time.monotonic() + patience_seconds, _FIRST_PAUSE_SECONDS, ""
        while (state := self._agent.read_unconfirmed() or self._help_to_found()) is None:
            if time.monotonic() >= until:
                return False
            if self.waits_for != said:
                said = self.waits_for
                self._screen.say(
                    Severity.WAITING, f"Waiting for {said}. If you stop here, join goes on later."
                )
            time.sleep(pause)
            pause = min(pause * 1.2, _MAX_PAUSE_SECONDS)
        self._pin(state)
        return True

    def _help_to_found(self) -> LogState | None:
        agent = self._agent
        pending = agent.link.get_pending()
        if not pending.proposals:
            self._wait_for(tuple(visible(name, limit=64) for name in pending.invited), "join")
            return None
        check_valid_successor(
            pending.proposals[0], None, MemoryStore()
        )  # first, for it bounds all other work
        proposal = merge_proposals(None, pending.proposals[0], None)
        if agent.settings.key is not None and any(
            signer.name == agent.settings.name for signer in proposal.policy.signers
        ):
            proposal = self._sign(proposal)
        self._wait_for(awaited_signers(proposal, None), "sign")
        return None if self.awaited else agent.read_unconfirmed()

    def _wait_for(self, names: tuple[str, ...], to: str) -> None:
        self.awaited = names
        self.waits_for = f"{names_text(names)} to {to}" if names else "the coordinator"

    def _sign(self, proposal: Proposal) -> Proposal:
        agent, settings, policy = self._agent, self._agent.settings, proposal.policy
        if self._shown == policy.digest:
            return proposal
        if self._shown is not None:  # or --yes would sign whatever a coordinator goes on to draft
            reason = "The coordinator now proposes another founding than the one that you saw"
            next_step = f"Ask its operator why. To read the new one: {agent.home.command('join')}"
            raise UserFacingError("join.changed", reason, next_step)
        root = check_founding(proposal, settings.organisation, settings.name, own_keys(agent), at=now())
        signs = settings.name in awaited_signers(proposal, None)
        if signs or self._code or not self._has_confirmed(root.digest, policy.digest):
            self._confirm_founding(root, policy, signs=signs)
        self._shown = policy.digest
        if signs:
            proposal = sign_proposal(proposal, agent.open_signing_key(), None)
            agent.link.put_proposal(proposal)
        return proposal

    def _confirm_founding(self, root: Root, policy: Policy, *, signs: bool) -> None:
        screen, name = self._screen, self._agent.settings.name
        others = names_text(signer.name for signer in policy.signers if signer.keys and signer.name != name)
        until = expiry_text(policy.expires)
        screen.say(
            Severity.WAITING, f"Found {root.organisation}, with {others}? These rules hold until {until}."
        )
        draw_policy(screen, root, policy, at=now())
        screen.say(Severity.PROVED, f"Your keys are in it, and no others under the name {name}", indent=GAP)
        if self._code is None:
            heading = "Call the others: only if all see this code are their keys really theirs."
            draw_code(screen, heading, format_verification_code(policy.digest))
        else:
            check_code_of_policy(self._code, policy)
        self._confirm(signs=signs)
        replace_file(self._confirmed_file, f"{root.digest} {policy.digest}".encode())

    def _has_confirmed(self, root: str, policy: str) -> bool:
        exists = os.path.lexists(self._confirmed_file)
        return exists and read_bytes(self._confirmed_file, MAX_DOCUMENT_BYTES) == f"{root} {policy}".encode()

    def _pin(self, state: LogState) -> None:
        """Pin the first root.  What was compared names it through digests, and so vouches for it."""
        organisation, first_root = self._agent.settings.organisation, state.signed.root_digests[0]
        if state.root.organisation != organisation:
            reason = f"This coordinator has the log of {state.root.organisation}, not of {organisation}"
            raise UserFacingError("join.other", reason, "Ask its operator for another invitation.")
        if not self._has_confirmed(first_root, state.policy.lineage[0]):
            self._confirm_founded(state)
        elif self._code is not None:
            check_any_code(self._code, self._agent)
        trust = TrustFile(
            organisation=organisation,
            root=first_root,
            status_required=False,
            max_signed_age=timedelta(days=7),
            max_witnessed_age=timedelta(days=30),
        )
        self._agent.home.write_trust(trust)

    def _confirm_founded(self, state: LogState) -> None:
        if self._shown is not None:
            reason = "The coordinator's log begins with another founding than the one that you saw"
            raise UserFacingError("join.changed", reason, "Trust nothing of it, and tell your colleagues.")
        check_size(state.root, state.policy)
        until = expiry_text(state.policy.expires)
        self._screen.say(
            Severity.WAITING, f"Is this your {state.root.organisation}? Its rules hold until {until}."
        )
        draw_policy(self._screen, state.root, state.policy, at=now())
        name = self._agent.settings.name
        elsewhere = set(keyring_of(state.policy).keys_of(name)) - set(own_keys(self._agent))
        if any(key.id not in state.blocked for key in elsewhere):
            self._screen.say(
                Severity.WARNING, f"It lists keys for {name} that are not in this home", indent=GAP
            )
        if self._code is None:
            heading = "Call a colleague: quorumseal policy show must give them this code."
            draw_code(self._screen, heading, format_log_verification_code(state))
            self._screen.line("If theirs has another number before the colon, give it to join --code.")
        else:
            in_force = load_policy(self._agent.history, state.policy.digest)
            check_code_of_log(self._code, self._agent, covering=in_force.position)
        self._confirm(signs=False)

    def _confirm(self, *, signs: bool) -> None:
        if self._code is not None:
            self._screen.say(Severity.PROVED, "It has the code that you gave", indent=GAP)
        elif self._yes:
            self._screen.say(Severity.UNKNOWN, _UNCHECKED)
        if signs:
            confirm(yes=self._yes)
        elif not self._yes and not is_confirmed("trust this organization"):
            raise UserFacingError(
                "dialogue.declined", "Nothing is trusted yet", "Run it again when you are ready."
            )
