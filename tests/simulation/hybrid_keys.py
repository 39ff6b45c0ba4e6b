# SPDX-License-Identifier: Apache-2.0
"""Gives the harness's keys a second key, and models attackers who can forge one half of a hybrid signature.

The harness writes documents with classical keys. The functions here add second keys to a root or policy, and
add second signatures wherever the listed key needs one. Classical organizations pass through unchanged.

Breaking an algorithm is modeled as having every private key of that algorithm. A ``Forger`` therefore makes
one half of each signature correctly, and has to find a ``Substitute`` for the other half.
"""

import hashlib
from base64 import b64decode
from collections.abc import Iterable, Sequence, Set
from datetime import datetime
from enum import StrEnum
from functools import cache
from typing import Any, Final, Self, cast

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.kernel.entries import Entry, Outcome
from quorumseal.kernel.policy import LogConfig, Root
from quorumseal.kernel.signers import Key, Signer, SignerList
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status_file import StatusFile
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.signed_note import Checkpoint, signature_line
from quorumseal.proofs.signatures.dsse import PAYLOAD_TYPE, Envelope, Signature, pre_authentication_encoding
from quorumseal.proofs.signatures.keys import HybridPrivateKey, MlDsaPrivateKey
from tests.harness.documents import PolicyFixture, witness_name
from tests.harness.keys import key, secret
from tests.harness.unchecked_log import UncheckedLog
from tests.simulation.oracle.signatures import Algorithm

_OWN_KEY: Final = "forger"
_HEADER_BYTES: Final = 12
"""A cosignature begins with a hint of four bytes and a time of eight bytes."""


class KeyMix(StrEnum):
    """Which keys a team has."""

    CLASSICAL = "only classical keys"
    HYBRID = "only hybrid keys"
    MIXED = "some classical keys"
    MIGRATING = "a classical first root, and hybrid keys later"


@cache
def _second_key(key_id: str) -> MlDsaPrivateKey:
    return MlDsaPrivateKey(hashlib.sha256(key_id.encode()).digest())


@cache
def _both_halves(label: str) -> HybridPrivateKey:
    return HybridPrivateKey(secret(label), _second_key(key(label).id))


def _listed(classical: Key, *, is_hybrid: bool) -> Key:
    has_second_key = is_hybrid and not classical.is_passkey
    return replace(classical, mldsa44=_second_key(classical.id).digest if has_second_key else None)


def hybrid_signers(signers: Iterable[Signer], hybrid: Set[str]) -> tuple[Signer, ...]:
    """Return the signers with a second key for each key of those named in ``hybrid``, except passkeys."""
    return tuple(
        replace(signer, keys=tuple(_listed(first, is_hybrid=signer.name in hybrid) for first in signer.keys))
        for signer in signers
    )


def hybrid_log(log: LogConfig, hybrid: Set[str]) -> LogConfig:
    """Return the log with second keys for those named in ``hybrid``. The name "log" means its own key."""
    names = {witness_name(laptop) for laptop in hybrid}
    witnesses = tuple(
        replace(witness, key=_listed(witness.key, is_hybrid=witness.name in names))
        for witness in log.witnesses
    )
    return replace(log, key=_listed(log.key, is_hybrid="log" in hybrid), witnesses=witnesses)


class Substitute(StrEnum):
    """What a forger presents for the half of a signature that it cannot make."""

    NOTHING = "strips the other half"
    OWN_KEY = "signs the other half with its own key"
    OWN_SIGNATURE = "puts its own signature under the victim's key"
    REPLAY = "replays the other half"
    REDATED_REPLAY = "replays the other half with a new date"
    SWAP = "swaps in the other half of a colleague"


class Forger(Frozen):
    """An attacker who has every private key of one algorithm, and signs in the place of ``victims``."""

    algorithm: Algorithm
    substitute: Substitute
    victims: frozenset[str] = frozenset()
    """The labels of the keys that it impersonates."""

    def impersonating(self, labels: Iterable[str]) -> Forger:
        return replace(self, victims=frozenset(labels))

    def sign(self, label: str, message: bytes, colleagues: Sequence[Signature]) -> Signature:
        """Forge a signature, given the genuine signatures that others made of the same message."""
        victim = _sign_with_both(label, message)
        match self.substitute:
            case Substitute.NOTHING:
                other = replace(victim, sig=bytes(len(victim.sig)), mldsa44=None)
            case Substitute.REPLAY | Substitute.REDATED_REPLAY:
                other = _sign_with_both(label, b"an earlier statement")
            case Substitute.SWAP if colleagues:
                other = colleagues[0]
            case Substitute.OWN_SIGNATURE:
                second = _both_halves(label).second.raw + _both_halves(_OWN_KEY).second.sign(message)
                other = replace(victim, sig=secret(_OWN_KEY).sign(message), mldsa44=second)
            case _:
                other = _sign_with_both(_OWN_KEY, message)
        first, last = self._in_order(victim, other)
        return Signature(keyid=victim.keyid, sig=first.sig, mldsa44=last.mldsa44)

    def cosign(self, laptop: str, checkpoint: Checkpoint, at: datetime, genuine: dict[str, str]) -> str:
        """Forge a cosignature, given the lines with which each witness really cosigned this checkpoint."""
        name = witness_name(laptop)
        label = f"{laptop}/witness"

        def blobs_by(signer: str, cosigned: Checkpoint = checkpoint) -> list[bytes]:
            return _blobs_of(cosign(cosigned, _both_halves(signer), name, at=at))

        victim = blobs_by(label)
        others = [lines for who, lines in genuine.items() if who != laptop]
        match self.substitute:
            case Substitute.NOTHING:
                other = [b"", b"", victim[2]]  # The key line is public.
            case Substitute.REPLAY | Substitute.REDATED_REPLAY:
                earlier = replace(checkpoint, root=bytes(len(checkpoint.root)))
                other = _blobs_of(genuine[laptop]) if laptop in genuine else blobs_by(label, earlier)
            case Substitute.SWAP if others:
                other = _blobs_of(others[0])
            case _:
                other = blobs_by(_OWN_KEY)
        if self.substitute in (Substitute.OWN_SIGNATURE, Substitute.REDATED_REPLAY):
            relabeled = (true[:_HEADER_BYTES] + blob[_HEADER_BYTES:] for true, blob in zip(victim[:2], other))  # noqa: B905 - a classical witness writes one line
            other = [*relabeled, victim[2]]
        first, last = self._in_order(victim, other)
        return "".join(signature_line(name, blob) for blob in (first[0], *last[1:]) if blob)

    def _in_order[T](self, broken: T, substitute: T) -> tuple[T, T]:
        """Return the source of the classical half, and then the source of the ML-DSA half."""
        return (broken, substitute) if self.algorithm is Algorithm.CLASSICAL else (substitute, broken)


