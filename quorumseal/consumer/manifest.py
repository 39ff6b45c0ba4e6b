# SPDX-License-Identifier: Apache-2.0
"""Reads a manifest, which is a JSON list of files and container images, and verifies its entries.

Each entry can specify its own bundle, trust file, product, and version.
"""

import os
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import cache
from typing import TypeAlias

from quorumseal.artifacts.digests import UnhashedFile, find_file, hash_files
from quorumseal.consumer.trust_context import TrustContext, add_adjacent_status, load_trust_context
from quorumseal.consumer.verification import (
    VerificationResult,
    VerifyOptions,
    directory_of,
    judge_image,
    verify_hashed_files,
)
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.proofs.strict_json.document import read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.system.files import read_bytes
from quorumseal.terminal.screen import Progress
from quorumseal.terminal.untrusted_text import shell_quote, visible

Result: TypeAlias = VerificationResult | UserFacingError


class ManifestEntry(Frozen):
    """A file or container image from a manifest, with the trust file and the options for verifying it."""

    path: str
    trust: str
    options: VerifyOptions
    is_image: bool = False


_Results: TypeAlias = Iterator[tuple[ManifestEntry, Result]]


def read_manifest(path: str, trust: str | None, options: VerifyOptions) -> list[ManifestEntry]:
    """Read a manifest's entries. Paths in the manifest are relative to the manifest's directory.

    Args:
        path: The path of the manifest.
        trust: The trust file for entries that do not specify one.
        options: The command-line options, which are the defaults for every entry.

    Raises:
        UserFacingError: If the manifest is unreadable, invalid, or empty.
    """
    try:
        fields = FieldReader(
            read_json(read_bytes(path, MAX_DOCUMENT_BYTES), max_bytes=MAX_DOCUMENT_BYTES), "manifest"
        )
        entries = [
            _read_entry(reader, directory_of(path), trust, options) for reader in fields.objects("artifacts")
        ]
        fields.require_all_read()
        if not entries:
            raise FormatError("it has no entries")
    except FormatError as error:
        reason = f"{shell_quote(path)} is not a valid manifest ({visible(str(error.facts['detail']))})"
        raise UserFacingError("usage.manifest", reason, "See the consumer manual for the format.") from None
    return entries


def verify_manifest(
    entries: Sequence[ManifestEntry], progress: Progress
) -> list[tuple[ManifestEntry, Result]]:
    """Verify all entries, and return each entry with its result or error, in the original order.

    Entries are grouped by trust file, so that trust files and status files are not loaded for every entry.
    """
    results: dict[ManifestEntry, Result] = {}
    found: dict[ManifestEntry, UnhashedFile] = {}
    load_context = cache(load_trust_context)
    for entry in entries:
        try:
            if entry.is_image:
                trust_context = load_context(entry.trust, entry.options.status, offline=entry.options.offline)
                results[entry] = judge_image(entry.path, trust_context, entry.options)
            else:
                found[entry] = find_file(entry.path)
        except UserFacingError as error:
            results[entry] = error
    files = dict(zip(found, hash_files(list(found.values()), progress), strict=True))
    for group in _group(files, lambda entry: entry.trust):
        try:
            results.update(_verify_under_one_trust(group, files))
        except UserFacingError as error:
            results.update(dict.fromkeys(group, error))
    return [(entry, results[entry]) for entry in entries]


def _read_entry(
    fields: FieldReader, directory: str, trust: str | None, options: VerifyOptions
) -> ManifestEntry:
    def path_in(name: str) -> str:
        text = fields.text(name)
        if not text or "\0" in text:
            raise fields.invalid_field(name, "a path")
        return os.path.join(directory, text)

    def merge_option(name: str, expected: str | None) -> str | None:
        """Return the entry's value for an option. A manifest cannot override the command line's value."""
        if name in fields and expected not in (None, fields.text(name)):
            raise fields.invalid_field(name, f"the same value as --{name}")
        return fields.text(name) if name in fields else expected

    is_image = fields.text("type") == "container"
    fields.require_constant("type", "container" if is_image else "file")
    trust = path_in("public_key") if "public_key" in fields else trust
    if trust is None:
        raise FormatError(f"{fields.path('public_key')} is missing, and --trust was not specified")
    entry_options = replace(
        options,
        bundle=path_in("signature") if "signature" in fields else options.bundle,
        product=merge_option("product", options.product),
        version=merge_option("version", options.version),
    )
    return ManifestEntry(
        path=fields.text("image") if is_image else path_in("path"),
        trust=trust,
        options=entry_options,
        is_image=is_image,
    )


def _verify_under_one_trust(
    entries: Sequence[ManifestEntry], files: dict[ManifestEntry, ArtifactFile]
) -> _Results:
    first = entries[0]
    base_context = load_trust_context(first.trust, first.options.status, offline=first.options.offline)
    for same_directory in _group(entries, lambda entry: directory_of(entry.path)):
        trust_context = add_adjacent_status(base_context, directory_of(same_directory[0].path))
        for same_options in _group(same_directory, lambda entry: entry.options):
            yield from _verify_together(same_options, files, trust_context)


def _verify_together(
    entries: Sequence[ManifestEntry], files: dict[ManifestEntry, ArtifactFile], trust_context: TrustContext
) -> _Results:
    """Verify several files against one bundle. If only some may have caused an error, bisect to find them."""
    options, half = entries[0].options, len(entries) // 2
    result: Result
    try:
        result = verify_hashed_files(
            tuple(files[entry] for entry in entries), directory_of(entries[0].path), trust_context, options
        )
    except UserFacingError as error:
        result = error
    if (
        half
        and isinstance(result, UserFacingError)
        and (options.bundle is None or result.code.startswith("artifact."))
    ):
        yield from _verify_together(entries[:half], files, trust_context)
        yield from _verify_together(entries[half:], files, trust_context)
    else:
        yield from ((entry, result) for entry in entries)


def _group(
    entries: Iterable[ManifestEntry], key: Callable[[ManifestEntry], Hashable]
) -> Iterable[list[ManifestEntry]]:
    groups = defaultdict(list)
    for entry in entries:
        groups[key(entry)].append(entry)
    return groups.values()
