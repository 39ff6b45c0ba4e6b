# SPDX-License-Identifier: Apache-2.0
"""All that an auditor can ask."""

from collections.abc import Callable, Iterator
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.queries import exceptions_report as exceptions
from quorumseal_addons.audit.queries import (
    keys_report,
    organization_report,
    releases_report,
    warnings_report,
)
from quorumseal_addons.audit.queries.rows import AuditRow


class AuditQuery(Frozen, kw_only=False):
    """A question, without what answers it."""

    asks: str
    noun: str
    """What one row is."""
    plural: str
    columns: str
    heading: str = ""
    """``audit check`` asks those that have one."""


_REQUEST: Final = "release action requester approvers why"
_RELEASE: Final = "release state action requester approvals warnings waivers files why"

# fmt: off
QUESTIONS: Final[dict[str, tuple[AuditQuery, Callable[[AuditContext], Iterator[AuditRow]]]]] = {
    "releases": (
        AuditQuery("what was asked for, and how does it stand?", "release", "releases", _RELEASE),
        releases_report.list_releases,
    ),
    "approvals": (
        AuditQuery("who approved or rejected what?", "decision", "decisions",
              "release action signer decision roles checks despite passkey key why renews"),
        releases_report.list_decisions,
    ),
    "people": (
        AuditQuery("who had which roles, and when?", "set of roles", "sets of roles",
              "name machine roles root until last_signed"),
        organization_report.list_people,
    ),
    "breaches": (
        AuditQuery("which rules did the coordinator break?", "breach", "breaches", "code position",
              "The coordinator broke its rules"),
        exceptions.list_breaches,
    ),
    "keys": (
        AuditQuery("whose key was stolen, and what rested on it?", "lost key", "lost keys",
              "owner keys blockers blocked_at unblocked_at revoked_at good_until rested_on_it approved_again "
              "still_void why",
              "Lost or stolen keys"),
        keys_report.list_lost_keys,
    ),
    "logs": (
        AuditQuery("was a new log started, and what did it drop?", "new log", "new logs",
              "origin signers dropped unseen", "New logs"),
        organization_report.list_new_logs,
    ),
    "break-glass": (
        AuditQuery("was each ratified, and reported on?", "break-glass request", "break-glass requests",
              f"{_REQUEST} ending ratified_at reported_at report", "Break-glass"),
        exceptions.list_break_glass,
    ),
    "policies": (
        AuditQuery("how did the rules change, and what became weaker?", "policy", "policies",
              "signers weaker other_changes digest", "Weakened policies and new keys"),
        organization_report.list_policies,
    ),
    "warnings": (
        AuditQuery("what was approved despite warnings, by whom and why?", "request approved despite warnings",
              "requests approved despite warnings", f"{_REQUEST} warned despite reasons found unknown",
              "Approved despite warnings"),
        warnings_report.list_warnings,
    ),
    "disagreements": (
        AuditQuery("where did two agents find different things?", "disagreement", "disagreements",
              f"{_REQUEST} differ found unknown", "Agents found different things"),
        warnings_report.list_disagreements,
    ),
    "waivers": (
        AuditQuery("what was approved without a check?", "waiver", "waivers", f"{_REQUEST} checks", "Waivers"),
        exceptions.list_waivers,
    ),
    "retries": (
        AuditQuery("what was approved though somebody had rejected it?", "overruled rejection",
              "overruled rejections", f"{_REQUEST} rejected_by", "Approved after a rejection"),
        exceptions.list_retries,
    ),
    "revocations": (
        AuditQuery("what was held or revoked?", "hold or revocation", "holds and revocations",
              f"{_REQUEST} until", "Holds and revocations"),
        exceptions.list_revocations,
    ),
    "lifts": (
        AuditQuery("what was released again after that?", "lift", "lifts", f"{_REQUEST} lifted", "Lifts"),
        exceptions.list_lifts,
    ),
    "extensions": (
        AuditQuery("which deadlines were moved?", "extension", "extensions", "release signer deadline",
              "Extensions"),
        exceptions.list_extensions,
    ),
    "missing": (
        AuditQuery("which findings and texts are gone?", "missing attachment", "missing attachments",
              "about signer content digest", "Missing attachments"),
        exceptions.list_missing,
    ),
}
SIGNED: Final = AuditQuery("what did a person, or a key, sign?", "signature", "signatures",
                      "signer what release needed key")
SAMPLE: Final = AuditQuery("which approved releases shall I look at?", "release drawn", "releases drawn",
                      f"{_RELEASE} rank")
"""These two take a word: a name or a key, and a seed."""
# fmt: on
