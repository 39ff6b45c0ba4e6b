# SPDX-License-Identifier: Apache-2.0
"""Counts the monitor's requests to a real Verdaccio and a real pypiserver."""

from pathlib import Path

import pytest

from scripts.measurements.monitor import monitored_packages, requests_of_a_round


@pytest.mark.slow
def test_a_round_over_unchanged_packages_sends_one_request_per_package(tmp_path: Path) -> None:
    with monitored_packages(tmp_path, 50) as org:
        urls = requests_of_a_round(org)
    assert len(urls) == len(set(urls)) == 50
