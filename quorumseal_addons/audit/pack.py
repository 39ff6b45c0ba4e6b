# SPDX-License-Identifier: Apache-2.0
"""An audit pack is a directory: the log, and what follows from it for one period.

Nobody signs it.  To check one is to make it again from its own log, and to compare every byte.
"""

import hashlib
import json
import os
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated, Final, TextIO

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import plain
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, write_file
from quorumseal.proofs.strict_json.objects import Bounds, Inline, JsonObject
from quorumseal.rules import index_keys
from quorumseal.rules.publication import bundle_name, make_bundle
from quorumseal.system.files import open_plain_file, read_bytes, reading
from quorumseal.terminal.screen import count_meter
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import Item, read_transfer_file, write_transfer_file
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.period import Period
from quorumseal_addons.audit.log_verification.temporary_store import AttachmentKind
from quorumseal_addons.audit.pack_pages import PackPageWriter, find_drawn_pages
from quorumseal_addons.audit.queries.catalog import QUESTIONS, SAMPLE
from quorumseal_addons.audit.queries.releases_report import (
    describe_release,
    draw_sample,
    record_of,
    releases_in,
)
from quorumseal_addons.audit.queries.rows import AuditRow, write_csv
from quorumseal_addons.audit.queries.summary import AuditSummary, ask_headed, summarise, summary_json

MANIFEST: Final = "manifest.json"
CHECKSUMS: Final = "SHA256SUMS"
LOG: Final = "log.transfer"
FORKS: Final = "forks.transfer"
PAGES: Final = "pages"
MAX_SAMPLE_SIZE: Final = 10_000
_MAX_STRANGE_FILES: Final = 100


class SampleSpec(JsonObject):
    """How a sample is drawn."""

    seed: str
    size: Annotated[int, Bounds(1, MAX_SAMPLE_SIZE)]


class PackManifest(Document):
    """All that its maker chose.  The rest follows from the log."""

    TYPE = "https://quorumseal.dev/audit-pack/v1"

    period: Inline[Period]
    sample: SampleSpec | None = None
    pages: bool | None = None
    """Whether its maker had the add-on that draws them."""


class SizeOption:
    """The option that ``add_size_option`` adds."""

    size: int


def add_size_option(parser: ArgumentParser) -> None:
    parser.add_argument("--size", type=_read_size, default=5, metavar="N", help="of a sample (default: 5)")


def _read_size(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 1 <= int(text[:9]) <= MAX_SAMPLE_SIZE):
        raise ArgumentTypeError(f"write a number from 1 to {MAX_SAMPLE_SIZE}")
    return int(text[:9])


def read_manifest(directory: str) -> PackManifest:
    try:
        return read_file(read_bytes(str(Path(directory, MANIFEST)), MAX_DOCUMENT_BYTES), PackManifest)
    except QuorumsealError:
        reason = f"{shell_quote(directory)} is no audit pack of this version: its {MANIFEST} cannot be read"
        raise UserFacingError("pack.unknown", reason, "Name the directory that audit export wrote.") from None


def read_pack(directory: str) -> Iterator[Item]:
    """Yield its log, attachments and proofs of forks, unverified."""
    yield from read_transfer_file(str(Path(directory, LOG)))
    if os.path.lexists(forks := Path(directory, FORKS)):
        yield from read_transfer_file(str(forks))


