# SPDX-License-Identifier: Apache-2.0
"""Looks into the artifacts and the evidence of a release, for the signer who is about to decide."""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.contents.changes import sort_changes
from quorumseal.artifacts.finder import Sources
from quorumseal.evidence.checks import CheckResult, count_tests, find_outcomes
from quorumseal.evidence.report import EvidenceFile, Topic
from quorumseal.rules.ceremony.ceremony import Ceremony
from quorumseal.rules.policy.policy import KINDS_OF_RELEASE
from quorumseal.rules.statements.statements import EVIDENCE_CHECKS, CheckOutcome, Request
from quorumseal.value import replace
from signer_agent.home.agent import Agent
from signer_agent.review.comparison import compare_release, copy_artifacts
from signer_agent.review.evidence_reports import FetchedEvidence, judge_provenance, read_evidence
from signer_agent.review.release_job import describe_jobs
from signer_agent.review.review import Review

_MIN_TESTS_LEFT: Final = 0.75
"""Of those of the last release: fewer must be explained."""
_MAX_ZONE_DIFFERENCE: Final = timedelta(days=1)
"""Many test reports do not name the zone of their time."""


def examine_release(agent: Agent, review: Review, sources: Sources) -> Review:
    """Return the review with what is new in the release, and what its evidence says."""
    # A person may take hours to decide: a terminal that is closed meanwhile must leave no copies behind.
    with closing(sources.copies):
        return (
            _examine(agent, review, sources) if review.request.statement.kind in KINDS_OF_RELEASE else review
        )


def _examine(agent: Agent, review: Review, sources: Sources) -> Review:
    files = copy_artifacts(review.findings.found, sources)
    judged = judge_release(agent, review, files)
    scripted = frozenset[str]().union(
        *(each.report.packages_with_scripts for each in judged.evidence if each.report is not None)
    )
    comparison = compare_release(agent, review, files, sources, scripted)
    last = comparison.last.request if comparison.last else None
    found = [*_find_unread("Evidence", judged.evidence), *describe_jobs(agent, judged, last)]
    if last is not None:
        found += [
            *_find_old_tests(last, judged.evidence),
            *_compare_tests(agent, last, judged.evidence),
        ]
    comparison = replace(comparison, changes=tuple(sort_changes([*found, *comparison.changes])))
    return replace(judged, comparison=comparison)


def _find_unread(what: str, evidence: Sequence[EvidenceFile]) -> Iterator[Change]:
    """Name the files that are withheld or unreadable, whatever the policy asks for: they may be bad news."""
    if names := tuple(f"{each.name}: {each.problem}" for each in evidence if each.report is None):
        yield Change(weight=Weight.QUESTION, text=f"{what} could not be read", names=names)


def _find_old_tests(last: Request, evidence: Sequence[EvidenceFile]) -> Iterator[Change]:
    """Name the test reports that existed before the last release, and so say nothing of this one."""
    known, at = {each.digest for each in last.evidence}, last.context.signed_at - _MAX_ZONE_DIFFERENCE
    old = [
        each.name
        for each in evidence
        if (report := each.report) is not None
        and report.topic is Topic.TESTS
        and (each.digest in known or (report.made_at is not None and report.made_at < at))
    ]
    if old:
        text = f"These tests ran before {last.version} was asked for"
        yield Change(weight=Weight.QUESTION, text=text, names=tuple(old))


def _compare_tests(agent: Agent, last: Request, evidence: Sequence[EvidenceFile]) -> Iterator[Change]:
    """Say if clearly fewer tests ran than for the last release, or if its report is not to be had."""
    now, reports = count_tests(evidence), [each for each in last.evidence if each.kind == Topic.TESTS]
    if now and reports:
        earlier = [each.file for each in read_evidence(agent, replace(last, evidence=tuple(reports)))]
        yield from _find_unread(f"The test report of {last.version}", earlier)
        before = count_tests(earlier)
        if now < before * _MIN_TESTS_LEFT:
            text = f"Clearly fewer tests ran than for {last.version}: {now:,} instead of {before:,}"
            yield Change(weight=Weight.QUESTION, text=text)


def judge_release(agent: Agent, review: Review, files: Mapping[str, Path]) -> Review:
    """Return the review with what the evidence says about ``files``, private copies of the artifacts."""
    found = read_evidence(agent, review.request.statement)
    checks = judge_evidence(review.ceremony, found, files, at=review.at)
    return replace(review, evidence=tuple(each.file for each in found), checks=checks)


def judge_evidence(
    ceremony: Ceremony, found: Sequence[FetchedEvidence], files: Mapping[str, Path], *, at: datetime
) -> tuple[CheckResult, ...]:
    """Return what evidence decides: each check that the policy asks for, and any other that failed."""
    request = ceremony.request.statement
    needed = ceremony.needed_checks([each.role for each in ceremony.quorum])
    artifacts = _find_digests(request, files)
    outcomes = find_outcomes(
        sorted(EVIDENCE_CHECKS),
        [each.file for each in found],
        artifacts,
        requester=request.context.signer,
        at=at,
        provenance=judge_provenance(
            found, artifacts, ceremony.policy.source_of(request.product), version=request.version
        ),
    )
    return tuple(each for each in outcomes if each.name in needed or each.outcome is CheckOutcome.FAIL)


def _find_digests(request: Request, files: Mapping[str, Path]) -> dict[str, frozenset[str]]:
    """Return the digests by which evidence may name each artifact: npm names packages by SHA-512."""
    digests = {subject.name: frozenset({subject.digest}) for subject in request.subjects}
    for name, path in files.items() if request.evidence else ():
        with path.open("rb") as file:
            digests[name] |= {f"sha512:{hashlib.file_digest(file, 'sha512').hexdigest()}"}
    return digests
