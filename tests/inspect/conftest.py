# SPDX-License-Identifier: Apache-2.0
from tests.signer_agent.releases.conftest import people, pytest_configure

__all__ = ["people", "pytest_configure"]
