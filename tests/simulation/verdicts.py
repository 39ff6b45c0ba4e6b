# SPDX-License-Identifier: Apache-2.0
"""Asks the kernel about a bundle, both with and without ``post_quantum_required``."""

from collections.abc import Callable

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import VerifiedRelease
from tests.simulation.oracle.signatures import Verdicts
from tests.simulation.scenario import RandomScenario


def collect_verdicts(
    story: RandomScenario, verify_with: Callable[[TrustFile], VerifiedRelease], trust: TrustFile
) -> Verdicts:
    """Verify with the trust file, and if that succeeds, again with a trust file that requires more."""
    try:
        is_post_quantum = verify_with(trust).is_post_quantum
    except QuorumsealError as error:
        story.tell(f"the verdict: {error.code}")
        story.reach(error.code)
        return Verdicts(is_accepted=False, is_post_quantum=False, is_accepted_if_required=False)
    try:
        verify_with(replace(trust, post_quantum_required=True))
        if_required = "accepted"
    except QuorumsealError as error:
        if_required = error.code

    strength = "post-quantum" if is_post_quantum else "classical"
    story.tell(f"the verdict: accepted as {strength}; with post_quantum_required: {if_required}")
    story.reach(*{"accepted", if_required})
    return Verdicts(True, is_post_quantum, is_accepted_if_required=if_required == "accepted")
