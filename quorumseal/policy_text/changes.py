# SPDX-License-Identifier: Apache-2.0
"""Describes the differences between two policies."""

from quorumseal.governance.policy_diff import PolicyChange


def change_text(change: PolicyChange) -> str:
    """Return a complete sentence that describes one change, such as "Remove the signer rita."."""
    return f"{change.about}: {change.text}"
