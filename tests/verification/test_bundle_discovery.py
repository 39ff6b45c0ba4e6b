# SPDX-License-Identifier: Apache-2.0
"""Tests which bundle ``verify`` selects, and which bundle file names it rejects as misleading."""

import os

import pytest

from quorumseal.verification import bundle_discovery
from tests.harness.consumer_dir import BUNDLE, ConsumerDir
from tests.harness.documents import GOOD, subject


def test_the_bundle_option_is_required_if_no_bundle_is_next_to_the_artifact(downloads: ConsumerDir) -> None:
    downloads.put("elsewhere/widget.tar.gz", GOOD)
    assert downloads.answer("elsewhere/widget.tar.gz") == (3, "bundle.missing")
    assert downloads.answer(f"elsewhere/widget.tar.gz --bundle {BUNDLE}") == (0, None)


def test_a_bundle_is_selected_among_several_by_hash_product_and_version(downloads: ConsumerDir) -> None:
    acme = downloads.acme
    downloads.put(
        "widget@0.9.quorumseal.json", acme.release(version="0.9", artifacts=(subject(content=b"old"),))
    )
    downloads.put("widget@1.1.quorumseal.json", acme.release(version="1.1"))
    downloads.put("gadget@1.1.quorumseal.json", acme.release(product="gadget", version="1.1"))

    def chosen(options: str) -> object:
        return downloads.verify(f"widget.tar.gz --json {options}").json["bundle"]

    assert chosen("") == "gadget@1.1.quorumseal.json"
    assert chosen("--product widget") == BUNDLE
    assert chosen("--product widget --version 1.1") == "widget@1.1.quorumseal.json"
    assert downloads.answer("widget.tar.gz --version 0.9") == (3, "artifact.other")
    assert downloads.answer("widget.tar.gz --version 2.0") == (3, "bundle.missing")


@pytest.mark.parametrize("name", ["widget.zip", 'a "quoted" näme'])
def test_a_modified_artifact_is_matched_to_its_bundle_by_name_and_refused(
    downloads: ConsumerDir, name: str
) -> None:
    downloads.put("other.quorumseal.json", downloads.acme.release(artifacts=(subject(f"dist/{name}", b"x"),)))
    downloads.put(name, b"changed")
    assert downloads.answer(f"'{name}'") == (3, "artifact.other")


def test_a_fully_approved_bundle_is_preferred_to_a_break_glass_bundle(downloads: ConsumerDir) -> None:
    downloads.put("a.quorumseal.json", downloads.acme.release("alice carol", action="break-glass"))
    assert downloads.verify("widget.tar.gz --allow-break-glass --json").json["provisional"] is False


def test_if_all_bundles_fail_the_error_of_the_first_by_name_is_reported(downloads: ConsumerDir) -> None:
    emergency = downloads.acme.release("alice carol", action="break-glass")
    downloads.put(BUNDLE, downloads.bundle + b"\n")
    first = downloads.put("a.quorumseal.json", emergency)
    assert downloads.answer() == (6, "release.provisional")
    first.rename(first.with_name("z.quorumseal.json"))
    assert downloads.answer() == (3, "format.malformed")


def test_a_damaged_bundle_that_sorts_first_does_not_hide_a_revocation(downloads: ConsumerDir) -> None:
    downloads.put("a.quorumseal.json", downloads.bundle[:-9])
    downloads.acme.release(action="revoke")
    downloads.put("status.json", downloads.acme.status())
    assert downloads.answer() == (4, "release.revoked")


def test_a_stray_file_in_a_directory_is_refused_by_name(downloads: ConsumerDir) -> None:
    downloads.put("a.quorumseal.json", downloads.acme.release(version="2", artifacts=(subject("b", b"b"),)))
    downloads.put("dist/widget.tar.gz", GOOD)
    downloads.put("dist/.DS_Store", b"Finder")
    assert downloads.answer("dist") == (3, "artifact.other")
    assert ".DS_Store is not part of widget 1.0" in downloads.verify("dist").text
    downloads.put("dist/widget.tar.gz", b"changed")
    assert downloads.answer("dist") == (3, "artifact.other")


def test_bundles_of_other_versions_do_not_count_toward_the_limit_on_bundles_tried(
    downloads: ConsumerDir,
) -> None:
    other = downloads.acme.release(version="11.0")  # It lists the same file, and its version contains "1.0".
    for number in range(bundle_discovery.MAX_BUNDLES_TRIED + 1):
        downloads.put(f"a{number}.quorumseal.json", other)
    assert downloads.answer("widget.tar.gz --version 1.0") == (0, None)


def test_junk_files_named_like_bundles_do_not_hide_a_valid_bundle(downloads: ConsumerDir) -> None:
    junk = [
        b"",
        b"[" * 999,
        b'"payload":"A"',
        downloads.bundle[:-9],
        downloads.bundle.replace(b'"sig":"', b'"sig":"AAAA'),
    ]
    for number, data in enumerate(junk):
        downloads.put(f"a{number}.quorumseal.json", data)
    os.mkfifo(downloads.directory / "pipe.quorumseal.json")
    (downloads.directory / "directory.quorumseal.json").mkdir()
    (downloads.directory / "loop.quorumseal.json").symlink_to("loop.quorumseal.json")
    assert downloads.answer() == (0, None)


@pytest.mark.parametrize(
    "limit", ["MAX_BUNDLES", "MAX_BUNDLES_TRIED", "MAX_BYTES_SEARCHED", "MAX_BYTES_TRIED"]
)
def test_the_bundle_option_is_required_once_a_search_limit_is_exceeded(
    downloads: ConsumerDir, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(bundle_discovery, limit, 2 * len(downloads.bundle) if "BYTES" in limit else 2)
    downloads.put("a.quorumseal.json", downloads.bundle)
    assert downloads.answer() == (0, None)
    downloads.put("b.quorumseal.json", downloads.bundle)
    assert downloads.answer() == (2, "usage.bundles")
    assert downloads.answer(f"widget.tar.gz --bundle {BUNDLE}") == (0, None)


@pytest.mark.parametrize(
    ("name", "is_honest"),
    [
        ("widget@1.0 (1).quorumseal.json", True),
        ("widget%401.0.quorumseal.json", True),
        ("widget@1.0@again.quorumseal.json", True),
        ("widget-v1.0.json", True),
        ("1.0.quorumseal.json", True),
        ("bundle.json", True),
        ("widget@2.0.quorumseal.json", False),
        ("widget%402.0.quorumseal.json", False),
        ("gadget@1.0.quorumseal.json", False),
        ("widget-1.0.1.json", False),
        ("widget-1x0.json", False),
    ],
)
def test_a_bundle_whose_file_name_states_another_release_is_refused(
    downloads: ConsumerDir, name: str, is_honest: bool
) -> None:
    downloads.put(name, downloads.bundle)
    assert downloads.answer(f"widget.tar.gz --bundle '{name}'") == (
        (0, None) if is_honest else (3, "release.other")
    )
    assert downloads.answer(f"widget.tar.gz --bundle '{name}' --renamed") == (0, None)
