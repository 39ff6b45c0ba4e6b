# SPDX-License-Identifier: Apache-2.0
"""Who approved despite which kinds of warnings.

A finding's sentence, quotes and even its code are a signer's text, which could name an open hole, or lure.
So a notification has only these words of ours.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from quorumseal.record.record import RequestRecord
from quorumseal.terminal.formatting import count_text, names_text

_CODES: Final = {
    "a new script runs at installation": "install-script package-script",
    "something new runs by itself": "autostart plug-in new-entry-point",
    "what runs by itself has changed": "changed-script changed-run-file other-command other-settings",
    "a new address is in the code": "new-address package-address",
    "it changes what npm publishes or installs": "publish-config package-name npm-settings",
    "its files have moved": "top-directory",
    "files were read without a sandbox": "no-sandbox",
    "it needs a new package": "new-package",
    "it can do more than before": "new-ability set-uid runs-as-root",
    "code is hidden or hard to read": "hidden-text long-line minified",
    "it has grown, or has a new file": "grown grown-code new-artifact",
    "a test failed": "tests-failed",
    "no test report": "tests-missing",
    "no scan, or one that shows nothing": "vulnerabilities-missing vulnerabilities-unknown",
    "tests are old, fewer or undecided": "tests-old tests-fewer tests-unknown",
    "a scan or another check failed": "vulnerabilities-failed report-failed",
    "nothing proves who built it": "provenance-failed provenance-missing provenance-unverified",
    "evidence is missing or unreadable": "evidence-missing evidence-unreadable",
    "files were not looked into": "inspector-failed not-compared image-unread",
    "files could not be read": "unreadable baseline-unreadable unread-files",
    "the release before was not at hand": "baseline-missing",
    "files hide from their readers": "writes-outside hidden-names duplicate-names",
    "an approver lacked files, or had other bytes": "files-missing other-bytes",
    "what an approver found is missing": "findings-missing",
    "a colleague's machine warned": "colleague-warned",
    "the last evidence is unreadable": "baseline-evidence",
    "the requester's reason is missing": "reason-missing",
    "it overlaps with another request or release": "other-files other-release other-request shared-files",
    "it is revoked or held, or was never released": "stopped never-released",
    "a check is waived": "waiver",
    "it lifts a revocation or a hold": "lift lift-unknown",
    "it was rejected or held": "rejected rejected-before held-before",
    "its name or version may mislead": "lower-version look-alike-version look-alike-name",
}
_KINDS: Final = {code: words for words, codes in _CODES.items() for code in codes.split()}
_OTHER: Final = "a warning of another kind"


def count_warnings(request: RequestRecord) -> str:
    """Return the end of a subject, such as ``: 3 warnings``."""
    count = sum(shared.finding.is_warning for shared in request.findings)
    return f": {count_text(count, 'warning')}" if count else ""


def tell_approvals(request: RequestRecord) -> Iterator[str]:
    """Yield sentences, and last the list of kinds."""
    by_count = defaultdict(list)
    for approval in (approval for role in request.seats for approval in role.signed):
        by_count[len(approval.despite)].append(approval.who + (" (by phone)" if approval.by_passkey else ""))
    for count, names in sorted(by_count.items()):
        despite = f"despite {count_text(count, 'warning')}" if count else "it"
        yield f"{names_text(names)} approved {despite}."
    codes = (shared.finding.code for shared in request.findings if shared.finding.is_warning)
    if kinds := dict.fromkeys(_KINDS.get(code, _OTHER) for code in codes):
        yield "\n".join(["Approvers were warned:", *(f"  - {kind}" for kind in kinds)])
