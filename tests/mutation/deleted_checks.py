# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: T201 - a program, which prints
"""Delete one check at a time, and find out whether a test fails.

The run fails if tests catch fewer than 99% of the deleted checks, if a survivor has no explanation in
tests/mutation/survivors.toml, if an explanation there names no survivor, or if a test fails although no check
is deleted. tests/mutation/checks.py defines what counts as a check.

Deleting a check only matters to a test in which that check refuses. The tests therefore run once against an
instrumented copy of the project, which records the checks that refuse in each test. Then each check is
deleted for those tests only, starting with the fastest. A check is caught if a test reaches it and fails,
passes with the check restored, and fails again without it. A timeout or an import error catches nothing.

Results are cached in build/mutation. A result is reused until the check's file or the test's file changes.
A change elsewhere can also affect a result, so use --fresh for a figure that you want to publish.
"""

import argparse
import hashlib
import json
import sys
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path
from typing import Final

from docs.tools.project_files import list_project_files
from tests.mutation.checks import Check, instrument
from tests.mutation.worker import Outcome, Result, Worker, start_worker

PROJECT: Final = Path(__file__).parents[2]
PACKAGES: Final = (
    "quorumseal/statements/",
    "quorumseal/replay/",
    "quorumseal/rules/",
    "quorumseal/policy/",
    "signer_agent/releases/",
    "signer_agent/replica/",
    "signer_agent/requests/",
    "signer_agent/review/",
    "coordinator/api/",
    "coordinator/membership/",
    "coordinator/writer/",
    "auditor/",
)
TESTS: Final = (
    "tests/statements",
    "tests/replay",
    "tests/rules",
    "tests/policy",
    "tests/coordinator/api",
    "tests/coordinator/membership",
    "tests/coordinator/writer",
    "tests/coordinator/log",
    "tests/coordinator/artifacts",
    "tests/signer_agent/replica",
    "tests/signer_agent/releases",
    "tests/signer_agent/organization",
    "tests/auditor",
    "tests/compatibility/test_other_versions.py",
    "tests/ci/test_as_job.py",
    "tests/ci/test_escalation_stories.py",
    "tests/ci/test_hostile_escalations.py",
    "tests/ci/test_hostile_stops.py",
    "tests/ci/test_job_request_checks.py",
    "tests/ci/test_oidc_admission.py",
    "tests/oci/test_name_collisions.py",
    "tests/oci/test_requests.py",
    "tests/signer_agent/inspection/test_review.py",
)
"""The tests that are close to those packages. Adding others takes time, and can only raise the score."""
MIN_CAUGHT_SHARE: Final = 0.99
MAX_TEST_SECONDS: Final = 600
MIN_TIMEOUT_SECONDS: Final = 60


@dataclass
class Cache:
    """What earlier runs found out. A version is the digest of a file."""

    recorded_versions: dict[str, dict[str, str]] = field(default_factory=dict)
    """For each test file, its own version and those of the files with checks when its tests were recorded."""
    recordings: dict[str, tuple[float, list[str]]] = field(default_factory=dict)
    """For each test, its duration in seconds and the checks that refused."""
    attempts: dict[str, dict[str, tuple[str, bool]]] = field(default_factory=dict)
    """For each check and test, the versions of their files, and whether the test caught the deletion."""


