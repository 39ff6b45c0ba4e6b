# SPDX-License-Identifier: Apache-2.0
from tests.signer_agent.conftest import people as people
