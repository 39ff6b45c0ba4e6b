# SPDX-License-Identifier: Apache-2.0
"""Tests the policy settings that ``coordinator init`` drafts: ``status_url`` and the targets' publishers."""

import pytest

from quorumseal.errors import FormatError
from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.statements.policy_settings import PolicySettings
from tests.harness.publishers import PYPI


def read_settings(url: str) -> PolicySettings:
    return PolicySettings.read(FieldReader({**PolicySettings().to_json(), "status_url": url}))


def test_a_target_without_a_publisher_adds_nothing_to_the_set_of_publishers() -> None:
    targets = PYPI, replace(PYPI, name="manual-upload", publisher=None)
    assert PolicySettings(targets=targets).publishers == {PYPI.publisher}


def test_an_https_url_is_accepted() -> None:
    url = "https://releases.acme.example:8443/bundles/status.json"
    assert read_settings(url).status_url == url


@pytest.mark.parametrize(
    "url",
    [
        "http://acme.example/status.json",
        "https://acme.example@other.example/status.json",
        "https://acme.example/status.json?token=secret",
        "https://\u0430cme.example/status.json",
        "https://acme.example/status.json\n",
    ],
)
def test_a_url_that_could_leak_a_secret_or_mislead_a_reader_is_rejected(url: str) -> None:
    with pytest.raises(FormatError, match="status_url must look like"):
        read_settings(url)
