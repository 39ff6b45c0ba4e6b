# SPDX-License-Identifier: Apache-2.0
from collections import Counter
from collections.abc import Callable
from typing import Final

import pytest

from tests.differential.comparison import compare, describe, judge_in_python, verdict_of
from tests.differential.json_mutations import Json
from tests.differential.mutants import PLACES, play_honestly
from tests.differential.scenarios import POST_QUANTUM, STORIES

pytestmark = pytest.mark.slow

FAULTS_OF_DOCUMENTS: Final = (
    *("format.", "statement.", "root.", "policy.invalid"),
    *("ceremony.", "request.invalid", "quorum.short"),
)
"""The specification (section 6) allows verifiers to report different codes within this group."""


def test_both_verifiers_give_the_specified_verdict_for_each_scenario(
    judge_in_go: Callable[[Json], Json],
) -> None:
    for judge in judge_in_python, judge_in_go:
        assert {story: verdict_of(judge(play_honestly(story)[0])) for story in STORIES} == STORIES


@pytest.mark.parametrize("half", [0, 1], ids=["even seeds", "odd seeds"])
def test_the_python_and_go_verifiers_agree_on_mutated_inputs(
    half: int, judge_in_go: Callable[[Json], Json], count: Callable[..., int]
) -> None:
    judgements = compare(range(half, count(800, deep=100_000), 2), judge_in_go)
    print(describe(judgements))  # noqa: T201 - the figures, which -rP shows

    assert [results for results in judgements if results.python["exit"] != results.go["exit"]] == []
    unlike = [
        (results.seed, verdict_of(results.python), verdict_of(results.go))
        for results in judgements
        if results.python != results.go
    ]
    assert [
        disagreement
        for disagreement in unlike
        if not all(code.startswith(FAULTS_OF_DOCUMENTS) for code in disagreement[1:])
    ] == []

    # Agreement is cheap where all mutants fail in one way.
    answers = Counter(verdict_of(results.python) for results in judgements)
    assert answers[""] + answers[POST_QUANTUM] > len(judgements) * 0.15
    assert min(answers[""], answers[POST_QUANTUM]) > len(judgements) * 0.05
    assert max(answers.values()) < len(judgements) * 0.35
    assert len(answers) >= count(30, deep=40), "There are 38 error codes and two kinds of acceptance."
    assert {place for results in judgements for place in results.places} == PLACES.keys()
