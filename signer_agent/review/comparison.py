# SPDX-License-Identifier: Apache-2.0
"""What is new in a release since the last one that was approved."""

import re
import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.contents.comparer import compare_inventories
from quorumseal.artifacts.contents.inventory import Inventory
from quorumseal.artifacts.contents.reader import read_inventories
from quorumseal.artifacts.finder import HashedArtifact, Sources, find_files
from quorumseal.artifacts.images.reference import files_of, images_of
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import FileError
from quorumseal.rules.policy.policy import Kind
from quorumseal.rules.statements.statements import Request, Subject
from quorumseal.terminal.foreign_text import as_word
from quorumseal.value import replace
from signer_agent.home.agent import Agent
from signer_agent.home.home import Home
from signer_agent.home.inventory_store import find_inventory, store_inventories
from signer_agent.review.image_comparison import compare_image
from signer_agent.review.last_release import LastRelease, find_last_release
from signer_agent.review.review import Comparison, Review

MAX_READING_SECONDS = 30
"""For all artifacts: a requester could ask for a thousand that are slow to read."""
_READ_AT_ONCE = 4
_MAX_NAMED_ARTIFACTS = 3


def compare_release(
    agent: Agent, review: Review, files: Mapping[str, Path], sources: Sources, scripted: Collection[str] = ()
) -> Comparison:
    """Compare a release with the last approved one; ``files`` are private copies of its artifacts.

    ``scripted`` are packages that run a command where they are installed, as the evidence says.
    """
    request = review.request.statement
    last, is_hidden = None, False
    if request.kind is not Kind.RE_APPROVAL:  # else the earlier approval is in doubt, and vouches for nothing
        last, is_hidden = find_last_release(agent, request, review.observation.newest)
    new = read_artifacts(agent.home, files_of(request), files)
    old = _find_earlier_inventories(agent, last, sources) if last else {}
    pairs = match_artifacts(last.request, request) if last else {}
    before = {name: old.get(pairs.get(name, "")) for name in new}
    both = [(before[name], new[name]) for name in new]
    compared = compare_inventories(both, packages_with_scripts=scripted) if both else []
    changes = dict(zip(new, compared, strict=True))
    found, uncompared = list[tuple[str, Change]](), list[str]()
    for name in (subject.name for subject in files_of(request)):
        if name not in review.findings.found:
            found.append((name, Change(weight=Weight.QUESTION, text="This machine has no copy to look into")))
        elif name not in new:
            found.append((name, Change(weight=Weight.DANGER, text="This agent could not look inside")))
        elif last and name not in pairs:
            text = f"{last.request.version} had no such file"
            found.append((name, Change(weight=Weight.QUESTION, text=text)))
        elif last and before[name] is None:
            uncompared.append(name)
        found += ((name, each) for each in changes.get(name, ()))
    found += _compare_images(agent, review, last, sources)
    if is_hidden:
        text = "The coordinator does not show each earlier release: this may be compared with an old one"
        found.append(("", Change(weight=Weight.QUESTION, text=text)))
    if last and uncompared:
        text = f"This machine has no copy of {last.request.version}: all counts as new, or use --before"
        found += ((name, Change(weight=Weight.QUESTION, text=text)) for name in uncompared)
    return Comparison(
        last=last,
        changes=merge_changes(found, many=len(files_of(request)) + len(images_of(request)) > 1),
    )


def _compare_images(
    agent: Agent, review: Review, last: LastRelease | None, sources: Sources
) -> Iterator[tuple[str, Change]]:
    earlier = last.request if last else None
    for image in images_of(review.request.statement):
        for change in compare_image(agent.home, image, earlier, review.findings, sources.copies):
            yield image.name, change


def match_artifacts(old: Request, new: Request) -> dict[str, str]:
    """Return the earlier artifact for each new one: the same name but for the version, or the only other."""
    named = {_name_without_version(subject, old): subject.name for subject in files_of(old)}
    found = {
        subject.name: named[_name_without_version(subject, new)]
        for subject in files_of(new)
        if _name_without_version(subject, new) in named
    }
    left = [subject.name for subject in files_of(new) if subject.name not in found]
    rest = [name for name in named.values() if name not in found.values()]
    if len(left) == len(rest) == 1 and PurePosixPath(left[0]).suffix == PurePosixPath(rest[0]).suffix:
        found[left[0]] = rest[0]
    return found