def _sign_with_both(label: str, message: bytes) -> Signature:
    key_id = key(label).id
    return Signature(keyid=key_id, sig=secret(label).sign(message), mldsa44=_sign_second(key_id, message))


def _sign_second(key_id: str, message: bytes) -> bytes:
    return _second_key(key_id).raw + _second_key(key_id).sign(message)


def _blobs_of(lines: str) -> list[bytes]:
    return [b64decode(line.split()[-1]) for line in lines.splitlines()]


def finish_signatures(envelope: Envelope, listing: SignerList, forger: Forger | None = None) -> Envelope:
    """Add the second signatures that the listed keys need, but let the forger sign for its victims."""
    message = pre_authentication_encoding(PAYLOAD_TYPE, envelope.payload)
    hybrid = {listed.id for listed in listing.keys if listed.is_hybrid}
    victims = {key(label).id: label for label in forger.victims} if forger else {}

    genuine = {}
    for signature in envelope.signatures:
        if signature.keyid not in victims:
            second = _sign_second(signature.keyid, message) if signature.keyid in hybrid else None
            genuine[signature.keyid] = replace(signature, mldsa44=second)

    signatures = []
    for signature in envelope.signatures:
        if forger and signature.keyid in victims:
            signatures.append(forger.sign(victims[signature.keyid], message, list(genuine.values())))
        else:
            signatures.append(genuine[signature.keyid])
    return replace(envelope, signatures=tuple(signatures))


def finish_policy(fixture: PolicyFixture, former: Root, forger: Forger | None = None) -> PolicyFixture:
    """Apply ``finish_signatures`` to a policy, and also to its root if that replaces the root ``former``."""
    roots = fixture.signed.roots
    if fixture.root.digest != former.digest:
        roots = (*roots[:-1], finish_signatures(roots[-1], former, forger))
    policy = finish_signatures(fixture.signed.policy, fixture.root, forger)
    return replace(fixture, signed=replace(fixture.signed, roots=roots, policy=policy))


class HybridLog(UncheckedLog):
    """A log in which every key signs as the active policy lists it, unless ``forger`` impersonates it."""

    forger: Forger | None = None
    _genuine: tuple[tuple[Checkpoint, str, str], ...] = ()
    """Each real cosignature, as its checkpoint, the witness's laptop, and the lines."""

    def fork(self) -> Self:
        return cast("Self", super().fork())

    def add(self, asked: Request, statement: Envelope, at: datetime) -> Entry:
        return super().add(asked, finish_signatures(statement, self.governance.policy, self.forger), at)

    def cosign(self, laptops: str, at: datetime) -> None:
        lines = "".join(self._cosign(laptop, at) for laptop in laptops.split())
        self._cosigned.append((self.checkpoint.size, self._sign_checkpoint() + lines.encode()))

    def status_file(self, entry: Entry, outcomes: Sequence[Outcome], at: datetime, **options: Any) -> bytes:
        data = super().status_file(entry, outcomes, at, **options)
        policy = self.governance.policy
        if self.forger is None and not policy.log.key.is_hybrid:
            return data
        file = read_file(data, StatusFile)
        return write_file(replace(file, status=finish_signatures(file.status, policy, self.forger)))

    def _cosign(self, laptop: str, at: datetime) -> str:
        label = f"{laptop}/witness"
        checkpoint = self.checkpoint
        if self.forger and label in self.forger.victims:
            genuine = {who: lines for cosigned, who, lines in self._genuine if cosigned == checkpoint}
            return self.forger.cosign(laptop, checkpoint, at, genuine)
        hybrid = {witness.key.id for witness in self.governance.policy.log.witnesses if witness.key.is_hybrid}
        private_key = _both_halves(label) if key(label).id in hybrid else secret(label)
        lines = cosign(checkpoint, private_key, witness_name(laptop), at=at)
        self._genuine += ((checkpoint, laptop, lines),)
        return lines
