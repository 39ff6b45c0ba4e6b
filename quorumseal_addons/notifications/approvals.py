# SPDX-License-Identifier: Apache-2.0
"""Describes who has approved a request, and which kinds of warnings the approvers saw.

A signer controls a finding's description, its quotes, and even its code. That text could disclose an unfixed
vulnerability or contain a phishing message, so notifications use only the fixed descriptions in this module.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from quorumseal.record.record import RequestRecord
from quorumseal.terminal.formatting import count_text, names_text

_CODES: Final = {
    "a new script runs at installation": "install-script package-script",
    "new code runs automatically": "autostart plug-in new-entry-point",
    "code that runs automatically changed": "changed-script changed-run-file other-command other-settings",
    "the code contains a new network address": "new-address package-address",
    "settings for what npm publishes or installs changed": "publish-config package-name npm-settings",
    "the package's top-level directory changed": "top-directory",
    "files were inspected without a sandbox": "no-sandbox",
    "the release has a new dependency": "new-package",
    "the package installs a new top-level module": "new-module",
    "the code has new capabilities or privileges": "new-ability set-uid runs-as-root",
    "code is hidden or hard to read": "hidden-text long-line minified",
    "the release is much larger or has a new artifact": "grown grown-code new-artifact",
    "a test failed": "tests-failed",
    "there is no test report": "tests-missing",
    "the vulnerability scan is missing or inconclusive": "vulnerabilities-missing vulnerabilities-unknown",
    "test results are old or inconclusive, or there are fewer tests": "tests-old tests-fewer tests-unknown",
    "a vulnerability scan or another check failed": "vulnerabilities-failed report-failed",
    "the build provenance is not verified": "provenance-failed provenance-missing provenance-unverified",
    "evidence is missing or unreadable": "evidence-missing evidence-unreadable",
    "some files were not inspected": "inspector-failed not-compared image-unread",
    "some files could not be read": "unreadable baseline-unreadable unread-files",
    "the previous release was not available for comparison": "baseline-missing",
    "an archive has unsafe, hidden, or duplicate file names": "writes-outside hidden-names duplicate-names",
    "an approver's copies of the files were missing or did not match": "files-missing other-bytes",
    "an approver's signed findings are missing": "findings-missing",
    "another approver reported warnings": "colleague-warned",
    "the previous release's evidence is unreadable": "baseline-evidence",
    "the requester's reason is missing": "reason-missing",
    "the request overlaps another request or release": "other-files other-release other-request shared-files",
    "the release is revoked, on hold, or was never approved": "stopped never-released",
    "the request waives a check": "waiver",
    "the request lifts a revocation or a hold": "lift lift-unknown",
    "this or an earlier request was rejected, or there was a hold": "rejected rejected-before held-before",
    "the name or version may be misleading": "lower-version look-alike-version look-alike-name",
}
_KINDS: Final = {code: description for description, codes in _CODES.items() for code in codes.split()}
_OTHER: Final = "another warning (open the request for details)"


def count_warnings(request: RequestRecord) -> str:
    """Return a suffix for a subject line, such as ``: 3 warnings``. It is empty if there are no warnings."""
    count = sum(shared.finding.is_warning for shared in request.findings)
    return f": {count_text(count, 'warning')}" if count else ""


def describe_approvals(request: RequestRecord) -> Iterator[str]:
    """Yield sentences that say who has approved, followed by a list of the kinds of warnings, if any."""
    by_count = defaultdict(list)
    for approval in (approval for role in request.seats for approval in role.signed):
        by_count[len(approval.despite)].append(approval.who + (" (by phone)" if approval.by_passkey else ""))
    for count, names in sorted(by_count.items()):
        accepted = f" and accepted {count_text(count, 'warning')}" if count else ""
        yield f"{names_text(names)} approved{accepted}."
    codes = (shared.finding.code for shared in request.findings if shared.finding.is_warning)
    if kinds := dict.fromkeys(_KINDS.get(code, _OTHER) for code in codes):
        yield "\n".join(["The approvers saw these kinds of warnings:", *(f"  - {kind}" for kind in kinds)])
