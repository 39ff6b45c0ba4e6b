# SPDX-License-Identifier: Apache-2.0
"""The ``team`` commands, which add or remove a signer, or change a signer's roles or keys.

Each command asks for what is missing, and gets a consistent configuration from
``quorumseal.policy.team_changes``. It then proposes that configuration in the same way as ``policy edit``,
and the other administrators sign it with ``policy sign``.

``add`` and ``reset`` need keys that only the person can create. ``invitations`` invites that person, and
waits for their ``join``. ``arguments`` has the arguments and prompts that the commands share.
"""
