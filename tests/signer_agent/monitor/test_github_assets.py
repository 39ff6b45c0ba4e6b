# SPDX-License-Identifier: Apache-2.0
"""Tests the monitor against an imitation of GitHub's releases API, with bundles and signatures as assets."""

import hashlib
import json
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from typing import Any, Final

import pytest

from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.proofs.signatures.encodings import decode_base64
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.record.severity import Severity
from quorumseal.release_key.platform_statement import write_statement
from quorumseal.release_key.signatures import _PLACEHOLDER_SIGNATURE, files_of, messages_of
from quorumseal.statements.policy_settings import Target
from signer_agent.monitor.check import Report
from signer_agent.monitor.command import _cells
from signer_agent.monitor.findings import Status
from tests.harness.documents import names, subject
from tests.harness.keys import key, secret
from tests.harness.web import page, serving
from tests.signer_agent.monitor.in_memory_monitor import MonitoredOrg

BUNDLE: Final = "widget@1.0.quorumseal.json"
STATEMENT: Final = "widget@1.0.signed-copies.json"
SIGNED: Final = b"1.0 with an Authenticode signature"


class GitHub:
    """Serves one release per page, and redirects each download, as GitHub does."""

    org: MonitoredOrg

    def __init__(self) -> None:
        self.url, self.has_digests, self.downloads, self.is_storage_down = "", True, 0, False
        self.releases: dict[str, dict[str, bytes]] = {}
        self.unfinished: set[str] = set()
        self._ids: dict[tuple[str, str, bytes], int] = {}
        self._next_id = count(1)

    def answer(self, request: str) -> list[bytes]:
        path = request.split()[1]
        if path.startswith("/storage/"):
            self.downloads += 1
            data = next(data for (_, _, data), number in self._ids.items() if path == f"/storage/{number}")
            return page(b"", 503) if self.is_storage_down else page(data)
        if "/assets/" in path:
            assert "application/octet-stream" in request
            return page(b"", 302, f"Location: {self.url}/storage/{path.rpartition('/')[2]}")
        number = int(path.partition("&page=")[2] or 1)
        tag, files = list(self.releases.items())[number - 1]
        assets = [self._describe(tag, name, data) for name, data in files.items()]
        address = f"{self.url}/repositories/1/releases?per_page=100&page="
        link = f'Link: <{address}1>; rel="first"' + f', <{address}{number + 1}>; rel="next"' * (
            number < len(self.releases)
        )
        return page(json.dumps([{"tag_name": tag, "draft": False, "assets": assets}]).encode(), header=link)

    def _describe(self, tag: str, name: str, data: bytes) -> dict[str, Any]:
        number, is_uploaded = (
            self._ids.setdefault((tag, name, data), next(self._next_id)),
            name not in self.unfinished,
        )
        return {
            "url": f"{self.url}/repos/acme/widget/releases/assets/{number}",
            "id": number,
            "name": name,
            "state": "uploaded" if is_uploaded else "starter",
            "digest": f"sha256:{hashlib.sha256(data).hexdigest()}"
            if self.has_digests and is_uploaded
            else None,
        }

    def start(self, directory: Path, release_key: str = "release") -> Request:
        """Create the organization, and publish widget 1.0 with its bundle and signatures."""
        location = f"github:acme/widget {self.url}"
        targets = [
            Target(name=name, product=name, files=(f"{name}.exe",), location=location)
            for name in ("gadget", "widget")
        ]
        keys = (ReleaseKey(key=key(release_key), products=names("gadget widget")),)
        self.org = MonitoredOrg(directory, targets, self.url, release_keys=keys)
        return self.publish("1.0", release_key)

    def publish(self, version: str, release_key: str = "release", product: str = "widget") -> Request:
        """Approve a version, and upload everything that belongs to it."""
        name, content = f"{product}.exe", f"{product} {version}".encode()
        request = self.org.release(version, product=product, artifacts=(subject(name, content),))
        bundle = {f"{product}@{version}.quorumseal.json": self.org.bundle(request)}
        self.releases[f"v{version}"] = {name: content, **bundle, **self.signatures(request, release_key)}
        return request

    def signatures(self, request: Request, label: str) -> dict[str, bytes]:
        arguments = "acme", request, self.org.state.policy, secret(label).public
        return files_of(
            *arguments, {message: secret(label).sign(message) for message in messages_of(*arguments)}
        )

    def sign_for_platform(self, request: Request, label: str = "release") -> None:
        statement = write_statement(request, [subject("widget.exe", SIGNED)], secret(label))
        self.releases["v1.0"] |= {"widget.exe": SIGNED, STATEMENT: statement}


@pytest.fixture(params=["with digests", "without digests"])
def github(request: pytest.FixtureRequest) -> Iterator[GitHub]:
    server = GitHub()
    server.has_digests = request.param == "with digests"
    with serving(server.answer) as address:
        server.url = f"http://{address}"
        yield server


def unapproved(report: Report) -> set[str]:
    found = {row.seen.item.name for row in report.rows if row.status is not Status.APPROVED}
    assert len(report.having(Severity.CRITICAL)) == len(report.findings) == len(found)
    return found


