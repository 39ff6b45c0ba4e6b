# SPDX-License-Identifier: Apache-2.0
"""Divides the long tests into parts, each of which ``.ci/run --deep PART`` runs by itself.

There are two kinds of long tests. A test with the marker ``deep("PART")`` runs only in a deep run. A search
runs every day, and tries many more cases in a deep run. A test is a search if it uses the ``count`` fixture
or Hypothesis, and it then belongs to the part ``searches`` unless a marker names another part.
"""

import os
from typing import Final

import pytest
from hypothesis import is_hypothesis_test, settings

PARTS: Final = (
    "act",
    "alerts",
    "benchmarks",
    "builders",
    "compose",
    "extended",
    "firefox",
    "guides",
    "installs",
    "kubernetes",
    "liveness",
    "model",
    "npm",
    "recovery",
    "registries",
    "searches",
    "signing-tools",
    "site",
    "systemd",
    "vet",
    "wine",
)
"""CONTRIBUTING.md describes each part, and ``.ci/run`` lists the programs that it needs."""
MAX_SEARCH_SECONDS: Final = 2 * 3600

IS_DEEP_RUN: Final = bool(os.environ.get("QUORUMSEAL_DEEP"))
"""A test module must not import this, because a test that depends on it might belong to no part."""


def choose_size(everyday: int, *, deep: int) -> int:
    """Return the size of a search in this run. Tests get this function from the ``count`` fixture."""
    return deep if IS_DEEP_RUN else everyday


def max_examples(everyday: int, *, deep: int) -> settings:
    """Return a decorator that sets how many examples Hypothesis tries."""
    return settings(max_examples=choose_size(everyday, deep=deep))


def is_search(test: pytest.Function) -> bool:
    """Return whether a test grows in a deep run. A parameter that is named ``count`` is not the fixture."""
    parameters = test.callspec.params if hasattr(test, "callspec") else {}
    return "count" in set(test.fixturenames) - set(parameters) or is_hypothesis_test(test.function)


def find_part(test: pytest.Function) -> str | None:
    """Return the part that a test belongs to, or None if a deep run would only repeat the everyday test.

    Raises:
        pytest.UsageError: The test may be a long test that no part would run.
    """
    if {"IS_DEEP_RUN", "choose_size"} & vars(test.module).keys():
        raise pytest.UsageError(
            f"{test.nodeid} must use the deep marker or the count fixture to be in a part."
        )
    marker = test.get_closest_marker("deep")
    if marker is None:
        return "searches" if is_search(test) else None
    if len(marker.args) != 1 or marker.args[0] not in PARTS:
        raise pytest.UsageError(f"The deep marker of {test.nodeid} must name a part: {', '.join(PARTS)}.")
    return str(marker.args[0])
