# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON objects that RPCs carry. This module does not need the optional protobuf library."""

from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.parser_and_writer import read_json


def read_object[T: JsonObject](data: bytes, kind: type[T]) -> T:
    """Parse JSON as an instance of ``kind``, rejecting any unknown field."""
    fields = FieldReader(read_json(data, max_bytes=MAX_DOCUMENT_BYTES))
    parsed = kind.read(fields)
    fields.require_all_read()
    return parsed
