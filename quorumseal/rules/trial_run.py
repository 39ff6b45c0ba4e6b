# SPDX-License-Identifier: Apache-2.0
"""Finds out who could sign something now, by running a draft in each name through the admission rules."""

from collections.abc import Iterable
from datetime import datetime

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Decision, Request, Statement
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.vetoes import vetoes_of
from quorumseal.rules.admission import check_admissible
from quorumseal.rules.deadlines import plan_times
from quorumseal.statements.notes import RequestNotes

_HOW_PERSONAL = {"request.unreachable": 1, "request.not_allowed": 2, "key.blocked": 3, "statement.passkey": 3}
"""Ranks the refusals that depend on who signs. Any other refusal explains better why nobody is admitted."""


class TrialResult(Frozen):
    """Who would be admitted, and the refusal that best explains why others would not."""

    admitted: tuple[str, ...]
    refusal: QuorumsealError | None


class TrialRun:
    """Tries drafts against one state of the log. It signs nothing and changes nothing."""

    def __init__(self, state: LogState, history: LogHistory, *, at: datetime) -> None:
        self._state = state
        self._history = history
        self.at = truncate_to_milliseconds(at)

    def draft_like(self, earlier: Request, action: Action) -> Request:
        """Return a person's new request for the files of an earlier one, with its waivers and lifts."""
        policy = self._state.policy
        rule = policy.find_rule(action, earlier.product)
        deadline, expires = plan_times(None, earlier.product, rule, self._state.settings, at=self.at)
        vetoes = vetoes_of(self._history, action, earlier.product, earlier.version)
        return replace(
            earlier,
            digest="",
            signed_at=self.at,
            on_behalf_of=None,
            policy=policy.digest,
            action=action,
            expires=expires,
            lifts=earlier.lifts if action is Action.RELEASE else frozenset(),
            notes=RequestNotes(deadline=deadline, vetoes=vetoes or None).to_json(),
        )

    def try_each(self, names: Iterable[str], draft: Statement) -> TrialResult:
        """Try a draft in the name of each of these signers, with each of their keys."""
        wanted = set(names)
        admitted = []
        refusals: list[QuorumsealError] = []
        for signer in self._state.policy.signers:
            if signer.name not in wanted:
                continue

            of_signer = self._list_refusals(signer, draft)
            if len(of_signer) < len(signer.keys):
                admitted.append(signer.name)
            refusals += of_signer

        refusal = min(refusals, key=lambda error: _HOW_PERSONAL.get(error.code, 0), default=None)
        return TrialResult(admitted=tuple(sorted(admitted)), refusal=refusal)

    def _list_refusals(self, signer: Signer, draft: Statement) -> list[QuorumsealError]:
        """Return the refusal for each of a signer's keys, or none at all if one of the keys is admitted."""
        draft = replace(draft, signer=signer.name)
        if isinstance(draft, Decision):
            draft = replace(draft, roles=signer.roles)

        refusals = []
        for key in signer.keys:
            try:
                check_admissible(draft, key, self._state, self._history, at=self.at)
            except QuorumsealError as error:
                refusals.append(error)
            else:
                return []
        return refusals
