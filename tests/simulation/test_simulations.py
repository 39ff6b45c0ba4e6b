# SPDX-License-Identifier: Apache-2.0
"""Checks that no simulation violates a guarantee, and that they cover both verdicts and all event types."""

import ast
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.simulation import ceremonies, consumers, oracle
from tests.simulation.scenario import RandomScenario, assert_reached, explore


@pytest.mark.slow
def test_a_hostile_coordinator_achieves_only_documented_attacks_and_honest_releases_verify(
    count: Callable[..., int],
) -> None:
    reached = explore(ceremonies.play, range(count(150, deep=20_000)))

    assert_reached(
        reached,
        [
            *ceremonies.Attack,
            *(f"witnessed {action}" for action in ("release", "break-glass", "revoke", "hold")),
            *("accepted", "root.quorum", "request.invalid", "quorum.short", "release.lapsed"),
            *("ceremony.chain", "ceremony.cancelled", "ceremony.vetoed"),
            *("statement.signature", "statement.passkey", "statement.time"),
            *("log.proof", "log.witnesses", "policy.expired", "request.expired"),
            "granted: stolen laptops and a changed page release",
            "granted: a fork hides a veto",
            "granted: stolen witnesses hide a veto",
            "granted: stolen witnesses complete an expired request",
        ],
    )


@pytest.mark.slow
def test_old_keys_allow_only_documented_attacks_and_honest_releases_verify_for_years(
    count: Callable[..., int],
) -> None:
    reached = explore(consumers.play, range(count(12, deep=1_000)))

    assert_reached(
        reached,
        [
            *("departure", "theft", "lost log", "renewal", "accepted", "a forgery is refused"),
            *("a stale draft is refused", "a new log that forgets is refused"),
            *("a true status is passed over", "a forged status opens", "a forged status is passed over"),
            *("the trust file knows a later root", "the trust file knows a later policy"),
            *("status.missing", "status.stale", "policy.expired", "policy.fork", "log.fork"),
            *("it is revoked", "it is held", "a release lifts a revocation", "it was lost with a log"),
            *("it needed a revoked key", "it needed a revoked witness"),
            *("a break-glass has ended", "the people of a break-glass have left"),
            "granted: a fresh status is too old to know a revocation",
            "granted: with stolen witnesses, a revocation is hidden",
            "granted: a quorum of its time, against old files",
            "granted: the previous policy's quorum, with stolen witnesses",
            "granted: a retired root's quorum",
        ],
    )


def test_the_oracle_imports_only_itself_and_the_standard_library() -> None:
    directory = Path(oracle.__file__).parent
    files = [
        *directory.rglob("*.py"),
        directory.parent / "__init__.py",
        directory.parent.parent / "__init__.py",
    ]
    nodes = [node for file in files for node in ast.walk(ast.parse(file.read_text()))]
    imported = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    imported |= {node.module or "." for node in nodes if isinstance(node, ast.ImportFrom)}

    foreign = {name for name in imported if name.partition(".")[0] not in sys.stdlib_module_names}

    assert {".".join(name.split(".")[:3]) for name in foreign} == {oracle.__name__}


def test_a_violated_invariant_is_reported_with_its_seed_and_its_scenario_steps() -> None:
    def play(story: RandomScenario) -> None:
        story.tell("mallory approves alone")
        oracle.promise(False, "nobody releases alone")

    with pytest.raises(AssertionError, match="nobody releases alone") as failure:
        explore(play, [17])

    assert failure.value.__notes__ == ["The story of seed 17:\n  mallory approves alone"]
