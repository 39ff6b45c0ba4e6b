# SPDX-License-Identifier: Apache-2.0
"""Reads and writes signed documents (in-toto statements) and files such as bundles.

Parsing is strict. Unknown fields are errors, and a signed document must be in canonical JSON, so that each
document has exactly one digest.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from datetime import timedelta
from typing import ClassVar, Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import (
    Address,
    AnyObject,
    ArtifactName,
    Hash,
    JsonObject,
    NotInJson,
)
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue, canonical_json, read_json
from quorumseal.proofs.strict_json.values import digest_of

MAX_DOCUMENT_BYTES: Final = 8 << 20
MAX_CLOCK_SKEW: Final = timedelta(minutes=5)
IN_TOTO: Final = "https://in-toto.io/Statement/v1"


class Document(JsonObject):
    """The base class for JSON objects that have a type URI: files, and predicates of in-toto statements."""

    TYPE: ClassVar[str]
    """The type URI. It is only an identifier, and is never fetched."""


class Predicate(Document):
    """The base class for signed documents, each of which is the predicate of an in-toto statement."""

    digest: NotInJson[str] = ""
    """The digest of the payload that the document was parsed from. It is empty for a draft."""
    notes: AnyObject | None = None
    """Extra data that is covered by the signature but is never interpreted by the kernel."""


class Sha256(JsonObject):
    """A SHA-256 hash in the form of an in-toto digest set."""

    sha256: Hash


class Subject(JsonObject):
    """An in-toto subject: the name and hash of one artifact of a release."""

    name: ArtifactName
    digest: Sha256
    uri: Address | None = None
    """The location of a container image. Files do not have a URI."""


NOTHING: Final = (Subject(name="nothing", digest=Sha256(sha256=bytes(32))),)
"""The placeholder subjects of every signed document but a regular release's approval (specification rule D).

Standard tools such as cosign look only at a statement's subjects. No file has this hash, so those tools
cannot mistake a request or a rejection for the approval of a file.
"""


def read_file[T: Document](data: bytes, kind: type[T], *, allow_noncanonical: bool = False) -> T:
    """Parse a file of the given type. This does not verify any signatures in the file.

    The file must be in canonical JSON unless ``allow_noncanonical`` is true.

    Raises:
        QuorumsealError: ``format.unknown`` for another type, or ``format.malformed`` for invalid content.
    """
    value = read_json(data, max_bytes=MAX_DOCUMENT_BYTES)
    require(_find_type_field(value, "_type") == kind.TYPE, "format.unknown")
    if not allow_noncanonical:
        check_canonical(value, data)

    fields = FieldReader(value)
    fields.text("_type")
    document = kind.read(fields)
    fields.require_all_read()
    return document


def write_file(document: Document) -> bytes:
    """Serialize a document as canonical JSON, including its ``_type`` field."""
    return canonical_json({"_type": document.TYPE, **document.to_json()})


def read_payload[T: Predicate](payload: bytes, kind: type[T]) -> T:
    """Parse a signed document whose subjects must be ``NOTHING``.

    This does not verify a signature. Authenticate the payload by its signature or digest before trusting it.
    """
    return read_payload_about(payload, {kind: NOTHING})


def read_payload_about[T: Predicate](payload: bytes, subjects: Mapping[type[T], Sequence[Subject]]) -> T:
    """Parse a signed document that may be of several types, without verifying a signature.

    Args:
        payload: An in-toto statement in canonical JSON.
        subjects: The accepted document types, each mapped to its required subjects (specification rule D).
    """
    value = read_json(payload, max_bytes=MAX_DOCUMENT_BYTES)
    predicate_type = _find_type_field(value, "predicateType")
    kind = next((accepted for accepted in subjects if predicate_type == accepted.TYPE), None)
    if kind is None or _find_type_field(value, "_type") != IN_TOTO:
        raise QuorumsealError("format.unknown")
    check_canonical(value, payload)

    fields = FieldReader(value)
    fields.text("_type")
    fields.text("predicateType")
    required_subjects = [subject.to_json() for subject in subjects[kind]]
    require(fields.value("subject") == required_subjects, "statement.subjects")

    predicate = kind.read(fields.object("predicate"), digest=digest_of(payload))
    fields.require_all_read()
    return predicate


def write_payload(predicate: Predicate, subjects: Sequence[Subject] = NOTHING) -> bytes:
    """Wrap a document in an in-toto statement, and return the canonical bytes to be signed."""
    return canonical_json(
        {
            "_type": IN_TOTO,
            "predicateType": predicate.TYPE,
            "predicate": predicate.to_json(),
            "subject": [subject.to_json() for subject in subjects],
        }
    )


def check_canonical(value: JsonValue, data: bytes) -> None:
    """Require ``data`` to be the canonical JSON of ``value``, so that no document can have two digests."""
    require(canonical_json(value) == data, "format.malformed")


def are_distinct(items: Iterable[Hashable]) -> bool:
    listed = list(items)
    return len(set(listed)) == len(listed)


def _find_type_field(value: JsonValue, field: str) -> JsonValue:
    return value.get(field) if isinstance(value, dict) else None
