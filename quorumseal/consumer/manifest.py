# SPDX-License-Identifier: Apache-2.0
"""A list of files to verify, each perhaps with its own bundle, trust file, product and version."""

import os
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import cache
from typing import TypeAlias

from quorumseal.artifacts.digests import UnhashedFile, find_file, hash_files
from quorumseal.consumer.trust_context import TrustContext, add_status_beside, gather_knowledge
from quorumseal.consumer.verification import (
    VerificationResult,
    VerifyOptions,
    directory_of,
    judge,
    judge_image,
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
    """One file or image of a manifest."""

    path: str
    trust: str
    demands: VerifyOptions
    is_image: bool = False


_Results: TypeAlias = Iterator[tuple[ManifestEntry, Result]]


def read_manifest(path: str, trust: str | None, options: VerifyOptions) -> list[ManifestEntry]:
    """Paths are relative to the manifest.  What an entry leaves out comes from the command line."""
    try:
        fields = FieldReader(
            read_json(read_bytes(path, MAX_DOCUMENT_BYTES), max_bytes=MAX_DOCUMENT_BYTES), "manifest"
        )
        listed = [
            _read_entry(reader, directory_of(path), trust, options) for reader in fields.objects("artifacts")
        ]
        fields.require_all_read()
        if not listed:
            raise FormatError("it lists nothing")
    except FormatError as error:
        reason = f"{shell_quote(path)} cannot be used as a manifest ({visible(str(error.facts['detail']))})"
        raise UserFacingError(
            "usage.manifest", reason, "The consumer's manual shows how to write one."
        ) from None
    return listed


def verify_manifest(
    listed: Sequence[ManifestEntry], progress: Progress
) -> list[tuple[ManifestEntry, Result]]:
    """Return a result for each entry, in their order.  Each trust file and status is opened once."""
    results: dict[ManifestEntry, Result] = {}
    found: dict[ManifestEntry, UnhashedFile] = {}
    know = cache(gather_knowledge)
    for each in listed:
        try:
            if each.is_image:
                trust_context = know(each.trust, each.demands.status, offline=each.demands.offline)
                results[each] = judge_image(each.path, trust_context, each.demands)
            else:
                found[each] = find_file(each.path)
        except UserFacingError as error:
            results[each] = error
    files = dict(zip(found, hash_files(list(found.values()), progress), strict=True))
    for group in _group(files, lambda entry: entry.trust):
        try:
            results.update(_verify_under_one_trust(group, files))
        except UserFacingError as error:
            results.update(dict.fromkeys(group, error))
    return [(manifest_entry, results[manifest_entry]) for manifest_entry in listed]


def _read_entry(
    fields: FieldReader, directory: str, trust: str | None, options: VerifyOptions
) -> ManifestEntry:
    def path_in(name: str) -> str:
        text = fields.text(name)
        if not text or "\0" in text:
            raise fields.invalid_field(name, "a path")
        return os.path.join(directory, text)

    def agreed(name: str, asked: str | None) -> str | None:
        """A list must not demand less than the command line."""
        if name in fields and asked not in (None, fields.text(name)):
            raise fields.invalid_field(name, f"what --{name} says")
        return fields.text(name) if name in fields else asked

    is_image = fields.text("type") == "container"
    fields.require_constant("type", "container" if is_image else "file")
    trust = path_in("public_key") if "public_key" in fields else trust
    if trust is None:
        raise FormatError(f"{fields.path('public_key')} is missing, and so is --trust")
    own = replace(
        options,
        bundle=path_in("signature") if "signature" in fields else options.bundle,
        product=agreed("product", options.product),
        version=agreed("version", options.version),
    )
    return ManifestEntry(
        path=fields.text("image") if is_image else path_in("path"),
        trust=trust,
        demands=own,
        is_image=is_image,
    )


def _verify_under_one_trust(
    listed: Sequence[ManifestEntry], files: dict[ManifestEntry, ArtifactFile]
) -> _Results:
    first = listed[0]
    gathered = gather_knowledge(first.trust, first.demands.status, offline=first.demands.offline)
    for neighbors in _group(listed, lambda manifest_entry: directory_of(manifest_entry.path)):
        trust_context = add_status_beside(gathered, directory_of(neighbors[0].path))
        for alike in _group(neighbors, lambda entry: entry.demands):
            yield from _verify_together(alike, files, trust_context)


def _verify_together(
    listed: Sequence[ManifestEntry], files: dict[ManifestEntry, ArtifactFile], trust_context: TrustContext
) -> _Results:
    """Verify a bundle once for all its files.  If only some may be at fault, halve them to find which."""
    options, half = listed[0].demands, len(listed) // 2
    result: Result
    try:
        result = judge(
            tuple(files[entry] for entry in listed), directory_of(listed[0].path), trust_context, options
        )
    except UserFacingError as error:
        result = error
    if (
        half
        and isinstance(result, UserFacingError)
        and (options.bundle is None or result.code.startswith("artifact."))
    ):
        yield from _verify_together(listed[:half], files, trust_context)
        yield from _verify_together(listed[half:], files, trust_context)
    else:
        yield from ((entry, result) for entry in listed)


def _group(
    listed: Iterable[ManifestEntry], key: Callable[[ManifestEntry], Hashable]
) -> Iterable[list[ManifestEntry]]:
    groups = defaultdict(list)
    for entry in listed:
        groups[key(entry)].append(entry)
    return groups.values()
