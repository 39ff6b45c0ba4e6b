# SPDX-License-Identifier: Apache-2.0
"""Checks that breaking one signature algorithm gains an attacker only what the specification grants."""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final, NamedTuple

import pytest

from tests.simulation import forged_ceremonies, forged_lifetimes, planted_bugs
from tests.simulation.forged_ceremonies import Forgery
from tests.simulation.hybrid_keys import KeyMix, Substitute
from tests.simulation.oracle.signatures import Algorithm
from tests.simulation.scenario import RandomScenario, assert_reached, explore

pytestmark = pytest.mark.slow


class Run(NamedTuple):
    """One simulation against one forger in one kind of organization, with its default and deep lengths."""

    play: Callable[[RandomScenario, Algorithm, KeyMix], None]
    algorithm: Algorithm
    keys: KeyMix
    seeds: int
    deep_seeds: int

    def explore(self, seeds: Iterable[int]) -> Counter[str]:
        return explore(lambda story: self.play(story, self.algorithm, self.keys), seeds)


ceremonies = partial(Run, forged_ceremonies.play)
lifetimes = partial(Run, forged_lifetimes.play)

HYBRID_CEREMONIES: Final = ceremonies(Algorithm.CLASSICAL, KeyMix.HYBRID, 42, 840)
MIXED_CEREMONIES: Final = ceremonies(Algorithm.CLASSICAL, KeyMix.MIXED, 42, 2_100)
MLDSA_CEREMONIES: Final = ceremonies(Algorithm.MLDSA, KeyMix.HYBRID, 21, 420)
MIXED_LIFETIMES: Final = lifetimes(Algorithm.CLASSICAL, KeyMix.MIXED, 1, 50)
MIGRATIONS: Final = lifetimes(Algorithm.CLASSICAL, KeyMix.MIGRATING, 2, 50)

EVERY_FORGERY: Final = (*Forgery, *Substitute)
REFUSED_FORGERIES: Final = ("root.quorum", "statement.signature", "log.proof", "log.witnesses")
REFUSED_FILES: Final = (
    *("a forgery is refused", "a forged status is passed over"),
    *("a tampered status is refused", "trust update: root.quorum"),
)
GRANTED_IN_CEREMONIES: Final = (
    "granted: a classical administrator's signature is forged",
    "granted: a classical key's request is forged",
    "granted: a classical key's approval is forged",
    "granted: a classical key's veto is forged",
    "granted: forged classical witnesses hide a veto",
    "granted: forged classical witnesses complete an expired request",
)
GRANTED_IN_LIFETIMES: Final = (
    "granted: classical keys forge a release",
    "granted: classical keys forge a hold",
    "granted: classical keys forge a policy",
    "granted: a classical log key is forged",
    "granted: forged classical witnesses make a status",
    "granted by limit 16: trust update pins a forgery",
)
WEAKNESSES: Final = (
    *(f"{what} needed a classical key" for what in ("a root", "the policy", "the request", "the quorum")),
    *(f"{what} needed a classical witness" for what in ("the commit", "the status")),
)


def explore_fully(run: Run, count: Callable[..., int]) -> Counter[str]:
    return run.explore(range(count(run.seeds, deep=run.deep_seeds)))


def assert_forger_gained_nothing(reached: Counter[str]) -> None:
    assert [kind for kind in (*GRANTED_IN_CEREMONIES, *GRANTED_IN_LIFETIMES) if reached[kind]] == []


@pytest.mark.parametrize("run", [HYBRID_CEREMONIES, MLDSA_CEREMONIES], ids=lambda run: run.algorithm.name)
def test_breaking_one_signature_algorithm_gains_nothing_in_a_hybrid_ceremony(
    run: Run, count: Callable[..., int]
) -> None:
    reached = explore_fully(run, count)

    assert_reached(reached, [*EVERY_FORGERY, *REFUSED_FORGERIES, "request.expired", "a post-quantum proof"])
    assert_forger_gained_nothing(reached)
    assert not reached["release.not_post_quantum"]


