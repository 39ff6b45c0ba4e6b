# SPDX-License-Identifier: Apache-2.0
"""Coordinates FROST signing, so that a threshold key can be used like an ordinary private key."""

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
    holders_error,
)
from quorumseal_addons.release_key.threshold.protocol import (
    HolderRequest,
    NonceCommitment,
    PartialSignRequest,
)

SIGNERS_SECONDS: Final = 3.0
"""How long to wait for enough holders to connect. A running agent polls again right after each request."""
_MAX_DELAY_SECONDS: Final = 1.0
"""Holders who have delayed the signing of a release by more than this are asked last."""


class ThresholdSigner:
    """Signs the messages of one release by collecting signature shares from the key share holders.

    Holders are asked in the given order. If a holder fails, the signer retries with the remaining holders.
    """

    def __init__(
        self,
        record: ThresholdKey,
        holders: Sequence[Participant],
        needed: int,
        polls: HolderPollQueue,
        request: str,
    ) -> None:
        self._record, self._holders, self._needed = record, holders, needed
        self._polls, self._request = polls, request
        self.faults: dict[Participant, HolderFailure] = {}
        """The holders who timed out, refused, or sent invalid data. They are skipped for this release."""
        self.honest = set[Participant]()
        """The holders who contributed to a valid signature."""
        self._delays = defaultdict[Participant, float](float)
        """The seconds spent waiting for each holder, which exposes a holder who always responds slowly."""

    @property
    def public(self) -> PublicKey:
        return self._record.public_key

    def sign(self, message: bytes) -> bytes:
        """Return the signature of ``message``. Raise ``HoldersMissingError`` if too few holders take part."""
        signature, shares = None, self._record.digest
        while signature is None:
            remaining = [holder for holder in self._holders if holder not in self.faults]
            remaining.sort(key=lambda participant: self._delays[participant] // _MAX_DELAY_SECONDS)
            seconds = SIGNERS_SECONDS if len(remaining) >= self._needed else 0
            taken = self._polls.take(remaining, self._needed, seconds=seconds, shares=shares)
            if not taken:
                present = self._polls.list_present()
                away = {holder: HolderFailure.AWAY for holder in remaining if present.get(holder) != shares}
                raise holders_error(self.faults | away)
            signature = self._try_to_sign(message, taken)
        return signature

    def _try_to_sign(self, message: bytes, taken: Mapping[Participant, PendingPoll]) -> bytes | None:
        """Run one signing round. If the round fails, record the responsible holders and return None."""
        numbers = {participant: self._record.plan.number_of(participant.name) for participant in taken}
        commitments = {numbers[participant]: call.commitment for participant, call in taken.items()}
        signing = SigningRound(self.public.raw, message, commitments)
        request = PartialSignRequest(
            shares=self._record.digest,
            request=self._request,
            message=digest_of(message),
            signers=tuple(
                NonceCommitment(number=number, commitment=points) for number, points in commitments.items()
            ),
        )
        started, responses = time.monotonic(), self._polls.ask(taken, HolderRequest(sign=request))
        parts = {participant: answer.part for participant, answer in responses.items() if answer.part}
        if len(parts) == len(taken):
            self._delays[[*responses][-1]] += time.monotonic() - started
            with suppress(QuorumsealError):  # Verifying the sum is much faster than verifying every share.
                signature = signing.aggregate(
                    {numbers[participant]: part for participant, part in parts.items()}
                )
                self.public.verify(signature, message)
                self.honest.update(parts)
                return signature
        for holder in taken:
            if holder not in parts:
                self.faults[holder] = HolderFailure.REFUSED if holder in responses else HolderFailure.SILENT
                continue
            try:
                signing.check_signature_share(
                    numbers[holder], parts[holder], self._record.public_share(holder.name)
                )
            except QuorumsealError:
                self.faults[holder] = HolderFailure.LIED
        return None
