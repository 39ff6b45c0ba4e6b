# SPDX-License-Identifier: Apache-2.0
"""Policy changes that interrupt the open requests of an in-memory organization."""

from typing import Any

from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from tests.harness.documents import names
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key

RELEASE_KEYS = (ReleaseKey(key=key("release"), products=names("widget")),)


def rotate_key(org: InMemoryOrg, name: str, **changes: Any) -> None:
    """Replace a member's signing keys with the key labeled ``NAME/2``."""
    signers = tuple(
        replace(member, keys=(key(f"{name}/2"),)) if member.name == name else member
        for member in org.state.policy.signers
    )
    org.change(signers=signers, **changes)


def rename_member(org: InMemoryOrg, name: str) -> None:
    """List a member's signing keys under the name ``NAME-2``."""
    signers = tuple(
        replace(member, name=f"{name}-2") if member.name == name else member
        for member in org.state.policy.signers
    )
    org.change(signers=signers)


def remove_member(org: InMemoryOrg, name: str, **changes: Any) -> None:
    org.change(signers=tuple(member for member in org.state.policy.signers if member.name != name), **changes)


def change_rule(org: InMemoryOrg, action: str, **changes: Any) -> None:
    rules = tuple(
        replace(rule, **changes) if rule.action == action else rule for rule in org.state.policy.rules
    )
    org.change(rules=rules)


def org_with_outdated_release() -> InMemoryOrg:
    """Return an organization whose release key refuses widget 1.0, because an approver has a new key."""
    org = InMemoryOrg(release_keys=RELEASE_KEYS)
    org.release(by="alice dan")
    rotate_key(org, "dan")
    return org
