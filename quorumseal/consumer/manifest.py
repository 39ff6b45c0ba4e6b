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
from quorumseal.terminal.untrusted_text import as_word, visible

Result: TypeAlias = VerificationResult | UserFacingError


class ManifestEntry(Frozen):
    """One file or image of a manifest."""

    path: str
    trust: str
    demands: VerifyOptions
    is_image: bool = False


_Results: TypeAlias = Iterator[tuple[ManifestEntry, Result]]


def read_manifest(path: str, trust: str | None, demands: VerifyOptions) -> list[ManifestEntry]:
    """Paths are relative to the manifest.  What an entry leaves out comes from the command line."""
    try:
        fields = FieldReader(
            read_json(read_bytes(path, MAX_DOCUMENT_BYTES), max_bytes=MAX_DOCUMENT_BYTES), "manifest"
        )
        listed = [
            _read_entry(each, directory_of(path), trust, demands) for each in fields.objects("artifacts")
        ]
        fields.require_all_read()
        if not listed:
            raise FormatError("it lists nothing")
    except FormatError as error:
        reason = f"{as_word(path)} cannot be used as a manifest ({visible(str(error.facts['detail']))})"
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
                known = know(each.trust, each.demands.status, offline=each.demands.offline)
                results[each] = judge_image(each.path, known, each.demands)
            else:
                found[each] = find_file(each.path)
        except UserFacingError as error:
            results[each] = error
    files = dict(zip(found, hash_files(list(found.values()), progress), strict=True))
    for group in _group(files, lambda each: each.trust):
        try:
            results.update(_verify_under_one_trust(group, files))
        except UserFacingError as error:
            results.update(dict.fromkeys(group, error))
    return [(each, results[each]) for each in listed]


def _read_entry(
    fields: FieldReader, directory: str, trust: str | None, demands: VerifyOptions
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
        demands,
        bundle=path_in("signature") if "signature" in fields else demands.bundle,
        product=agreed("product", demands.product),
        version=agreed("version", demands.version),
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
    for neighbors in _group(listed, lambda each: directory_of(each.path)):
        known = add_status_beside(gathered, directory_of(neighbors[0].path))
        for alike in _group(neighbors, lambda each: each.demands):
            yield from _verify_together(alike, files, known)


def _verify_together(
    listed: Sequence[ManifestEntry], files: dict[ManifestEntry, ArtifactFile], known: TrustContext
) -> _Results:
    """Verify a bundle once for all its files.  If only some may be at fault, halve them to find which."""
    demands, half = listed[0].demands, len(listed) // 2
    result: Result
    try:
        result = judge(tuple(files[each] for each in listed), directory_of(listed[0].path), known, demands)
    except UserFacingError as error:
        result = error
    if (
        half
        and isinstance(result, UserFacingError)
        and (demands.bundle is None or result.code.startswith("artifact."))
    ):
        yield from _verify_together(listed[:half], files, known)
        yield from _verify_together(listed[half:], files, known)
    else:
        yield from ((each, result) for each in listed)


def _group(
    listed: Iterable[ManifestEntry], key: Callable[[ManifestEntry], Hashable]
) -> Iterable[list[ManifestEntry]]:
    groups = defaultdict(list)
    for each in listed:
        groups[key(each)].append(each)
    return groups.values()
