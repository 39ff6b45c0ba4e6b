# SPDX-License-Identifier: Apache-2.0
"""The agent home directory, which contains everything that one agent stores for one organization.

The directory holds the settings (``agent.toml``), the pinned root of trust (``agent-trust.json``), the
replica of the log, and usually the keys. ``home.AgentHome`` locates these files, and reads and writes the
first two.
"""
