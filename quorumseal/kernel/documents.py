# SPDX-License-Identifier: Apache-2.0
"""How signed documents and files are written.  Each has one spelling, and no unknown field."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from datetime import timedelta
from typing import ClassVar, Final, TypeVar

from quorumseal.errors import QuorumsealError, require
from quorumseal.proofs.strict_json.document import JsonValue, canonical_json, read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import (
    Address,
    AnyObject,
    ArtifactName,
    Hash,
    JsonObject,
    NotInJson,
)
from quorumseal.proofs.strict_json.values import digest_of

MAX_DOCUMENT_BYTES: Final = 8 << 20
MAX_CLOCK_SKEW: Final = timedelta(minutes=5)
IN_TOTO: Final = "https://in-toto.io/Statement/v1"


class Document(JsonObject):
    """A file, or the predicate of an in-toto statement."""

    TYPE: ClassVar[str]
    """A name: it is never fetched."""


class Predicate(Document):
    """What is signed."""

    digest: NotInJson[str] = ""
    """Of the payload that it was read from; a draft has none."""
    notes: AnyObject | None = None
    """Signed, and never judged here."""


class Sha256(JsonObject):
    """A digest as in-toto writes it."""

    sha256: Hash


class Subject(JsonObject):
    """An artifact of a release."""

    name: ArtifactName
    digest: Sha256
    uri: Address | None = None
    """Only an image has one."""


NOTHING: Final = (Subject(name="nothing", digest=Sha256(sha256=bytes(32))),)
"""The subjects of all but approvals of a release: stock tools read only subjects, and no file is this one."""

_Document = TypeVar("_Document", bound=Document)
_Predicate = TypeVar("_Predicate", bound=Predicate)


def read_file(data: bytes, kind: type[_Document], *, any_spelling: bool = False) -> _Document:
    value = read_json(data, max_bytes=MAX_DOCUMENT_BYTES)
    require(_find_type(value, "_type") == kind.TYPE, "format.unknown")
    if not any_spelling:
        check_spelling(value, data)
    fields = FieldReader(value)
    fields.text("_type")
    document = kind.read(fields)
    fields.require_all_read()
    return document


def write_file(document: Document) -> bytes:
    return canonical_json({"_type": document.TYPE, **document.to_json()})


def read_payload(payload: bytes, kind: type[_Predicate]) -> _Predicate:
    """Return a document whose subjects are ``NOTHING``.  First find out whose bytes they are."""
    return read_payload_about(payload, {kind: NOTHING})


def read_payload_about(payload: bytes, subjects: Mapping[type[_Predicate], Sequence[Subject]]) -> _Predicate:
    """Return a document of one of these kinds, if it has the subjects that belong to its kind (D)."""
    value = read_json(payload, max_bytes=MAX_DOCUMENT_BYTES)
    kind = next((subject for subject in subjects if _find_type(value, "predicateType") == subject.TYPE), None)
    if kind is None or _find_type(value, "_type") != IN_TOTO:
        raise QuorumsealError("format.unknown")
    check_spelling(value, payload)
    fields = FieldReader(value)
    fields.text("_type")
    fields.text("predicateType")
    require(
        fields.value("subject") == [subject.to_json() for subject in subjects[kind]], "statement.subjects"
    )
    predicate = kind.read(fields.object("predicate"), digest=digest_of(payload))
    fields.require_all_read()
    return predicate


def write_payload(predicate: Predicate, subjects: Sequence[Subject] = NOTHING) -> bytes:
    return canonical_json(
        {
            "_type": IN_TOTO,
            "predicateType": predicate.TYPE,
            "predicate": predicate.to_json(),
            "subject": [subject.to_json() for subject in subjects],
        }
    )


def check_spelling(value: JsonValue, data: bytes) -> None:
    """Refuse any but the canonical bytes: two spellings would give one document two digests."""
    require(canonical_json(value) == data, "format.malformed")


def are_distinct(items: Iterable[Hashable]) -> bool:
    listed = list(items)
    return len(set(listed)) == len(listed)


def _find_type(value: JsonValue, field: str) -> JsonValue:
    return value.get(field) if isinstance(value, dict) else None
