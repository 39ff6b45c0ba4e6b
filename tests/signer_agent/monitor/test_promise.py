# SPDX-License-Identifier: Apache-2.0
"""Tests the monitor's promise against random registry contents, lists, outages, and deletions of its cache.

``is_allowed`` states the promise in terms of what the test published, and uses none of the monitor's rules.
One monitor sees all the contents in turn, so the test also shows that no check affects a later one.
"""

import shutil
from collections.abc import Callable
from random import Random
from typing import NamedTuple, cast

import pytest

from quorumseal.record.severity import Severity
from quorumseal.statements.shipped_list import ItemKey, Label
from signer_agent.context import AgentContext
from signer_agent.monitor.check import Report, open_monitor
from signer_agent.monitor.npm import read_packument
from tests.signer_agent.monitor.fake_world import KINDS, MonitorHarness, Page, Registry, content_of, sha256

VALID = ("1.0.0", "1.1.0")
REVOKED = "2.0.0"
HELD = "2.1.0"
RELEASED = (*VALID, REVOKED, HELD)
# The target does not accept emergency releases.
EMERGENCY = "3.0.0"
REVOKED_EMERGENCY = "3.1.0"
STOPPED = (REVOKED, HELD, REVOKED_EMERGENCY)
REJECTED = "4.0.0"
VERSIONS = (*RELEASED, EMERGENCY, REVOKED_EMERGENCY, REJECTED, "6.6.6")


class Upload(NamedTuple):
    """A build that is served as a version, or under the tag ``latest``."""

    version: str
    build: str
    has_added_script: bool = False
    is_latest: bool = False


def is_allowed(kind: str, upload: Upload, label: Label | None, *, is_withdrawn: bool) -> bool:
    """Return whether a registry may serve an upload without a finding."""
    if label is Label.BAD:
        return is_withdrawn and kind == "npm"

    claims_no_version = kind == "oci" and upload.is_latest
    is_genuine = claims_no_version or (upload.build == upload.version and not upload.has_added_script)
    if is_genuine and upload.build in RELEASED:
        return upload.build in VALID or is_withdrawn
    if label is None:
        return False

    if upload.version in STOPPED and not claims_no_version:
        return is_withdrawn
    # npm lists no SHA-256, and only the versions of releases are downloaded.
    if upload.build in STOPPED and (kind != "npm" or upload.version in RELEASED):
        return is_withdrawn
    return True


def name_of(kind: str, upload: Upload) -> str:
    if upload.is_latest:
        return "tag latest" if kind == "npm" else "latest"
    return f"widget-{upload.version}-py3-none-any.whl" if kind == "pypi" else upload.version


def line_for(registry: Registry, upload: Upload) -> ItemKey:
    """Return how ``shipped.txt`` names an upload that the registry serves."""
    name = name_of(registry.kind, upload)
    if registry.kind != "npm":
        return registry.location, name, sha256(content_of(registry.kind, upload.build))
    fingerprints = dict(item.key for item in read_packument(registry.listing().body, registry.url))
    return registry.location, name, fingerprints[name]


def serve_random_uploads(registry: Registry, random: Random) -> list[Upload]:
    """Replace everything that a registry serves."""
    registry.builds = {}
    registry.metadata = {}
    registry.dist_tags = {}
    registry.withdrawn = set()
    uploads = []
    # Without the choice of only valid versions, a clean result would be rare.
    candidates = random.choice([VALID, VERSIONS, VERSIONS])
    for version in random.sample(candidates, random.randrange(1, len(candidates))):
        build = random.choice([version, version, version, "malware", random.choice(VERSIONS)])
        registry.publish(version, build)
        if registry.kind == "npm" and random.random() < 0.15:
            registry.metadata[version] = {"scripts": {"postinstall": "evil"}}
        if registry.kind != "oci" and random.random() < 0.4:
            registry.withdrawn.add(version)
        uploads.append(Upload(version, build, has_added_script=version in registry.metadata))

    if registry.kind != "pypi" and random.random() < 0.6:
        latest = uploads[0]._replace(is_latest=True)
        uploads.append(latest)
        if registry.kind == "npm":
            registry.dist_tags["latest"] = latest.version
        else:
            registry.publish("latest", latest.build)

    if registry.kind == "npm":
        absent = [version for version in VERSIONS if version not in registry.builds]
        registry.removed = random.sample(absent, random.randint(0, 1))
    return uploads


