# SPDX-License-Identifier: Apache-2.0
"""Injection payloads, and an organization that has them in every field that a signer controls."""

from quorumseal.record.finding_types import Finding
from quorumseal.record.severity import Severity
from quorumseal.statements.notes import Evidence, Report
from tests.coordinator.dashboard.harness import FOUNDED
from tests.harness.documents import sign, subject
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import InMemoryOrg

RUN = "window.ran=1"
HOSTILE = (
    f"<script>{RUN}</script>",
    f"</title></q></code></blockquote></table>--><script>{RUN}</script>",
    f"\"'><img src=x onerror={RUN}>",
    f'" autofocus tabindex=0 onfocus="{RUN}',
    f"<svg><animate onbegin={RUN} attributeName=x dur=1s>",
    f"<a href='javascript:{RUN}'>https://evil.example</a>",
    "<meta http-equiv=refresh content='0;https://evil.example'><base href=//evil.example>",
    "{{ 7 * 7 }}{% include 'base.html' %}",
    "\u202egnp.exe\x1b[2J\x00 p\u0430ypal",
    "W" * 200,
)
HOSTILE_PATHS = ("/releases", "/releases/widget/1.0", "/audit", "/search?q=widget")


def org_that_says(texts: tuple[str, ...]) -> InMemoryOrg:
    org = org_with_findings(at=FOUNDED)
    all_of_them = "\n".join(texts)
    files = tuple(
        subject(f"{number}{text}".replace("/", "")[:100], b"%d" % number)
        for number, text in enumerate(texts[:8])
    )
    evidence = (Evidence(name="tests.xml", attachment=org.attach(all_of_them)),)
    notes = org.request_notes(all_of_them, evidence=evidence)
    asked = org.draft(action="break-glass", artifacts=files, notes=notes)
    org.force("statement", sign(asked, "rita").to_json(), asked)  # no coordinator of ours takes such names
    found = (
        Finding(code=f"c{n}", severity=Severity.CRITICAL, message=text, details=(text,))
        for n, text in enumerate(texts)
    )
    org.approve(asked, notes=org.decision_notes(*found, why=all_of_them))
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint()
    org.declare(Report, "alice", request=asked.digest, text=org.attach(all_of_them))
    return org
