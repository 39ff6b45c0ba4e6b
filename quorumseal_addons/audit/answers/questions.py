# SPDX-License-Identifier: Apache-2.0
"""All that an auditor can ask."""

from collections.abc import Callable, Iterator
from typing import Final

from quorumseal.value import Value
from quorumseal_addons.audit.answers import exception_answers as exceptions
from quorumseal_addons.audit.answers import (
    key_answers,
    organisation_answers,
    release_answers,
    warning_answers,
)
from quorumseal_addons.audit.answers.rows import AuditRow
from quorumseal_addons.audit.examination.audit import Audit


class Inquiry(Value, kw_only=False):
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
QUESTIONS: Final[dict[str, tuple[Inquiry, Callable[[Audit], Iterator[AuditRow]]]]] = {
    "releases": (
        Inquiry("what was asked for, and how does it stand?", "release", "releases", _RELEASE),
        release_answers.list_releases,
    ),
    "approvals": (
        Inquiry("who approved or rejected what?", "decision", "decisions",
              "release action signer decision roles checks despite passkey key why renews"),
        release_answers.list_decisions,
    ),
    "people": (
        Inquiry("who had which roles, and when?", "set of roles", "sets of roles",
              "name machine roles root until last_signed"),
        organisation_answers.list_people,
    ),
    "breaches": (
        Inquiry("which rules did the coordinator break?", "breach", "breaches", "code position",
              "The coordinator broke its rules"),
        exceptions.list_breaches,
    ),
    "keys": (
        Inquiry("whose key was stolen, and what rested on it?", "lost key", "lost keys",
              "owner keys blockers blocked_at unblocked_at revoked_at good_until rested_on_it approved_again "
              "still_void why",
              "Lost or stolen keys"),
        key_answers.list_lost_keys,
    ),
    "logs": (
        Inquiry("was a new log started, and what did it drop?", "new log", "new logs",
              "origin signers dropped unseen", "New logs"),
        organisation_answers.list_new_logs,
    ),
    "break-glass": (
        Inquiry("was each ratified, and reported on?", "break-glass request", "break-glass requests",
              f"{_REQUEST} ending ratified_at reported_at report", "Break-glass"),
        exceptions.list_break_glass,
    ),
    "policies": (
        Inquiry("how did the rules change, and what became weaker?", "policy", "policies",
              "signers weaker other_changes digest", "Weakened policies and new keys"),
        organisation_answers.list_policies,
    ),
    "warnings": (
        Inquiry("what was approved despite warnings, by whom and why?", "request approved despite warnings",
              "requests approved despite warnings", f"{_REQUEST} warned despite reasons found unknown",
              "Approved despite warnings"),
        warning_answers.list_warnings,
    ),
    "disagreements": (
        Inquiry("where did two agents find different things?", "disagreement", "disagreements",
              f"{_REQUEST} differ found unknown", "Agents found different things"),
        warning_answers.list_disagreements,
    ),
    "waivers": (
        Inquiry("what was approved without a check?", "waiver", "waivers", f"{_REQUEST} checks", "Waivers"),
        exceptions.list_waivers,
    ),
    "retries": (
        Inquiry("what was approved though somebody had rejected it?", "overruled rejection",
              "overruled rejections", f"{_REQUEST} rejected_by", "Approved after a rejection"),
        exceptions.list_retries,
    ),
    "revocations": (
        Inquiry("what was held or revoked?", "hold or revocation", "holds and revocations",
              f"{_REQUEST} until", "Holds and revocations"),
        exceptions.list_revocations,
    ),
    "lifts": (
        Inquiry("what was released again after that?", "lift", "lifts", f"{_REQUEST} lifted", "Lifts"),
        exceptions.list_lifts,
    ),
    "extensions": (
        Inquiry("which deadlines were moved?", "extension", "extensions", "release signer deadline",
              "Extensions"),
        exceptions.list_extensions,
    ),
    "missing": (
        Inquiry("which findings and texts are gone?", "missing attachment", "missing attachments",
              "about signer content digest", "Missing attachments"),
        exceptions.list_missing,
    ),
}
SIGNED: Final = Inquiry("what did a person, or a key, sign?", "signature", "signatures",
                      "signer what release needed key")
SAMPLE: Final = Inquiry("which approved releases shall I look at?", "release drawn", "releases drawn",
                      f"{_RELEASE} rank")
"""These two take a word: a name or a key, and a seed."""
# fmt: on
