# SPDX-License-Identifier: Apache-2.0
"""Checks that a release made by ``quorumseal try`` cannot be mistaken for a real release."""

from pathlib import Path

from tests.harness.consumer_dir import BUNDLE, ConsumerDir


def test_a_demo_is_refused_unless_it_is_allowed_and_then_the_screen_says_so(tmp_path: Path) -> None:
    downloads = ConsumerDir(tmp_path)
    downloads.acme.change(notes={"drill": True})
    downloads.put(BUNDLE, downloads.acme.release())
    assert downloads.answer() == (3, "release.demo")
    allowed = downloads.verify("widget.tar.gz --allow-demo")
    assert allowed.exit == 0
    assert "! This is a demo" in allowed.text