def write_pack(
    audit: AuditContext, sample: SampleSpec | None, directory: Path, *, with_pages: bool = True
) -> AuditSummary:
    """Fill an empty directory.  The audit must have been asked nothing, or the pack gets more attachments."""
    answered = ask_headed(audit)
    summary = summarise(audit, answered)
    pages = find_drawn_pages(audit, directory / PAGES) if with_pages else None
    manifest = PackManifest(period=audit.period, sample=sample, pages=None if pages is None else True)
    _write(directory / MANIFEST, [write_file(manifest).decode()])
    _write(directory / "summary.json", [json.dumps(summary_json(summary, audit), indent=2), "\n"])
    known = {
        **answered,
        "releases": _write_records(audit, directory / "records.jsonl", summary.releases, pages),
    }
    for name, (topic, answer) in QUESTIONS.items():
        rows = known[name] if name in known else answer(audit)
        _write(directory / "tables" / f"{name}.csv", write_csv(topic.columns.split(), rows))
    if pages is not None:
        pages.finish(summary)
    if sample is not None:
        drawn = draw_sample(audit, sample.seed, sample.size)
        _write(directory / "tables" / "sample.csv", write_csv(SAMPLE.columns.split(), drawn))
    for ceremony_state in audit.committed(audit.cases(index_keys.COMMITS)):
        if ceremony_state.is_witnessed:
            # Two bundles of one version have one name, and ``verify`` goes by that.
            bundle = write_file(make_bundle(ceremony_state, audit.store, audit.trees.prove))
            _write(
                directory / "bundles" / str(ceremony_state.chain[-1].position) / bundle_name(ceremony_state),
                [bundle.decode()],
            )
    for mention in audit.store.mentions():
        if mention.content is AttachmentKind.EVIDENCE and mention.digest and audit.period.has(mention.at):
            for digest, attachment in audit.attachments([mention.digest]).items():
                # The name that the requester gave it is hostile, so it is no file's name.
                (directory / "evidence").mkdir(exist_ok=True)
                (directory / "evidence" / digest.partition(":")[2]).write_bytes(attachment.content)
    write_transfer_file(str(directory / LOG), chain(audit.replay.pages(), audit.store.used_attachments()))
    if audit.forks:
        write_transfer_file(str(directory / FORKS), audit.forks.values())
    sums = [f"{_hash(directory / name)}  {name}\n" for name in sorted(_list_files(directory))]
    _write(directory / CHECKSUMS, sums)
    return summary


def _write_records(
    audit: AuditContext, path: Path, total: int, pages: PackPageWriter | None
) -> Iterator[AuditRow]:
    """Yield the row of each release as its record is written, so that no record is made twice."""
    show = count_meter("Writing records")
    with _create(path) as file:
        for done, release in enumerate(releases_in(audit), 1):
            record = record_of(release, audit)
            file.write(json.dumps(plain(record)) + "\n")
            if pages is not None:
                pages.add(record)
            yield describe_release(release, record, audit)
            show(done, total)


def _write(path: Path, pieces: Iterable[str]) -> None:
    with _create(path) as file:
        file.writelines(pieces)


def _create(path: Path) -> TextIO:
    path.parent.mkdir(parents=True, exist_ok=True)
    return path.open("x", encoding="utf-8", newline="")


def find_defects(audit: AuditContext, directory: str) -> tuple[list[str], AuditSummary]:
    """Return what is wrong with the pack from which this audit was replayed, and its true summary."""
    with reading(directory), TemporaryDirectory(prefix="quorumseal-") as scratch:
        true, given = Path(scratch), Path(directory)
        manifest = read_manifest(directory)
        summary = write_pack(audit, manifest.sample, true, with_pages=bool(manifest.pages))
        if manifest.pages and not (true / PAGES).exists():
            reason = (
                f"{shell_quote(directory)} has pages, which this installation cannot draw and so cannot check"
            )
            raise UserFacingError("pack.unknown", reason, "Install all of Quorumseal, with its pages.")
        expected = sorted(_list_files(true))
        known = set(expected)
        strange = islice((name for name in _list_files(given) if name not in known), _MAX_STRANGE_FILES)
        defects = [f"{shell_quote(name)} does not belong in it" for name in sorted(strange)]
        for name in expected:
            path = given / name
            if path.is_symlink() or not path.is_file():
                defects.append(f"{name} is missing")
            elif path.stat().st_size != (true / name).stat().st_size or _hash(path) != _hash(true / name):
                defects.append(f"{name} does not say what follows from the log")
    return defects, summary


def _list_files(directory: Path, depth: int = 2) -> Iterator[str]:
    """Yield all but real directories, as deep as a pack goes."""
    for path in directory.iterdir():
        if depth and path.is_dir() and not path.is_symlink():
            yield from (f"{path.name}/{file}" for file in _list_files(path, depth - 1))
        else:
            yield path.name


def _hash(path: Path) -> str:
    with open_plain_file(str(path), follow_link=False) as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
