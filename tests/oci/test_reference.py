# SPDX-License-Identifier: Apache-2.0
"""Tests for parsing image references in the form that ``docker pull`` accepts."""

import pytest

from quorumseal.oci.reference import read_reference
from tests.harness.database_org import refuses

DIGEST = "sha256:" + "a" * 64


@pytest.mark.parametrize(
    ("text", "host", "repository", "wanted"),
    [
        ("alpine", "docker.io", "library/alpine", "latest"),
        ("acme/widget:1.0", "docker.io", "acme/widget", "1.0"),
        ("registry.acme.example/widget", "registry.acme.example", "widget", "latest"),
        ("localhost/widget:1", "localhost", "widget", "1"),
        ("buildhost:5000/team/widget:1.0", "buildhost:5000", "team/widget", "1.0"),
        ("[::1]:5000/widget", "[::1]:5000", "widget", "latest"),
        (f"127.0.0.1:5000/widget:1.0@{DIGEST}", "127.0.0.1:5000", "widget", DIGEST),
    ],
)
def test_image_references_are_parsed_with_dockers_defaults(
    text: str, host: str, repository: str, wanted: str
) -> None:
    found = read_reference(text)
    assert found.host == host
    assert found.repository == repository
    assert found.tag_or_digest == wanted
    assert read_reference(str(found)) == found


@pytest.mark.parametrize(
    "text",
    ["", "Widget", "widget:", "a//b", "../widget", "widget@sha256:00", "https://a.example/b", "a" * 256],
)
def test_malformed_image_references_are_refused(text: str) -> None:
    with refuses("image.reference"):
        read_reference(text)
