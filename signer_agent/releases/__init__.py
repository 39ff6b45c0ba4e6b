# SPDX-License-Identifier: Apache-2.0
"""Implements ``show``, ``wait``, ``fetch``, and ``submit``, and the helpers that all release commands share.

Every release command runs in a ``command_context.CommandContext``, which combines the signer's agent with
the command's output, and uses ``release_argument`` to work out which request the user means.
``release_history`` looks up a product's other releases, ``last_reviewed`` remembers which request the signer
last saw, and ``bundle_download`` downloads and verifies bundles and status files. ``confirmations`` waits
for a rejection, hold, revocation, or policy to be confirmed, and says who has yet to receive it. Its
report includes ``late_objections`` and ``policy_cautions``. ``stop_reminder`` decides when other screens warn
about an unconfirmed stop.

The screens themselves are drawn by ``quorumseal.terminal``.

A module's tests are in the file of the same name in ``tests/signer_agent/releases``, unless its docstring
names others.
"""
