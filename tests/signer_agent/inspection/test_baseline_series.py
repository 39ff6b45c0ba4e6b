# SPDX-License-Identifier: Apache-2.0
"""A version selects the series of its baseline. Below, "*" marks an install script, and "!" a revocation."""

import pytest

from quorumseal.kernel.documents import Subject
from tests.harness.cli_org import CliOrg
from tests.harness.documents import subject
from tests.signer_agent.inspection.releases import package

pytestmark = [pytest.mark.inspected, pytest.mark.slow]
TEN_RELEASES = " ".join(f"2.0.{patch}" for patch in range(10))


def build(people: CliOrg, marked_version: str) -> tuple[str, tuple[Subject]]:
    version = marked_version.rstrip("*!")
    data = package(version, postinstall="node bad.js") if "*" in marked_version else package(version)
    people.build(data, f"widget-{version}.tgz")
    return version, (subject(f"widget-{version}.tgz", data),)


@pytest.mark.parametrize(
    ("history", "requested", "baseline", "warnings"),
    [
        ("1.0.0 2.0.0", "1.0.1", "1.0.0", "lower-version"),
        ("1.0.0 2.0.0 1.0.1", "2.0.1", "2.0.0", ""),
        ("1.0.0 2.0.0 1.0.1", "3.0.0", "2.0.0", ""),
        ("2.0.0-rc1 2.0.0-rc2 1.0.1", "2.0.0", "2.0.0-rc2", ""),
        ("2.0.0 3.0.0-rc1 2.0.1", "2.0.2", "2.0.1", ""),
        ("1.0.0 1.0.1! 2.0.0", "1.0.2", "1.0.0", "lower-version"),
        ("2026-12-30 2026-12-31", "2027-01-02", "2026-12-31", ""),
        (f"1.0.0 {TEN_RELEASES}", "1.0.1", "2.0.9", "lower-version"),
        # The requester tries to bring back a script that a later release has removed.
        ("7c1d2e0* 3fa9b11", "8be04d2*", "3fa9b11", "install-script"),
        ("2.0.0* 2.0.1 1.0.1", "2.0.0.1*", "2.0.1", "install-script"),
        ("2.0.0* 2.1.0 1.0.1", "2.0.1*", "2.0.0", "lower-version"),
        ("1.0.0* 2.0.0 1.5.0!", "1.5.1*", "1.0.0", "lower-version"),
        ("2.0* 3 1.0.1", "3.1*", "1.0.1", "install-script"),
        # This risk is documented: the higher series never got the fix, and was not revoked.
        ("2.0.0* 3.0.0-rc1* 2.0.1", "3.0.0*", "3.0.0-rc1", ""),
    ],
)
def test_a_release_is_compared_with_the_last_approved_release_of_its_series(
    people: CliOrg, history: str, requested: str, baseline: str, warnings: str
) -> None:
    for marked_version in history.split():
        version, artifacts = build(people, marked_version)
        people.org.release(version, artifacts=artifacts)
        if "!" in marked_version:
            people.org.release(version, "revoke", artifacts=artifacts)
    version, artifacts = build(people, requested)
    people.org.submit_request(version=version, artifacts=artifacts)

    findings = people.run("bob", f"review widget@{version} --json").json["findings"]

    (chosen,) = (finding["message"] for finding in findings if finding["code"] == "baseline")
    assert chosen.startswith(f"The previous release is {baseline},")
    warned = [finding["code"] for finding in findings if finding["severity"] in ("warning", "critical")]
    assert warned == warnings.split()


@pytest.mark.parametrize(("abandoned", "requested"), [("1.0.0*", "1.0.1*"), ("3.0.0-rc1*", "3.0.0*")])
def test_an_abandoned_series_restores_no_script(people: CliOrg, abandoned: str, requested: str) -> None:
    for marked in (abandoned, *(f"2.0.{patch}" for patch in range(10))):
        version, artifacts = build(people, marked)
        people.org.release(version, artifacts=artifacts)
    version, artifacts = build(people, requested)
    people.org.submit_request(version=version, artifacts=artifacts)

    findings = people.run("bob", f"review widget@{version} --json").json["findings"]
    assert "install-script" in [f["code"] for f in findings if f["severity"] in ("warning", "critical")]
