# SPDX-License-Identifier: Apache-2.0
"""Checks that the real metadata of 100 real npm tarballs causes no false alarm."""

import json
from pathlib import Path
from typing import Final
from urllib.request import Request, urlopen

import pytest

from quorumseal.record.severity import Severity
from quorumseal.rules.policy_settings import Target
from quorumseal_addons.monitor.findings import Status
from quorumseal_addons.monitor.items import Location
from quorumseal_addons.monitor.readers import registry_url
from tests.conftest import DEEP
from tests.harness.documents import subject
from tests.harness.web import page, serving
from tests.monitor.in_memory_monitor import MonitoredOrg
from tests.registries.harness import require

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not DEEP, reason="This test runs only with --deep.")]

PACKAGES: Final = "axios chalk debug esbuild husky mkdirp react-redux rimraf semver ws"
"""Together, these have programs, install scripts, and optional and peer dependencies."""
VERSIONS_PER_PACKAGE: Final = 10


def download(url: str) -> bytes:
    with urlopen(Request(url, headers={"Accept": "application/json"}), timeout=60) as response:  # noqa: S310
        return bytes(response.read())


def test_the_metadata_of_real_tarballs_causes_no_critical_finding(tmp_path: Path) -> None:
    require("npm")
    registry, served = registry_url(Location.parse("npm:chalk")), dict[str, bytes]()
    # The sampled versions are served from loopback, because the others would be reported as unapproved.
    with serving(lambda request: page(served[request.split()[1].partition("?")[0]])) as address:
        url, names = f"http://{address}", PACKAGES.split()
        targets = [
            Target(name=name, product=name, files=("*.tgz",), location=f"npm:{name} {url}") for name in names
        ]
        org, fields = MonitoredOrg(tmp_path, targets, url), set[str]()
        for name in names:
            versions = list(json.loads(download(f"{registry}/{name}"))["versions"].items())
            sample = dict(versions[:: len(versions) // VERSIONS_PER_PACKAGE][:VERSIONS_PER_PACKAGE])
            for version, manifest in sample.items():
                file_name = f"{name}-{version}.tgz"
                tarball = served[f"/{file_name}"] = download(manifest["dist"]["tarball"])
                manifest["dist"]["tarball"] = f"{url}/{file_name}"
                org.release(version, product=name, artifacts=(subject(file_name, tarball),))
                fields |= {*manifest, *manifest.get("scripts", ())}
            served[f"/{name}"] = json.dumps({"versions": sample, "dist-tags": {"latest": version}}).encode()
        report = org.check()
    assert fields >= {"bin", "peerDependencies", "optionalDependencies", "install", "postinstall"}
    assert [finding.text for finding in report.having(Severity.CRITICAL)] == []
    assert [row.status for row in report.rows if not row.seen.item.tag] == [Status.APPROVED] * 100