def _name_without_version(subject: Subject, request: Request) -> str:
    version = re.escape(request.version.removeprefix("v"))
    return re.sub(rf"(?<![0-9A-Za-z.])v?{version}(?![0-9A-Za-z])", "*", subject.name)


def merge_changes(changes: Iterable[tuple[str, Change]], *, many: bool) -> tuple[Change, ...]:
    """Return each change once, worst first, with the artifacts that have it where there are several."""
    merged = dict[Change, list[str]]()
    for name, change in changes:
        merged.setdefault(change, []).extend([name] if name else [])
    found = (
        replace(change, names=(_name_artifacts(names), *change.names)) if many and names else change
        for change, names in merged.items()
    )
    return tuple(sorted(found, key=lambda change: [*Weight].index(change.weight)))


def _name_artifacts(names: Sequence[str]) -> str:
    more = len(names) - _MAX_NAMED_ARTIFACTS
    listed = ", ".join(names[:_MAX_NAMED_ARTIFACTS])
    return f"in {listed}" + (f" and {more} more" if more > 0 else "")


def read_artifacts(
    home: Home, subjects: Sequence[Subject], copies: Mapping[str, Path]
) -> dict[str, Inventory]:
    """Return what is inside each artifact that this home knows, or of which there is a copy.

    A few are read at a time. Those for which no time is left are missing.
    """
    readings = {subject.name: _name_reading(subject) for subject in subjects}
    known = {name: find_inventory(home, reading) for name, reading in readings.items()}
    found = {name: inventory for name, inventory in known.items() if inventory is not None}
    names, until = [name for name in copies if name not in found], time.monotonic() + MAX_READING_SECONDS
    for some in (names[at : at + _READ_AT_ONCE] for at in range(0, len(names), _READ_AT_ONCE)):
        if time.monotonic() < until:
            read = dict(zip(some, read_inventories(*(copies[name] for name in some)), strict=True))
            store_inventories(home, [replace(each, digest=readings[name]) for name, each in read.items()])
            found |= read
    return found


def _name_reading(subject: Subject) -> str:
    """Return the digest by which the store knows an inventory: how bytes are read depends on their name."""
    return digest_of(f"{subject.digest} {subject.name}".encode())


def copy_artifacts(found: Mapping[str, HashedArtifact], sources: Sources) -> dict[str, Path]:
    """Return private copies of the artifacts that are what was asked for, as far as there is room.

    The place of a file may belong to others, who could change it after it was hashed.
    """
    copies = {
        name: sources.copies.copy_file(each.path, each.digest, name)
        for name, each in found.items()
        if each.path is not None and each.matches
    }
    return {name: copy for name, copy in copies.items() if copy is not None}


def _find_earlier_inventories(agent: Agent, last: LastRelease, sources: Sources) -> dict[str, Inventory]:
    """Return the inventories of the last release: the agent's own, else those of files on this machine.

    Else the agent fetches the files from where that release's request says.
    """
    subjects = files_of(last.request)
    files = _find_given_files(last.request, sources) if sources.before else {}
    missing = [
        each
        for each in subjects
        if each.name not in files and not find_inventory(agent.home, _name_reading(each))
    ]
    if missing:
        files |= find_files(missing, last.request.locators, replace(sources, paths=())).found
    return read_artifacts(agent.home, subjects, copy_artifacts(files, sources))


def _find_given_files(last: Request, sources: Sources) -> dict[str, HashedArtifact]:
    """Return the files of ``--before``, which must be those that were approved."""
    found = find_files(files_of(last), (), Sources(paths=sources.before, fetch=False)).found
    for each in found.values():
        if not each.matches:
            raise FileError(
                "usage.arguments",
                f"{each.path} is not {as_word(each.subject.name)} of {last.product} {last.version}, "
                "which was approved last",
                hint="give the file of that release, or leave out --before",
            )
    return dict(found)
