# SPDX-License-Identifier: Apache-2.0
"""By what a store finds entries.  ``state`` labels an entry only with what it counts for."""

from typing import Final

POLICIES: Final = "policies"
LOGS: Final = "logs"
"""The first entry of each."""
COMMITS: Final = "commits"
STATUSES: Final = "statuses"
BLOCKS: Final = "blocks"
COSIGNATURES: Final = "cosignatures"


def ceremony(request: str) -> str:
    """Its chain, its declarations, the cosignatures of its commit, and a policy that cut it short."""
    return f"ceremony {request}"


def statement(digest: str) -> str:
    """A request, decision or declaration, where it counts."""
    return f"statement {digest}"


def requests(product: str, version: str) -> str:
    return f"requests {product} {version}"


def releases(product: str | None = None) -> str:
    """The first request for each version."""
    return f"releases {product}" if product else "releases"


def failures(key_id: str) -> str:
    """The aborts of the requests that a key signed."""
    return f"failures {key_id}"


def released(product: str, version: str | None = None) -> str:
    """The commits of releases, break-glass among them; of a version in any case, as file systems see it."""
    return f"released {product} {version.lower()}" if version else f"released {product}"


def break_glass(product: str) -> str:
    """Their commits."""
    return f"break-glass {product}"


def revocations(product: str | None = None) -> str:
    """The commits of revocations and holds."""
    return f"revocations {product}" if product else "revocations"


def head(digest: str) -> str:
    """The commit after which the outcomes had this head."""
    return f"head {digest}"


def policy(digest: str) -> str:
    return f"policy {digest}"


def origin(name: str) -> str:
    """The first entry of a log."""
    return f"origin {name}"


def tree(root: bytes) -> str:
    """The last entry of a tree, if a cosignature of that tree could help."""
    return f"tree {root.hex()}"