class Campaign:
    """Finds a test for each check that fails when the check is deleted."""

    def __init__(self, worker: Worker, copy: Path, checks: Sequence[Check], cache_file: Path) -> None:
        self._worker = worker
        self._checks = checks
        self._cache_file = cache_file
        self._cache = Cache(**json.loads(cache_file.read_text())) if cache_file.exists() else Cache()
        paths = {check.path for check in checks} | {_file_of(test) for test in worker.tests}
        self._versions = {path: hashlib.sha256((copy / path).read_bytes()).hexdigest()[:16] for path in paths}
        self._passes_alone: dict[str, bool] = {}
        self.broken_tests: set[str] = set()
        """The tests that did not pass although no check was deleted."""

    def find_survivors(self) -> list[Check]:
        pending = [check for check in self._checks if not self._is_still_caught(check)]
        if pending:
            for file, tests in groupby(self._worker.tests, _file_of):
                self._record(file, list(tests), pending)
        print(f"Deleting {len(pending)} checks", file=sys.stderr)
        return [
            check
            for check in pending
            if not any(self._catches(test, check) for test in self.tests_refused_by(check))
        ]

    def tests_refused_by(self, check: Check) -> list[str]:
        """Return the tests in which the check refuses, starting with the fastest."""
        recordings = self._cache.recordings
        tests = [
            test for test in self._worker.tests if test in recordings and check.name in recordings[test][1]
        ]
        return sorted(tests, key=lambda test: recordings[test][0])

    def _is_still_caught(self, check: Check) -> bool:
        """Try the test that caught the check in an earlier run. This often avoids a new recording."""
        attempts = self._cache.attempts.get(check.name, {})
        tests = [
            test for test, (_, is_caught) in attempts.items() if is_caught and test in self._worker.tests
        ]
        return any(self._catches(test, check) for test in tests)

    def _record(self, file: str, tests: Sequence[str], pending: Sequence[Check]) -> None:
        recorded = self._cache.recorded_versions.get(file, {})
        relevant = {file, *(check.path for check in pending)}
        if all(recorded.get(path) == self._versions[path] for path in relevant):
            return
        print(f"Recording {file}", file=sys.stderr)
        for test, result in zip(tests, self._worker.run(tests, timeout=MAX_TEST_SECONDS), strict=True):
            if result.outcome not in (Outcome.PASSED, Outcome.SKIPPED):
                result = self._run_unchanged(test)
            self._cache.recordings[test] = (result.seconds, result.traced)
        if self.broken_tests.isdisjoint(tests):
            paths = {file, *(check.path for check in self._checks)}
            self._cache.recorded_versions[file] = {path: self._versions[path] for path in paths}
        self._save()

    def _catches(self, test: str, check: Check) -> bool:
        versions = self._versions[check.path] + self._versions[_file_of(test)]
        attempts = self._cache.attempts.setdefault(check.name, {})
        if test in attempts and attempts[test][0] == versions:
            return attempts[test][1]
        outcome = self._run_without(check, test)
        if outcome is Outcome.FAILED:
            if test not in self._passes_alone:
                self._run_unchanged(test)
            outcome = self._run_without(check, test) if self._passes_alone[test] else Outcome.INCONCLUSIVE
        if outcome is Outcome.INCONCLUSIVE:
            print(f"Inconclusive: {test} without {check.name}", file=sys.stderr)
        else:
            attempts[test] = (versions, outcome is Outcome.FAILED)
            self._save()
        return outcome is Outcome.FAILED

    def _run_unchanged(self, test: str) -> Result:
        (result,) = self._worker.run([test], timeout=MAX_TEST_SECONDS)
        self._passes_alone[test] = result.outcome is Outcome.PASSED
        if not self._passes_alone[test]:
            self.broken_tests.add(test)
        return result

    def _run_without(self, check: Check, test: str) -> Outcome:
        timeout = MIN_TIMEOUT_SECONDS + 5 * self._cache.recordings[test][0]
        (result,) = self._worker.run([test], deleted=check.name, timeout=timeout)
        if result.outcome is Outcome.FAILED and check.name not in result.traced:
            return Outcome.INCONCLUSIVE  # The test failed before it reached the deleted check.
        return result.outcome

    def _save(self) -> None:
        unfinished = self._cache_file.with_suffix(".new")
        unfinished.write_text(json.dumps(vars(self._cache)))
        unfinished.replace(self._cache_file)


def _file_of(test: str) -> str:
    return test.partition("::")[0]


def make_instrumented_copy(project: Path, copy: Path, packages: tuple[str, ...]) -> list[Check]:
    """Bring the copy up to date, and return its checks. Unchanged files keep their compiled bytecode."""
    paths = list_project_files(project)
    checks: list[Check] = []
    for path in paths:
        content = (project / path).read_bytes()
        target = copy / path
        if path.startswith(packages) and path.endswith(".py"):
            source, found = instrument(path, content.decode())
            content = source.encode()
            checks += found
        if not target.is_file() or target.read_bytes() != content:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            target.chmod((project / path).stat().st_mode)
    for removed in set(copy.rglob("*.py")) - {copy / path for path in paths}:
        removed.unlink()
    return checks


def find_problems(total: int, survivors: Sequence[Check], explanations: Mapping[str, str]) -> list[str]:
    """Return the reasons why a run with these survivors fails."""
    names = {check.name for check in survivors}
    problems = [
        f"This survivor needs a test or an explanation: {check.name}"
        for check in survivors
        if not explanations.get(check.name, "").strip()
    ]
    problems += [f"This explanation names no survivor: {name}" for name in explanations if name not in names]
    if total - len(survivors) < MIN_CAUGHT_SHARE * total:
        problems.append(f"Tests must catch at least {MIN_CAUGHT_SHARE:.0%} of the deleted checks.")
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="scripts/mutate --checks", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--fresh", action="store_true", help="discard the results of earlier runs")
    options = parser.parse_args()
    directory = PROJECT / "build" / "mutation"
    copy = directory / "project"
    cache_file = directory / "cache.json"
    log = directory / "pytest.log"
    if options.fresh:
        cache_file.unlink(missing_ok=True)
    checks = make_instrumented_copy(PROJECT, copy, PACKAGES)
    entries = tomllib.loads((copy / "tests/mutation/survivors.toml").read_text()).get("survivor", [])
    explanations = {entry["check"]: entry["reason"] for entry in entries}

    with start_worker(copy, ["-m", "not exploration", *TESTS], log) as worker:
        campaign = Campaign(worker, copy, checks, cache_file)
        survivors = campaign.find_survivors()

    caught = len(checks) - len(survivors)
    print(f"Tests caught {caught} of {len(checks)} deleted checks ({caught / len(checks):.1%}).")
    for check in survivors:
        errors = len(campaign.tests_refused_by(check))
        print(f"Survivor: {check.name} (line {check.line}, refuses in {errors} tests)")
    problems = find_problems(len(checks), survivors, explanations)
    problems += [
        f"This test fails with all checks in place: {test}" for test in sorted(campaign.broken_tests)
    ]
    print(*problems or ["Every survivor is explained in tests/mutation/survivors.toml."], sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
