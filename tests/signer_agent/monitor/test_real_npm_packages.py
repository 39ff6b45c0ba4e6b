# SPDX-License-Identifier: Apache-2.0
"""Checks that the metadata of real npm tarballs, and what ``npm publish`` writes, cause no false alarm."""

import json
import subprocess
from copy import deepcopy
from pathlib import Path
from typing import Final
from urllib.request import Request, urlopen

import pytest

from quorumseal.interop.npm_metadata import integrity_of
from quorumseal.record.severity import Severity
from quorumseal.statements.policy_settings import Target
from signer_agent.monitor.findings import Status
from signer_agent.monitor.npm import find_difference, read_packument
from tests.harness.documents import subject
from tests.harness.web import page, serving
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.monitor.in_memory_monitor import monitor_of, org_with_targets
from tests.signer_agent.publisher.harness import build_tarball, require, run_program, running_verdaccio

pytestmark = pytest.mark.slow

PACKAGES: Final = "axios chalk debug esbuild husky mkdirp react-redux rimraf semver ws"
"""Together, these have programs, install scripts, and optional and peer dependencies."""
VERSIONS_PER_PACKAGE: Final = 10


def download(url: str) -> bytes:
    with urlopen(Request(url, headers={"Accept": "application/json"}), timeout=60) as response:  # noqa: S310
        return bytes(response.read())


@pytest.mark.deep("npm")
def test_the_metadata_of_real_tarballs_causes_no_critical_finding(tmp_path: Path) -> None:
    require("npm")
    registry = subprocess.check_output(["npm", "config", "get", "registry"], text=True).strip().rstrip("/")
    served = dict[str, bytes]()
    # The sampled versions are served from loopback, because the others would be reported as unapproved.
    with serving(lambda request: page(served[request.split()[1].partition("?")[0]])) as address:
        url = f"http://{address}"
        names = PACKAGES.split()
        targets = [
            Target(name=name, product=name, files=("*.tgz",), location=f"npm:{name} {url}") for name in names
        ]
        org = org_with_targets(targets)
        fields = set[str]()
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
        run_monitor = monitor_of(org, tmp_path, url)
        report = run_monitor()
    assert fields >= {"bin", "peerDependencies", "optionalDependencies", "install", "postinstall"}
    assert [finding.text for finding in report.having(Severity.CRITICAL)] == []
    assert [row.status for row in report.rows if not row.item.tag] == [Status.APPROVED] * 100


@pytest.mark.deep("extended")
def test_what_npm_publish_rewrites_is_accepted_but_similar_changes_are_not(tmp_path: Path) -> None:
    dependencies = {"a": "acme/a", "b": "https://github.com/acme/b#v1", "c": "git@github.com:acme/c.git"}
    scripts = {"postinstall": "./node_modules/.bin/build all"}
    path = build_tarball(
        tmp_path, dependencies=dependencies, bundleDependencies=["d"], scripts=scripts, bin="./index.js"
    )
    with running_verdaccio(tmp_path / "npm") as registry:
        registry.log_in(tmp_path)
        run_program(tmp_path, "npm", "publish", path)
        document = json.loads(registry.call("@acme%2fwidget"))

    def difference(field: str, **changes: str) -> str:
        changed = deepcopy(document)
        changed["versions"]["1.0.0"][field] |= changes
        return find_difference(
            next(read_packument(json.dumps(changed).encode(), registry.url)), path.read_bytes()
        )

    assert not difference("dependencies")
    for source in (
        "mallory/a",
        "acme/a#other",
        "gitlab:acme/a",
        "https://githubxcom/acme/a",
        "./acme/a",
        "*",
    ):
        assert difference("dependencies", a=source).endswith("in: dependencies")
    assert difference("dependencies", d="mallory/d").endswith("in: dependencies")
    assert difference("dependencies", e="*").endswith("in: dependencies")
    assert difference("scripts", postinstall="./node_modules/.bin/../build all").endswith("in: scripts")


@pytest.mark.parametrize("spelling", ["bundledDependencies", "bundleDependencies", None])
def test_metadata_that_drops_the_bundled_dependencies_differs(spelling: str | None) -> None:
    manifest = {"name": "widget", "version": "1.0.0", "dependencies": {"inner": "^1.0.0"}}
    tarball = tgz(entry("package/package.json", json.dumps({**manifest, "bundledDependencies": ["inner"]})))
    dist = {"tarball": "https://npm.acme.example/widget/-/widget.tgz", "integrity": integrity_of(tarball)}
    served = {**manifest, "dist": dist, **({spelling: ["inner"]} if spelling else {})}
    document = json.dumps({"name": "widget", "versions": {"1.0.0": served}}).encode()
    difference = find_difference(next(read_packument(document, "https://npm.acme.example/")), tarball)
    assert difference.endswith("in: bundledDependencies") if spelling is None else not difference


@pytest.mark.parametrize("empty", [[], False, None])
def test_an_empty_list_under_the_other_spelling_of_the_bundled_dependencies_differs(empty: object) -> None:
    manifest = {"name": "widget", "version": "1.0.0", "bundledDependencies": ["inner"]}
    tarball = tgz(entry("package/package.json", json.dumps(manifest)))
    dist = {"tarball": "https://npm.acme.example/widget/-/widget.tgz", "integrity": integrity_of(tarball)}
    served = {**manifest, "dist": dist, "bundleDependencies": empty}
    document = json.dumps({"name": "widget", "versions": {"1.0.0": served}}).encode()
    difference = find_difference(next(read_packument(document, "https://npm.acme.example/")), tarball)
    assert difference.endswith("in: bundleDependencies")


@pytest.mark.parametrize("flag", [True, False, 0, ""])
def test_metadata_that_makes_npm_ignore_the_approved_lock_file_differs(flag: object) -> None:
    manifest = {"name": "widget", "version": "1.0.0"}
    tarball = tgz(
        entry("package/package.json", json.dumps(manifest)), entry("package/npm-shrinkwrap.json", "{}")
    )
    dist = {"tarball": "https://npm.acme.example/widget/-/widget.tgz", "integrity": integrity_of(tarball)}
    served = {**manifest, "dist": dist, "_hasShrinkwrap": flag}
    document = json.dumps({"name": "widget", "versions": {"1.0.0": served}}).encode()
    difference = find_difference(next(read_packument(document, "https://npm.acme.example/")), tarball)
    assert not difference if flag else difference.endswith("in: _hasShrinkwrap")


@pytest.mark.parametrize("flag", [[], {}])
def test_an_empty_value_that_javascript_takes_for_true_announces_a_shrinkwrap(flag: object) -> None:
    manifest = {"name": "widget", "version": "1.0.0"}
    tarball = tgz(entry("package/package.json", json.dumps(manifest)))
    dist = {"tarball": "https://npm.acme.example/widget/-/widget.tgz", "integrity": integrity_of(tarball)}
    served = {**manifest, "dist": dist, "_hasShrinkwrap": flag}
    document = json.dumps({"name": "widget", "versions": {"1.0.0": served}}).encode()
    difference = find_difference(next(read_packument(document, "https://npm.acme.example/")), tarball)
    assert difference.endswith("in: _hasShrinkwrap")
