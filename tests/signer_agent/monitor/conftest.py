# SPDX-License-Identifier: Apache-2.0
"""Makes the ``world`` fixture available to the monitor's tests."""

from tests.signer_agent.monitor.fake_world import world

__all__ = ["world"]
