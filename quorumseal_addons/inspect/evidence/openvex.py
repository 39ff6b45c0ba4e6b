# SPDX-License-Identifier: Apache-2.0
"""Reads OpenVEX: which vulnerabilities do no harm in a product, who says so, and why."""

from typing import Final

from quorumseal_addons.inspect.evidence.json_reader import Json, JsonNode
from quorumseal_addons.inspect.evidence.report import EvidenceKind, EvidenceReport, Vulnerability

_EXCUSES: Final = ("not_affected", "fixed")


def read_openvex(document: JsonNode) -> EvidenceReport:
    author = document.text("author") or "an unnamed author"
    statements = list(document.parts("statements"))
    excuses = tuple(_read_excuse(node, author) for node in statements if node.text("status") in _EXCUSES)
    return EvidenceReport(
        topic=EvidenceKind.EXCUSES,
        text=f"{author} says that {len(excuses)} of {len(statements)} vulnerabilities do no harm here",
        excuses=excuses,
    )


def _read_excuse(statement: JsonNode, author: str) -> Vulnerability:
    named = statement.fields.get("vulnerability")
    # In the first version of OpenVEX, it is a text.
    vulnerability = JsonNode({"name": named} if isinstance(named, str) else named)
    names = [vulnerability.text("name") or vulnerability.text("@id"), *vulnerability.texts("aliases")]
    reasons = (statement.text("justification").replace("_", " "), statement.text("impact_statement"))
    products = ", ".join(map(_name_product, statement.values("products"))) or "every product"
    why = "; ".join(filter(None, reasons)) or f"no reason, only {statement.text('status')}"
    return Vulnerability(names=frozenset(names), text=f"{author} excuses {names[0]} in {products}: {why}")


def _name_product(product: Json) -> str:
    return product if isinstance(product, str) else JsonNode(product).text("@id") or "an unnamed product"