@pytest.mark.parametrize("algorithm", Algorithm, ids=lambda algorithm: algorithm.name)
def test_breaking_one_signature_algorithm_gains_nothing_over_the_lifetime_of_a_hybrid_team(
    algorithm: Algorithm, count: Callable[..., int]
) -> None:
    reached = explore_fully(lifetimes(algorithm, KeyMix.HYBRID, 1, 15), count)

    assert_reached(reached, [*REFUSED_FILES, "it is revoked", "a post-quantum proof"])
    assert_forger_gained_nothing(reached)
    assert not reached["release.not_post_quantum"]


def test_forging_classical_keys_in_a_mixed_ceremony_never_gives_a_post_quantum_proof(
    count: Callable[..., int],
) -> None:
    reached = explore_fully(MIXED_CEREMONIES, count)

    assert_reached(
        reached, [*EVERY_FORGERY, *GRANTED_IN_CEREMONIES, "a post-quantum proof", "release.not_post_quantum"]
    )


def test_forging_classical_keys_in_a_mixed_team_achieves_only_the_documented_attacks(
    count: Callable[..., int],
) -> None:
    reached = explore_fully(MIXED_LIFETIMES, count) + explore_fully(MIGRATIONS, count)

    assert_reached(
        reached,
        [
            *GRANTED_IN_LIFETIMES,
            *WEAKNESSES,
            *("release.not_post_quantum", "trust update: release.not_post_quantum"),
            "a post-quantum proof after a classical first root",
        ],
    )


def test_forging_mldsa_gains_nothing_in_a_mixed_organization(count: Callable[..., int]) -> None:
    runs = (
        ceremonies(Algorithm.MLDSA, KeyMix.MIXED, 7, 420),
        lifetimes(Algorithm.MLDSA, KeyMix.MIXED, 1, 10),
        lifetimes(Algorithm.MLDSA, KeyMix.MIGRATING, 1, 10),
    )

    reached = sum((explore_fully(run, count) for run in runs), Counter[str]())

    assert_reached(reached, [*Forgery, *REFUSED_FILES, "a post-quantum proof", "release.not_post_quantum"])
    assert_forger_gained_nothing(reached)


DETECTIONS: Final = {
    "a stripped second signature passes": (HYBRID_CEREMONIES, 24),
    "the second signature is not checked": (HYBRID_CEREMONIES, 2),
    "the second key's digest is not compared": (HYBRID_CEREMONIES, 1),
    "a cosignature needs no ML-DSA line": (HYBRID_CEREMONIES, 6),
    "the ML-DSA line's time is not compared": (HYBRID_CEREMONIES, 6),
    "the ML-DSA line's signature is not checked": (HYBRID_CEREMONIES, 6),
    "the key line's digest is not compared": (HYBRID_CEREMONIES, 6),
    "V8 omits the policy": (MIXED_CEREMONIES, 1),
    "V8 omits the request's key": (MIXED_CEREMONIES, 9),
    "V8 omits the approvers": (MIXED_CEREMONIES, 3),
    "V8 omits the witnesses": (MIXED_CEREMONIES, 6),
    "V8 takes the time from classical witnesses": (MIXED_CEREMONIES, 6),
    "post_quantum_required is ignored": (MIXED_CEREMONIES, 1),
    "V8 omits the roots": (MIGRATIONS, 0),
    "V8 omits the status": (MIGRATIONS, 0),
    "V8 omits the status's witnesses": (MIXED_LIFETIMES, 0),
    "V8 omits the status's roots and policy": (MIGRATIONS, 0),
    "trust update ignores post_quantum_required": (MIGRATIONS, 0),
    "the first signature of a hybrid key is not checked": (MLDSA_CEREMONIES, 1),
    "the Ed25519 line of a hybrid witness is not checked": (MLDSA_CEREMONIES, 6),
}
"""For each planted bug, the run that must find it, and the seed to try first because it found it before."""


@pytest.mark.parametrize("name", planted_bugs.BUGS)
def test_the_default_run_finds_a_planted_bug(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    run, first = DETECTIONS[name]
    planted_bugs.BUGS[name].plant(monkeypatch)

    with pytest.raises(AssertionError, match=r"^broken promise"):
        run.explore(sorted(range(run.seeds), key=lambda seed: seed != first))
