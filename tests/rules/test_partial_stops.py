# SPDX-License-Identifier: Apache-2.0
"""Tests when the stop of a shared file covers only part of a release."""

import pytest

from quorumseal.pages.release_list import badge_of
from tests.harness.documents import subject
from tests.harness.in_memory_org import InMemoryOrg

LICENSE = subject("LICENSE", b"license")
STOPPED_FILES = {"0.8": (subject(),), "0.9": (LICENSE,), "1.0": ()}


@pytest.mark.parametrize(
    ("stops", "is_partial"),
    [
        ({}, False),
        ({"0.9": "revoke"}, True),
        ({"0.9": "hold"}, True),
        ({"1.0": "hold", "0.9": "revoke"}, True),
        ({"1.0": "hold", "0.9": "hold"}, False),
        ({"0.9": "revoke", "1.0": "revoke"}, False),
        ({"0.8": "revoke", "0.9": "revoke"}, False),
    ],
)
def test_a_release_is_partly_stopped_unless_its_version_or_all_of_its_files_are_stopped(
    stops: dict[str, str], is_partial: bool
) -> None:
    org = InMemoryOrg()
    org.release(artifacts=(LICENSE, subject()))
    for version in "0.8", "0.9":
        org.release(version, artifacts=STOPPED_FILES[version])
    for version, action in stops.items():
        org.release(version, action, artifacts=STOPPED_FILES[version])

    assert org.record().verdict.partly_stopped is is_partial
    assert ("Partly" in repr(badge_of(org.record()))) is is_partial
