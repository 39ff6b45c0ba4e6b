# SPDX-License-Identifier: Apache-2.0
"""Real release histories, which ``false_alarms --histories`` replays through a coordinator.

Each history has every release of a period in the order of publication, so it includes prereleases and
backports. Never remove a release to avoid a finding.
"""

import re
import shlex
from collections import Counter
from pathlib import Path
from typing import Any

from benchmarks.reviews import create_organization, fetch_or_exit, sign_despite_warnings, warnings_in
from quorumseal.frozen import Frozen
from tests.harness.process_org import ProcessOrg


class History(Frozen):
    """Consecutive releases of a package, each of which has one file of every kind."""

    name: str
    kinds: tuple[str, ...]
    versions: str
    """The versions in the order of publication, separated by whitespace."""
    true_findings: tuple[tuple[str, str], ...] = ()
    """The version and code of each critical finding that was verified against the real packages."""

    @property
    def product(self) -> str:
        return self.name.rpartition(":")[2]


HISTORIES = (
    History(
        name="urllib3",
        kinds=("wheel", "sdist"),
        versions="""
            1.26.15 2.0.0a4 2.0.0 2.0.1 2.0.2 1.26.16 2.0.3 2.0.4 2.0.5 1.26.17 2.0.6 2.0.7 1.26.18
            2.1.0 2.2.0 2.2.1 2.2.2 1.26.19 1.26.20 2.2.3
        """,
    ),
    History(
        name="express",
        kinds=("npm",),
        versions="4.19.1 5.0.0-beta.2 4.19.2 5.0.0-beta.3 4.20.0 5.0.0 4.21.0 4.21.1 5.0.1 4.21.2",
    ),
    History(
        name="com.fasterxml.jackson.core:jackson-core",
        kinds=("jar", "pom"),
        versions="2.15.3 2.16.0-rc1 2.16.0 2.16.1 2.15.4 2.17.0-rc1 2.16.2 2.17.0 2.17.1",
    ),
    History(name="info.picocli:picocli", kinds=("jar", "pom"), versions="4.7.4 4.7.5 4.7.6 4.7.7"),
    History(
        name="com.fasterxml.jackson.core:jackson-databind",
        kinds=("jar", "pom"),
        versions="2.18.1 2.18.2 2.18.3 2.18.4",
    ),
    History(name="com.google.code.gson:gson", kinds=("jar", "pom"), versions="2.12.1 2.13.0 2.13.1 2.13.2"),
    History(name="vite", kinds=("npm",), versions="6.1.0 6.1.1 6.2.0-beta.1 6.2.0 6.2.1 6.2.2 6.2.3 6.1.2"),
)


def replay_histories(team: ProcessOrg, downloads: Path, only: str | None) -> bool:
    """Print the review of each release, and return whether every critical finding is known to be true."""
    histories = [history for history in HISTORIES if only in (None, history.name, history.product)]
    create_organization(team, [history.product for history in histories])
    reviews = passed = warned = 0
    for history in histories:
        for version in history.versions.split():
            review = _release(team, history, version, downloads)
            _print_review(history, version, review)
            findings = review["findings"]
            reviews += 1
            passed += not any(_is_unverified_alarm(history, version, finding) for finding in findings)
            warned += any(finding["severity"] == "warning" for finding in findings)
    print(f"{passed} of {reviews} reviews have no unverified critical finding, and {warned} have a warning")
    return reviews > 0 and passed == reviews


def _release(team: ProcessOrg, history: History, version: str, downloads: Path) -> Any:
    """Request and approve a release, and return the first approver's review with its diff."""
    files = [str(fetch_or_exit(kind, history.name, version, downloads)) for kind in history.kinds]
    release = f"{history.product}@{version}"
    sign_despite_warnings(team, "alice", f"request {release} {shlex.join(files)}")
    review = team.run("bob", f"review {release} --diff --json").json
    for approver in ("bob", "carol"):
        sign_despite_warnings(team, approver, f"approve {release}")
    return review


def _is_unverified_alarm(history: History, version: str, finding: Any) -> bool:
    return finding["severity"] == "critical" and (version, finding["code"]) not in history.true_findings


def _print_review(history: History, version: str, review: Any) -> None:
    baseline = "none"
    for finding in review["findings"]:
        if finding["code"] == "baseline":
            (baseline,) = re.findall(r"(\S+), approved by", finding["message"])

    signs = Counter[str]()
    for file in review["diff"]["files"]:
        for hunk in file["hunks"]:
            signs.update(line["sign"] for line in hunk)

    print(f"{history.product:18}{version:14}baseline {baseline:14}{signs['+'] + signs['-']:7,} changed lines")
    for finding in warnings_in(review["findings"]):
        label = (
            "UNVERIFIED critical" if _is_unverified_alarm(history, version, finding) else finding["severity"]
        )
        print(f"      {label} {finding['code']}: {finding['message']}: {finding['details'][:3]}", flush=True)
