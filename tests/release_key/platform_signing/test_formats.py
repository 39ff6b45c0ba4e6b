# SPDX-License-Identifier: Apache-2.0
"""Tests ``docs/examples/sign`` with the real signing tools and verifiers."""

import pytest

from tests.release_key.platform_signing.formats import FORMATS
from tests.release_key.platform_signing.harness import find_missing, open_workshop
from tests.release_key.platform_signing.releases import Releases


@pytest.mark.slow
def test_standard_tools_verify_approved_packages_and_unapproved_ones_are_never_signed() -> None:
    """This is a single test, because every pytest worker would rebuild a shared fixture."""
    if missing := find_missing(FORMATS):
        pytest.skip(f"native signatures, for lack of {', '.join(missing)}")
    with open_workshop() as workshop:
        workshop.prepare(FORMATS)
        releases = Releases(workshop)
        releases.sign()
        for package_format in FORMATS:
            workshop.check_verifier(package_format)
        releases.check_errors()
