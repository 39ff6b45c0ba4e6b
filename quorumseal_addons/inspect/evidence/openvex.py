# SPDX-License-Identifier: Apache-2.0
"""Parses OpenVEX documents, in which an author declares that a vulnerability does not affect a product."""

from typing import Final

from quorumseal_addons.inspect.evidence.json_reader import Json, JsonNode
from quorumseal_addons.inspect.evidence.report import EvidenceKind, EvidenceReport, Vulnerability

_HARMLESS_STATUSES: Final = ("not_affected", "fixed")


def read_openvex(document: JsonNode) -> EvidenceReport:
    """Return a report with the statements whose status is ``not_affected`` or ``fixed``."""
    author = document.text("author") or "an unnamed author"
    statements = list(document.parts("statements"))
    vex_claims = tuple(
        _read_statement(node, author) for node in statements if node.text("status") in _HARMLESS_STATUSES
    )
    return EvidenceReport(
        topic=EvidenceKind.EXCUSES,
        text=f"{author} declares {len(vex_claims)} of {len(statements)} vulnerabilities harmless or fixed",
        vex_claims=vex_claims,
    )


def _read_statement(statement: JsonNode, author: str) -> Vulnerability:
    named = statement.fields.get("vulnerability")
    # In the first version of OpenVEX, the vulnerability is a string instead of an object.
    vulnerability = JsonNode({"name": named} if isinstance(named, str) else named)
    names = [vulnerability.text("name") or vulnerability.text("@id"), *vulnerability.texts("aliases")]
    reasons = (statement.text("justification").replace("_", " "), statement.text("impact_statement"))
    products = ", ".join(map(_name_product, statement.values("products"))) or "every product"
    reason = "; ".join(filter(None, reasons)) or f"status {statement.text('status')}, no reason given"
    text = f"{author} declares {names[0]} harmless in {products}: {reason}"
    return Vulnerability(names=frozenset(names), text=text)


def _name_product(product: Json) -> str:
    return product if isinstance(product, str) else JsonNode(product).text("@id") or "an unnamed product"
