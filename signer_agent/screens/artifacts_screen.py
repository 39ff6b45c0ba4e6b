# SPDX-License-Identifier: Apache-2.0
"""Draws each artifact's name and digest, and whose copy the agent hashed.

Artifacts without a copy of the signer's own come first: the requester chose both the request and the copy, so
their match proves nothing.
"""

from collections.abc import Sequence

from quorumseal.artifacts.finder import ArtifactHolder, HashedArtifact
from quorumseal.rules.statements.statements import Subject
from quorumseal.terminal import Foreign, Mark, Screen
from quorumseal.terminal.foreign_text import as_word, visible_name
from quorumseal.terminal.layout import GAP, columns, pad
from signer_agent.review.review import Review

_MAX_REPEATED_NAMES = 3


def draw_artifacts(screen: Screen, review: Review) -> None:
    """Draw all artifacts, grouped by their folder."""
    requester, groups = review.request.statement.context.signer, dict[tuple[str, str], list[Subject]]()
    for subject in review.request.statement.subjects:
        found = review.findings.found.get(subject.name)
        groups.setdefault((_kind_of(found), _place_of(subject, found)), []).append(subject)
    for kind, place in sorted(groups, key=lambda group: [*_KINDS].index(group[0])):
        mark, says = _KINDS[kind]
        own = mark is Mark.DONE
        screen.line(f"  {says.format(requester=requester)}", *([Foreign(place)] if own else []))
        if place and not own:
            screen.quote(place)
        _draw_group(screen, review, mark, groups[kind, place])


_KINDS = {
    "other": (Mark.FAILED, "OTHER BYTES than asked for are here:"),
    "missing": (Mark.WARNING, "Not checked on this machine:"),
    ArtifactHolder.REQUESTER: (
        Mark.UNKNOWN,
        "Fetched from where {requester} says, and the digest matches; you have no copy:",
    ),
    ArtifactHolder.SIGNER: (Mark.DONE, "The same bytes as your own copy:"),
    ArtifactHolder.LOG: (Mark.DONE, "The same bytes as"),
}
"""Mark and heading of each group, in the order of drawing."""


def _kind_of(found: HashedArtifact | None) -> str:
    if found is None:
        return "missing"
    return found.holder if found.matches else "other"


def _place_of(subject: Subject, found: HashedArtifact | None) -> str:
    """Return the folder of a file that has its own name, else the artifact's full place."""
    if subject.uri or found is None:
        return subject.uri
    return "this folder" if found.source == subject.name else found.source.removesuffix(f"/{subject.name}")


def _draw_group(screen: Screen, review: Review, mark: Mark, subjects: Sequence[Subject]) -> None:
    width = max(columns(visible_name(subject.name)) for subject in subjects)
    beside = 2 * len(GAP) + width + len(GAP) + len(subjects[0].digest) <= screen.look.width
    for subject in subjects:
        found = review.findings.found.get(subject.name)
        digest = found.digest if found else subject.digest
        if beside:
            screen.item(mark, f"{pad(visible_name(subject.name), width)}  {digest}")
        else:
            screen.item(mark, visible_name(subject.name))
            screen.line(f"    {digest}")
        if mark is Mark.FAILED:
            screen.line("    and not, as asked for,")
            screen.line(f"    {subject.digest}")
        for line in review.findings.notes.get(subject.name, ()):
            screen.line("   ", Foreign(line, 200))


def draw_without_copy(screen: Screen, review: Review) -> None:
    """Repeat which artifacts the signer has no copy of: the list above may have left the screen."""
    found = review.findings.found
    names = [
        subject.name
        for subject in review.request.statement.subjects
        if subject.name not in found or found[subject.name].holder is ArtifactHolder.REQUESTER
    ]
    if names:
        more = len(names) - _MAX_REPEATED_NAMES
        listed = ", ".join(map(as_word, names[:_MAX_REPEATED_NAMES])) + (
            f" and {more} more" if more > 0 else ""
        )
        screen.item(Mark.UNKNOWN, f"You approve without a copy of your own: {listed}")
