# SPDX-License-Identifier: Apache-2.0
"""Models who really made a signature, and what an attacker gains by breaking one signature algorithm."""

from dataclasses import dataclass
from enum import StrEnum

from tests.simulation.oracle import promise


class Algorithm(StrEnum):
    """What an attacker has broken."""

    CLASSICAL = "Ed25519 and P-256"
    MLDSA = "ML-DSA"


@dataclass(frozen=True)
class ModelSignature:
    who: str
    is_hybrid: bool
    """Whether the root or policy lists the key with a second key."""
    forged_by: Algorithm | None = None
    """None if the signature was made on the signer's own device, even if that device is stolen."""

    @property
    def may_pass(self) -> bool:
        """Whether a verifier may accept it. The attacker table grants only forgeries of classical keys."""
        return self.forged_by is None or (self.forged_by is Algorithm.CLASSICAL and not self.is_hybrid)

    @property
    def is_post_quantum(self) -> bool:
        return self.is_hybrid and self.forged_by is None


@dataclass(frozen=True)
class Verdicts:
    """The answers to two consumers who differ only in whether they require post-quantum proofs."""

    is_accepted: bool
    is_post_quantum: bool
    is_accepted_if_required: bool


def judge_requirement(verdicts: Verdicts) -> None:
    promise(
        verdicts.is_accepted_if_required == verdicts.is_post_quantum,
        "post_quantum_required accepts exactly the post-quantum proofs",
    )