def start_organization(world: MonitorHarness, kind: str) -> Registry:
    registry = world.start(kind, *RELEASED)
    world.approve(registry, EMERGENCY, "break-glass")
    world.approve(registry, REVOKED_EMERGENCY, "break-glass")
    world.approve(registry, REVOKED_EMERGENCY, "revoke")
    world.approve(registry, REVOKED, "revoke")
    world.approve(registry, HELD, "hold")
    request = world.org.submit_request(version=REJECTED, artifacts=(registry.artifact(REJECTED),))
    world.org.reject(request, "carol")
    return registry


def list_at_random(
    world: MonitorHarness, registry: Registry, uploads: list[Upload], random: Random
) -> dict[Upload, Label]:
    """Adopt a list that labels some uploads, and that has lines which almost match the others."""
    labels = {}
    shipped = {}
    for upload in uploads:
        location, name, fingerprint = line_for(registry, upload)
        if random.random() < 0.5:
            labels[upload] = random.choice([Label.KEPT, Label.KEPT, Label.BAD])
            shipped[location, name, fingerprint] = labels[upload]
        else:
            shipped[f"{location}/other", name, fingerprint] = Label.KEPT
            shipped[location, "other", fingerprint] = Label.KEPT
            shipped[location, name, sha256(b"other")] = Label.KEPT

    for version in registry.removed:
        shipped[f"{registry.location}/other", version, sha256(b"removed")] = Label.BAD
        if random.random() < 0.3:
            labels[Upload(version, "removed")] = Label.BAD
            shipped[registry.location, version, sha256(b"removed")] = Label.BAD
    world.adopt_list(shipped)
    return labels


def names_to_report(registry: Registry, uploads: list[Upload], labels: dict[Upload, Label]) -> list[str]:
    names = []
    for upload in uploads:
        is_withdrawn = upload.version in registry.withdrawn and not upload.is_latest
        if not is_allowed(registry.kind, upload, labels.get(upload), is_withdrawn=is_withdrawn):
            names.append(name_of(registry.kind, upload).removeprefix("tag "))
    for version in registry.removed:
        if version not in RELEASED and Upload(version, "removed") not in labels:
            names.append(version)
    return sorted(names)


def reported_names(report: Report) -> list[str]:
    """Return the names in the critical findings, which start like "The tag latest of"."""
    return sorted(finding.text.split()[2] for finding in report.having(Severity.CRITICAL))


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_result_is_clean_only_if_every_item_is_approved_or_listed_whatever_the_cache_holds(
    world: MonitorHarness, kind: str, count: Callable[..., int]
) -> None:
    random = Random(kind)
    registry = start_organization(world, kind)
    context = cast(AgentContext, world)
    monitor = open_monitor(context)
    outcomes = set()

    for _ in range(count(100, deep=400)):
        uploads = serve_random_uploads(registry, random)
        labels = list_at_random(world, registry, uploads, random)
        if random.random() < 0.1:
            registry.break_listing(Page(status=500))
            assert [finding.severity for finding in monitor.check(context).findings] == [Severity.UNKNOWN]
            registry.overrides.clear()

        report = monitor.check(context)
        assert reported_names(report) == names_to_report(registry, uploads, labels), (uploads, labels)
        assert report.having(Severity.UNKNOWN) == []
        outcomes.add("critical" if report.findings else "clean")

        if random.random() < 0.15:
            shutil.rmtree(world.directory / "monitor-cache", ignore_errors=True)
            assert open_monitor(context).check(context) == report

    assert outcomes == {"critical", "clean"}
