# SPDX-License-Identifier: Apache-2.0
"""Refuses JSON keys with which an SBOM could mean one thing to approvers and another to a user's tool.

A foreign key at the top level can make the file a Kubernetes manifest, an image manifest, or an SBOM in
Syft's own format. Tools written in Go also ignore the case of keys, including that of some Unicode letters.
"""

from typing import Final

from quorumseal.errors import quoted
from signer_agent.inspection.evidence.json_reader import Json, JsonNode, UnreadableEvidenceError

CYCLONEDX_KEYS: Final = frozenset({
    "$schema", "annotations", "bomFormat", "citations", "components", "compositions", "declarations",
    "definitions", "dependencies", "externalReferences", "formulation", "metadata", "properties",
    "serialNumber", "services", "signature", "specVersion", "version", "vulnerabilities",
})  # fmt: skip
SPDX_KEYS: Final = frozenset({
    "$schema", "SPDXID", "annotations", "comment", "creationInfo", "dataLicense", "documentDescribes",
    "documentNamespace", "externalDocumentRefs", "files", "hasExtractedLicensingInfos", "name", "packages",
    "relationships", "revieweds", "snippets", "spdxVersion",
})  # fmt: skip
_NESTED_KEYS: Final = (
    "SPDXID", "alg", "algorithm", "checksumValue", "checksums", "component", "components", "content", "cpe",
    "externalRefs", "group", "hashes", "name", "primaryPackagePurpose", "purl", "referenceLocator",
    "referenceType", "relatedSpdxElement", "relationshipType", "type", "version", "versionInfo",
)  # fmt: skip
"""The keys that the parser reads below the top level."""
_SPELLINGS: Final = {key.lower(): key for key in _NESTED_KEYS}


def check_keys(document: JsonNode, top_level_keys: frozenset[str]) -> None:
    """Raise ``UnreadableEvidenceError`` if the document has a foreign or ambiguous key."""
    if foreign := document.fields.keys() - top_level_keys:
        raise UnreadableEvidenceError(f"its format has no top-level key {quoted(min(foreign))}")

    unread: list[Json] = [document.fields]
    while unread:
        value = unread.pop()
        if isinstance(value, list):
            unread.extend(value)
        elif isinstance(value, dict):
            _check_spelling(value)
            unread.extend(value.values())


def _check_spelling(fields: dict[str, Json]) -> None:
    seen = set()
    for key in fields:
        folded = key.lower()
        if not key.isascii() or folded in seen or _SPELLINGS.get(folded, key) != key:
            raise UnreadableEvidenceError(f"tools disagree about the meaning of the key {quoted(key)}")
        seen.add(folded)
