# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the registry client as it fetches image attachments and layers, and updates attachment lists."""

import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.oci import referrers
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.image import inspect_image
from quorumseal.oci.manifests import INDEX, MANIFEST
from quorumseal.oci.registry import Repository
from quorumseal.oci.withdrawal import remove_marked
from quorumseal.proofs.strict_json.values import digest_of
from tests.fuzz.target import Target, check_honest, refusing
from tests.fuzz.targets.http_exchanges import NEXT, listening, ok
from tests.fuzz.targets.servers import _repository

_IMAGE: Final = digest_of(b"{}")
_MARK: Final = {"ours": "a"}


def _fetch_attachments(repository: Repository, answers: bytes) -> None:
    for data in referrers.fetch_attachments(repository, _IMAGE, "kind"):
        check_honest(digest_of(data).encode() in answers, data)


def _save_layers(repository: Repository, _: bytes) -> None:
    for layer in inspect_image(repository, "latest").platforms[0].layers:
        copy = BytesIO()
        repository.copy_layer(layer.digest, layer.size, copy.write)
        check_honest(digest_of(copy.getvalue()) == layer.digest, layer)


def _withdraw(repository: Repository, _: bytes) -> None:
    with TemporaryDirectory() as directory:
        record = AttachmentRecord(Path(directory, "record"), f"oci:{repository}", "widget@1.0")
        remove_marked(repository, _IMAGE, _MARK, record)


_CALLS: Final[tuple[Callable[[Repository, bytes], None], ...]] = (
    _fetch_attachments,
    _save_layers,
    lambda repository, _: referrers.push_attachment(repository, _IMAGE, "kind", b"a"),
    _withdraw,
)


def read_answers(data: bytes) -> None:
    """Run the operation that the first byte selects. ``<d1>`` is the digest of the next response's body."""
    answers = list[bytes]()
    digests = [_IMAGE.encode()] * 10
    for response in reversed(data[1:].split(NEXT)[:20]):
        answers.insert(0, re.sub(rb"<d(\d)>", lambda mark: digests[-int(mark[1])], response))
        digests.append(digest_of(answers[0].partition(b"\r\n\r\n")[2]).encode())
    with listening(said := NEXT.join(answers)) as calls:
        try:
            _CALLS[sum(data[:1]) % len(_CALLS)](_repository(), said)
        finally:
            for call in calls:
                if call.headers.get("Content-Type") in (INDEX, MANIFEST):
                    json.loads(call.body or b"", parse_constant=partial(check_honest, False))


def answers() -> Iterator[bytes]:
    there = ok("")
    made = b"HTTP/1.1 201\r\n\r\n"
    missing = b"HTTP/1.1 404\r\n\r\n"
    entry = {"artifactType": "kind", "mediaType": MANIFEST, "digest": "<d1>", "size": 1}
    ours = entry | {"annotations": _MARK}
    theirs = entry | {"annotations": {}}
    listed = ok({"manifests": [entry]}, INDEX)
    empty = ok({"manifests": []}, INDEX)
    attached = [ok({"artifactType": "kind", "layers": [entry], "annotations": _MARK}, MANIFEST), ok("a")]
    image = {
        "config": {"mediaType": "settings", "digest": "<d1>", "size": 14},
        "layers": [{"mediaType": "text/plain", "digest": "<d2>", "size": 5}],
    }
    written = {
        "artifactType": "kind",
        "config": {"digest": _IMAGE, "mediaType": "application/vnd.oci.empty.v1+json", "size": 2},
        "layers": [{"digest": digest_of(b"a"), "mediaType": "kind", "size": 1}],
        "mediaType": MANIFEST,
        "schemaVersion": 2,
        "subject": {"digest": _IMAGE, "mediaType": MANIFEST, "size": 2},
    }
    content = {"annotations": {"dev.quorumseal.content": digest_of(b"a")}}
    deleted = b"HTTP/1.1 202\r\n\r\n"
    blocked = b'HTTP/1.1 412\r\n\r\n{"errors":[{"code":"PROJECTPOLICYVIOLATION","message":"Not signed."}]}'
    nothing_left = [blocked, missing, empty]
    recorded_lists = [missing, missing]
    search_twice = [empty, *recorded_lists, *nothing_left, *recorded_lists]
    pushed = [listed, ok(content | written, MANIFEST), ok("a")]
    for call, responses in (
        (0, [listed, *attached]),
        (0, [missing, listed, *attached]),
        (1, [ok(image, MANIFEST), ok({"os": "linux"}), ok("layer")]),
        (2, [ok({}, MANIFEST), there, there, made, empty, *pushed]),
        (0, [ok({"manifests": [entry | content]}, INDEX), ok("a")]),
        (3, [missing, missing, listed, attached[0], missing, blocked, empty, deleted, *nothing_left]),
        (3, [missing, ok({"manifests": [ours, theirs]}, INDEX), there, made, missing, *nothing_left]),
        (3, [ok({"layers": [ours, theirs]}, MANIFEST), there, made, missing, *search_twice]),
    ):
        yield bytes([call]) + NEXT.join(responses)


TARGETS: Final = {"registries": Target(refusing(read_answers), answers)}
