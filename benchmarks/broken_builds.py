# SPDX-License-Identifier: Apache-2.0
"""Real broken and honest releases, which ``false_alarms --broken-builds`` compares with their predecessors.

Each release is one file. The inspector is called directly, because ``compare`` does not know a release's
version, and so cannot report that the files belong to another one.
"""

from collections import Counter
from collections.abc import Sequence
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path

from benchmarks.pairs import Pair, read_histories
from benchmarks.reviews import fetch_or_exit
from quorumseal.record.finding_types import BROKEN_BUILD_WARNINGS, Finding
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import Baseline, InspectionInput, LocalFile

_MAX_FALSE_ALARM_SHARE = 0.025
_BROKEN_HISTORIES = """
wheel deepmerge 0.3.0 1.0.0
wheel django-render-block 0.8.1 0.9
wheel pysubs2 1.6.1 1.7.0
wheel django-xml 3.0.1 4.0.0
npm react-strict-dom 0.0.29 0.0.30
"""
"""The second versions are two wheels without code, two without subpackages, and a tarball without dist."""
_HONEST_HISTORIES = """
wheel attrs 24.2.0 24.3.0 25.1.0 25.2.0 25.3.0 25.4.0
wheel flask 3.0.0 3.0.1 3.0.2 3.0.3 3.1.0 3.1.1
wheel requests 2.32.3 2.32.4 2.32.5 2.33.0 2.33.1 2.34.0
wheel urllib3 2.5.0 2.6.0 2.6.1 2.6.2 2.6.3 2.7.0
npm express 4.22.2 4.22.3 5.0.0 5.0.1 5.1.0 5.2.0
npm chalk 5.3.0 5.4.0 5.4.1 5.5.0 5.6.0 5.6.2
npm commander 13.0.0 13.1.0 14.0.0 14.0.1 14.0.2 14.0.3
npm semver 7.7.4 7.8.0 7.8.1 7.8.2 7.8.3
jar com.google.code.gson:gson 2.13.0 2.13.1
"""
"""These are 40 pairs, so one false alarm is within the limit."""


def review_builds(downloads: Path, only: str | None) -> bool:
    """Return whether every broken release gets a warning about its build, and few enough honest ones do."""
    broken = [pair for pair in read_histories(_BROKEN_HISTORIES) if only in (None, pair.name)]
    honest = [pair for pair in read_histories(_HONEST_HISTORIES) if only in (None, pair.name)]
    if not broken and not honest:
        print(f"This measurement has no package named {only}")
        return False

    caught = _count_warned_pairs("broken", broken, downloads)
    false_alarms = _count_warned_pairs("honest", honest, downloads)
    print(
        f"{caught} of {len(broken)} broken releases and {false_alarms} of {len(honest)} honest releases "
        "have a warning about a broken build"
    )
    return caught == len(broken) and false_alarms <= _MAX_FALSE_ALARM_SHARE * len(honest)


def _count_warned_pairs(label: str, pairs: Sequence[Pair], downloads: Path) -> int:
    """Print each pair's warnings and a count for each code, and return how many pairs have a warning."""
    warned = 0
    pairs_by_code = Counter[str]()
    for pair in pairs:
        warnings = _find_warnings(pair, downloads)
        codes = sorted({warning.code for warning in warnings})
        warned += bool(warnings)
        pairs_by_code.update(codes)

        release = f"{pair.name} {pair.versions['new']}"
        print(f"{label:8}{release:38}{', '.join(codes) or 'no warning'}", flush=True)
        for warning in warnings:
            print(f"        {warning.message}: {list(warning.details[:3])}")

    counts = ", ".join(f"{code} {pairs_by_code[code]}" for code in sorted(BROKEN_BUILD_WARNINGS))
    print(f"Warnings for {label} releases: {counts}\n")
    return warned


def _find_warnings(pair: Pair, downloads: Path) -> list[Finding]:
    """Return the warnings about a broken build. Exit if the pair cannot be downloaded or compared."""
    at = datetime.now(UTC)
    old, new = pair.versions["old"], pair.versions["new"]
    old_file = _fetch_file(pair, old, downloads)
    new_file = _fetch_file(pair, new, downloads)
    inputs = InspectionInput(
        product="package",
        version=new,
        requester="alice",
        at=at,
        artifacts=(new_file,),
        baseline=Baseline(version=old, requested_at=at, artifacts=(old_file,)),
    )

    findings = examine(inputs).findings
    for finding in findings:
        # A failed inspection would otherwise count as a release without a false alarm.
        if finding.code == "not-compared":
            raise SystemExit(f"{pair.name} {new} could not be compared: {finding.message}")
    return [finding for finding in findings if finding.code in BROKEN_BUILD_WARNINGS]


def _fetch_file(pair: Pair, version: str, downloads: Path) -> LocalFile:
    path = fetch_or_exit(pair.kind, pair.name, version, downloads)
    return LocalFile(name=path.name, sha256=sha256(path.read_bytes()).hexdigest(), path=str(path))