@pytest.mark.parametrize("release_key", ["release", "release/p256"])
def test_bundles_and_signatures_on_all_pages_are_accepted_and_downloaded_only_in_the_first_round(
    github: GitHub, tmp_path: Path, release_key: str
) -> None:
    github.start(tmp_path, release_key)
    github.publish("2.0", release_key)
    report = github.org.check()
    assert (len(report.rows), unapproved(report)) == (22, set())
    github.downloads = 0
    assert (unapproved(github.org.check()), github.downloads) == (set(), 0)


def test_appended_bytes_make_every_companion_unapproved(github: GitHub, tmp_path: Path) -> None:
    github.sign_for_platform(github.start(tmp_path))
    github.releases["v1.0"] = {name: data + b"\n" for name, data in github.releases["v1.0"].items()}
    assert len(unapproved(github.org.check())) == 12


def test_files_from_another_key_are_unapproved(github: GitHub, tmp_path: Path) -> None:
    request = github.start(tmp_path)
    github.releases["v1.0"] |= github.signatures(request, "mallory")
    github.sign_for_platform(request, "mallory")
    expected = github.releases["v1.0"].keys() - {BUNDLE, "SHA256SUMS"}
    assert unapproved(github.org.check()) == {f"v1.0/{name}" for name in expected}


def test_the_placeholder_signature_is_not_accepted(github: GitHub, tmp_path: Path) -> None:
    github.start(tmp_path)
    github.releases["v1.0"]["SHA256SUMS.sig"] = _PLACEHOLDER_SIGNATURE
    assert unapproved(github.org.check()) == {"v1.0/SHA256SUMS.sig"}


def test_valid_files_under_another_tag_or_name_are_unapproved(github: GitHub, tmp_path: Path) -> None:
    github.start(tmp_path)
    github.publish("2.0")
    old = github.releases["v1.0"]
    moved = {name: old[name] for name in (BUNDLE, "SHA256SUMS", "SHA256SUMS.asc", "vsa.intoto.jsonl")}
    moved |= {"widget@2.0.quorumseal.json": old[BUNDLE], "install.sh": old["release-key.pem"]}
    github.releases["v2.0"] |= moved
    github.releases["v3.0"] = {BUNDLE: old[BUNDLE]}
    assert unapproved(github.org.check()) == {f"v3.0/{BUNDLE}", *(f"v2.0/{name}" for name in moved)}


def test_unsigned_additions_to_a_bundle_or_a_statement_are_unapproved(github: GitHub, tmp_path: Path) -> None:
    github.sign_for_platform(github.start(tmp_path))
    files = github.releases["v1.0"]
    payload = decode_base64(json.loads(files[STATEMENT])["payload"])
    envelope = join_envelopes(sign_payload(payload, secret(label)) for label in ("release", "mallory"))
    files[STATEMENT] = canonical_json(envelope.to_json())
    files[BUNDLE] = canonical_json(json.loads(files[BUNDLE]) | {"notes": {"run": "this"}})
    assert unapproved(github.org.check()) == {f"v1.0/{name}" for name in (BUNDLE, STATEMENT, "widget.exe")}


def test_a_platform_signed_file_is_reported_by_the_release_key_even_if_it_is_uploaded_later(
    github: GitHub, tmp_path: Path
) -> None:
    github.sign_for_platform(github.start(tmp_path))
    del github.releases["v1.0"]["widget.exe"]
    assert not unapproved(github.org.check())
    github.releases["v1.0"] |= {"widget.exe": SIGNED, "setup.exe": SIGNED}
    report = github.org.check()
    assert unapproved(report) == {"v1.0/setup.exe"}
    reported = [row for row in map(_cells, report.rows) if row["reason"] == "reported by the release key"]
    assert [(row["name"], row["release"]) for row in reported] == [("v1.0/widget.exe", "widget@1.0")]
    # A key that is no longer listed may have been stolen, so its earlier statements no longer count.
    github.org.change(release_keys=())
    assert unapproved(github.org.check()) == {"v1.0/setup.exe", "v1.0/widget.exe"}


@pytest.mark.parametrize("was_seen_before", [True, False])
def test_only_the_installable_files_of_a_revoked_release_are_critical(
    github: GitHub, tmp_path: Path, was_seen_before: bool
) -> None:
    request = github.start(tmp_path)
    files = github.releases["v1.0"]
    # Another product has a valid release with the same version at this location, which must excuse nothing.
    github.publish("1.0", product="gadget")
    github.releases["v1.0"] = files
    github.sign_for_platform(request)
    if was_seen_before:
        assert not unapproved(github.org.check())
    github.org.release("1.0", "revoke", artifacts=request.artifacts)
    (finding,) = github.org.check().findings
    assert "widget.exe" in finding.text
    assert "was revoked, but is still served" in finding.text
    del files["widget.exe"]
    assert not github.org.check().findings


def test_a_failed_download_of_a_bundle_is_incomplete_and_not_critical(github: GitHub, tmp_path: Path) -> None:
    github.start(tmp_path)
    github.is_storage_down = True
    assert [finding.severity for finding in github.org.check().findings] == [Severity.UNKNOWN]
    github.is_storage_down = False
    assert not unapproved(github.org.check())


def test_an_unfinished_upload_causes_no_finding(github: GitHub, tmp_path: Path) -> None:
    github.start(tmp_path)
    github.unfinished = {"widget.exe"}
    assert not unapproved(github.org.check())
    github.unfinished = set()
    assert not unapproved(github.org.check())
