# SPDX-License-Identifier: Apache-2.0
"""Turns a Git server's list of references into items.

Git looks for a name such as ``v1`` in ``refs/``, ``refs/tags/``, ``refs/heads/``, and ``refs/remotes/``. Any
reference can therefore stand in for a tag, so each one that is not a tag is treated like a branch.
"""

import hashlib
import re
from collections.abc import Iterator
from typing import Final

from signer_agent.monitor.items import Item

_LINE: Final = re.compile(r"^(?:0000)?[0-9a-f]{4}([0-9a-f]{40,64}) (refs/[^\0\n]+)", re.MULTILINE)
_MADE_BY_FORGE: Final = re.compile(r"refs/(pull|pull-requests|merge-requests|pipelines|changes)/\d+(/.*)?")
"""A forge makes these for each pull request or build, so they could exceed the limit on items."""
_MISLEADING_NAME: Final = re.compile(
    r"""
    HEAD | (refs|tags|heads)/.*  # This is also the name of another reference.
    | [0-9a-fA-F]{40,64}         # This is also a commit ID.
    | .*[\s\ufeff\ufffd].*       # npm cuts a name at Unicode spaces, and reads invalid bytes as U+FFFD.
    """,
    re.VERBOSE,
)
"""Even a name that nobody asks for can mislead, because npm clones a commit by any name that points to it."""


def read_references(text: str) -> Iterator[Item]:
    """Yield the tags first, so that a flood of branches cannot push them past the limit on items."""
    # An annotated tag is followed by its commit, which has the same name with a suffix.
    commits = {reference.removesuffix("^{}"): commit for commit, reference in _LINE.findall(text)}

    for reference in sorted(commits, key=lambda reference: not reference.startswith("refs/tags/")):
        if not _MADE_BY_FORGE.fullmatch(reference):
            yield _make_item(reference, commits[reference])


def _make_item(reference: str, commit: str) -> Item:
    short_name = _shorten(reference)
    is_tag = reference.startswith("refs/tags/")
    if is_tag:
        name = short_name
    elif reference.startswith("refs/heads/"):
        name = f"branch {short_name}"
    else:
        name = f"reference {reference}"

    is_misleading = reference.startswith("refs/replace/") or _MISLEADING_NAME.fullmatch(short_name)
    return Item(
        name=name,
        fingerprint=commit,
        sha256=hashlib.sha256(f"{commit}\n".encode()).hexdigest(),
        version=short_name,
        tag=short_name,
        is_branch=not is_tag,
        problem="it can stand in for another reference or a commit" if is_misleading else "",
    )


def _shorten(reference: str) -> str:
    """Return the shortest name under which Git finds a reference."""
    if reference.startswith("refs/remotes/"):
        return reference.removeprefix("refs/remotes/").removesuffix("/HEAD")
    return re.sub(r"^refs/(tags/|heads/)?", "", reference)
