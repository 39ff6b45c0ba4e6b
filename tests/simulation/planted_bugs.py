# SPDX-License-Identifier: Apache-2.0
"""Bugs in the handling of hybrid signatures, planted one at a time to show that the forgers find them.

Each bug replaces a piece of text in one function of the product, for the duration of one test. If that text
no longer exists, planting fails, so a refactoring cannot silently disable a bug.
"""

import inspect
import textwrap
from collections.abc import Callable
from types import CodeType
from typing import Final

import pytest

from quorumseal.frozen import Frozen
from quorumseal.kernel import log_proofs, root_chain, status_file, verifier
from quorumseal.proofs.log import cosignature
from quorumseal.proofs.signatures.dsse import Signature
from quorumseal.verification import trust_update_command


class PlantedBug(Frozen, kw_only=False):
    """A change to the source text of one function."""

    function: Callable[..., object]
    correct: str
    wrong: str

    def plant(self, patch: pytest.MonkeyPatch) -> None:
        """Replace the function's code, which also affects the modules that have imported the function."""
        source = textwrap.dedent(inspect.getsource(self.function))
        assert source.count(self.correct) == 1, f"{self.function} has changed, so update this bug"
        module = compile(source.replace(self.correct, self.wrong), "<planted bug>", "exec")
        (code,) = (
            constant
            for constant in module.co_consts
            if isinstance(constant, CodeType) and constant.co_name == self.function.__name__
        )
        patch.setattr(self.function, "__code__", code)


_UNLESS_CLASSICAL: Final = "key.id for key in policy.keys if not key.is_hybrid"
_SAME_TIMES: Final = "times &= _verify_mldsa_times(witness, text, blobs)"

BUGS: Final = {
    "a stripped second signature passes": PlantedBug(
        Signature.verify, "if key.is_hybrid:", "if key.is_hybrid and self.mldsa44:"
    ),
    "the second signature is not checked": PlantedBug(
        Signature.verify, "mldsa44.verify(raw, signature, message)", "pass"
    ),
    "the second key's digest is not compared": PlantedBug(
        Signature.verify, "digest_of(raw) != key.mldsa44", "not raw"
    ),
    "a cosignature needs no ML-DSA line": PlantedBug(
        cosignature.read_cosignatures, _SAME_TIMES, f"{_SAME_TIMES} or times"
    ),
    "the ML-DSA line's time is not compared": PlantedBug(
        cosignature.read_cosignatures,
        _SAME_TIMES,
        "times = times if _verify_mldsa_times(witness, text, blobs) else set()",
    ),
    "the ML-DSA line's signature is not checked": PlantedBug(
        cosignature._verify_mldsa_times, "mldsa44.verify(raw, timed[_TIME_SIZE:], message)", "pass"
    ),
    "the key line's digest is not compared": PlantedBug(
        cosignature._verify_mldsa_times,
        "digest_of(candidate) == witness.key.mldsa44",
        "len(candidate) == mldsa44.RAW_BYTES",
    ),
    "V8 omits the policy": PlantedBug(
        root_chain.open_chain,
        "is_post_quantum &= _check_signed_by(root, signed.policy)",
        "_check_signed_by(root, signed.policy)",
    ),
    "V8 omits the request's key": PlantedBug(
        verifier._holds_with_hybrid_keys,
        _UNLESS_CLASSICAL,
        f"{_UNLESS_CLASSICAL} and key != ceremony.request_key",
    ),
    "V8 omits the approvers": PlantedBug(
        verifier._holds_with_hybrid_keys,
        _UNLESS_CLASSICAL,
        f"{_UNLESS_CLASSICAL} and key == ceremony.request_key",
    ),
    "V8 omits the witnesses": PlantedBug(log_proofs.check_witnessed, " if cosigner.key.is_hybrid", ""),
    "V8 takes the time from classical witnesses": PlantedBug(
        verifier._holds_with_hybrid_keys, "witnessed_at >= min(", "witnessed.at >= min("
    ),
    "post_quantum_required is ignored": PlantedBug(
        verifier.verify, "not trust.post_quantum_required", "True"
    ),
    "V8 omits the roots": PlantedBug(
        root_chain.open_chain,
        "is_post_quantum &= _check_signed_by(root, envelope)",
        "_check_signed_by(root, envelope)",
    ),
    "V8 omits the status": PlantedBug(
        verifier._open_policies, "status.policy, status.is_post_quantum", "status.policy, True"
    ),
    "V8 omits the status's witnesses": PlantedBug(
        status_file.open_status, " and witnessed.post_quantum_at is not None", ""
    ),
    "V8 omits the status's roots and policy": PlantedBug(
        status_file.open_status, "=is_chain_post_quantum and ", "="
    ),
    "trust update ignores post_quantum_required": PlantedBug(
        trust_update_command.update_trust, "not trust.post_quantum_required", "True"
    ),
    "the first signature of a hybrid key is not checked": PlantedBug(
        Signature.verify, "key.verify(self.sig, message)", "key.is_hybrid or key.verify(self.sig, message)"
    ),
    "the Ed25519 line of a hybrid witness is not checked": PlantedBug(
        cosignature._verify_cosignature, "witness.key.verify(", "witness.key.is_hybrid or witness.key.verify("
    ),
}
