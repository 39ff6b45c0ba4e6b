# SPDX-License-Identifier: Apache-2.0
"""A release key in shares signs like a private key, by asking as many holders as it takes."""

import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal_addons.release_key.threshold.dkg import Participant, ThresholdKey
from quorumseal_addons.release_key.threshold.frost import SigningRound
from quorumseal_addons.release_key.threshold.long_polling import (
    HolderFailure,
    HolderPollQueue,
    PendingPoll,
    missing,
)
from quorumseal_addons.release_key.threshold.protocol import (
    HolderRequest,
    NonceCommitment,
    PartialSignRequest,
)

SIGNERS_SECONDS: Final = 3.0
"""For holders who have to sign: they call again at once after each question."""
_MAX_DELAY_SECONDS: Final = 1.0
"""Holders for whom the others waited longer, for one release, are asked last."""


class ThresholdSigner:
    """It signs for one release.  Its holders are asked in their order."""

    def __init__(
        self,
        made: ThresholdKey,
        holders: Sequence[Participant],
        needed: int,
        room: HolderPollQueue,
        request: str,
    ) -> None:
        self._made, self._holders, self._needed = made, holders, needed
        self._room, self._request = room, request
        self.faults: dict[Participant, HolderFailure] = {}
        """Who was silent, refused or lied: they are not asked again for this release."""
        self.honest = set[Participant]()
        """Who gave a right part."""
        self._delays = defaultdict[Participant, float](float)
        """How many seconds the others waited for each: one could always take as long as allowed."""

    @property
    def public(self) -> PublicKey:
        return self._made.public_key

    def sign(self, message: bytes) -> bytes:
        """Return a signature; raise an error that names the holders if too few are left."""
        signature, shares = None, self._made.digest
        while signature is None:
            left = [holder for holder in self._holders if holder not in self.faults]
            left.sort(key=lambda participant: self._delays[participant] // _MAX_DELAY_SECONDS)
            seconds = SIGNERS_SECONDS if len(left) >= self._needed else 0
            taken = self._room.take(left, self._needed, seconds=seconds, shares=shares)
            if not taken:
                present = self._room.list_present()
                away = {each: HolderFailure.AWAY for each in left if present.get(each) != shares}
                raise missing(self.faults | away)
            signature = self._try_to_sign(message, taken)
        return signature

    def _try_to_sign(self, message: bytes, taken: Mapping[Participant, PendingPoll]) -> bytes | None:
        numbers = {participant: self._made.plan.number_of(participant.name) for participant in taken}
        commitments = {numbers[participant]: call.commitment for participant, call in taken.items()}
        signing = SigningRound(self.public.raw, message, commitments)
        question = PartialSignRequest(
            shares=self._made.digest,
            request=self._request,
            message=digest_of(message),
            signers=tuple(
                NonceCommitment(number=number, commitment=each) for number, each in commitments.items()
            ),
        )
        began, answers = time.monotonic(), self._room.ask(taken, HolderRequest(sign=question))
        parts = {participant: answer.part for participant, answer in answers.items() if answer.part}
        if len(parts) == len(taken):
            self._delays[[*answers][-1]] += time.monotonic() - began
            with suppress(QuorumsealError):  # to check each part takes much longer
                signature = signing.join_parts(
                    {numbers[participant]: part for participant, part in parts.items()}
                )
                self.public.verify(signature, message)
                self.honest.update(parts)
                return signature
        for each in taken:
            if each not in parts:
                self.faults[each] = HolderFailure.REFUSED if each in answers else HolderFailure.SILENT
                continue
            try:
                signing.check_part(numbers[each], parts[each], self._made.public_share(each.name))
            except QuorumsealError:
                self.faults[each] = HolderFailure.LIED
        return None
