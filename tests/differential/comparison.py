# SPDX-License-Identifier: Apache-2.0
"""Runs the Python and Go verifiers on the same inputs, and summarizes where they differ."""

from base64 import b64decode
from collections import Counter
from collections.abc import Callable, Iterable
from datetime import datetime
from functools import lru_cache
from typing import Final

from quorumseal.errors import QuorumsealError, exit_code_of
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.status_file import merge_statuses, open_status
from quorumseal.kernel.trust_file import read_trust
from quorumseal.kernel.verifier import VerificationInput, verify
from tests.differential.json_mutations import Json
from tests.differential.mutants import make_mutant
from tests.differential.scenarios import POST_QUANTUM

_open_status: Final = lru_cache(maxsize=200)(open_status)
"""Cached, because the function is pure and many mutants share the unchanged status file of their story."""


class VerifierResults(Frozen):
    """The results of both verifiers for the mutant that a seed produces."""

    seed: int
    places: tuple[str, ...]
    is_hybrid: bool
    python: Json
    go: Json


def judge_in_python(case: Json) -> Json:
    """Verify a case, and return the result in the Go verifier's format. Unexpected exceptions propagate."""
    files = (ArtifactFile(**{**file, "sha256": bytes.fromhex(file["sha256"])}) for file in case["files"])
    inputs = VerificationInput(
        files=tuple(files),
        product=case["product"] or None,
        version=case["version"] or None,
        renamed=case["renamed"],
        allow_break_glass=case["allow_break_glass"],
    )
    try:
        trust = replace(read_trust(b64decode(case["trust"])), status_url=None)  # offline
        statuses = [_open_status(b64decode(status), trust) for status in case["statuses"]]
        status = merge_statuses(statuses) if statuses else None
        release = verify(
            b64decode(case["bundle"]), trust, inputs, status=status, at=datetime.fromisoformat(case["at"])
        )
    except QuorumsealError as error:
        return {"exit": int(exit_code_of(error.code)), "code": error.code, "post_quantum": False}
    return {"exit": 0, "code": "", "post_quantum": release.is_post_quantum}


def verdict_of(result: Json) -> str:
    """Return a verifier's result in the form that ``STORIES`` uses."""
    return POST_QUANTUM if result["post_quantum"] else str(result["code"])


def compare(seeds: Iterable[int], judge_in_go: Callable[[Json], Json]) -> list[VerifierResults]:
    judgements = []
    for seed in seeds:
        mutant = make_mutant(seed)
        try:
            python = judge_in_python(mutant.case)
            go = judge_in_go(mutant.case)
        except Exception as defect:
            defect.add_note(f"make_mutant({seed}) repeats it")
            raise
        judgements.append(
            VerifierResults(
                seed=seed, places=mutant.places, is_hybrid="hybrid" in mutant.story, python=python, go=go
            )
        )
    return judgements


def describe(judgements: list[VerifierResults]) -> str:
    answers = Counter(verdict_of(results.python) or "verified" for results in judgements)
    unlike = [results for results in judgements if results.python != results.go]
    kinds: dict[str, list[int]] = {}
    for disagreement in unlike:
        python = verdict_of(disagreement.python)
        go = verdict_of(disagreement.go)
        kind = f"{python or 'verified'} in Python, {go or 'verified'} in Go"
        kinds.setdefault(kind, []).append(disagreement.seed)
    hybrid = sum(results.is_hybrid for results in judgements)
    exits = sum(results.python["exit"] != results.go["exit"] for results in unlike)
    return "\n".join(
        (
            f"{len(judgements):,} mutants, {hybrid:,} of them hybrid",
            f"{exits} differ in exit code, {len(unlike) - exits} only in error code or post_quantum",
            *(f"{len(seeds):7,} {kind}; seeds {seeds[:5]}" for kind, seeds in sorted(kinds.items())),
            "Python's answers:",
            *(f"{number:7,} {code}" for code, number in answers.most_common()),
        )
    )
