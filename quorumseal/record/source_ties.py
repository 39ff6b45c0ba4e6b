# SPDX-License-Identifier: Apache-2.0
"""Collects what ties a release's files to their source, which matters if the diff cannot show them (ADR 79).

A compiled file can be tied to its source by a rebuilder's matching build, by verified provenance, or by
someone's own copies. The answer changes with each decision, so every reader computes it from the log.

An attacker wants hostile files to look checked, and a rebuilder that caught them to look like one that is
down. Two rules prevent that:

1. Only an approval of exactly these files counts, and never one by a requester of this version, by a passkey,
   or by a blocked or revoked key.
2. A rebuilder's rejection counts whatever has happened to its key, until that rebuilder approves the files.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence, Set
from enum import StrEnum
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.ceremony import SignedDecision
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.quorum import fill_seats
from quorumseal.kernel.statements import Approval, Decision, Request
from quorumseal.record.attachment_reader import AttachmentSet
from quorumseal.record.finding_types import (
    FILE_LISTS,
    FILES_MISSING,
    IMAGE_NOT_INSPECTED,
    NOT_REBUILT,
    PROVENANCE,
    Finding,
    critical,
    warning,
)
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.statements.image_file_split import files_in, images_in
from quorumseal.statements.policy_settings import PolicySettings, settings_of
from quorumseal.statements.sbom_files import exempt_sboms_in

_GAPS: Final = (*FILE_LISTS, IMAGE_NOT_INSPECTED, FILES_MISSING, "unreadable")
"""The codes of the findings which say that the diff cannot show a file."""


class RebuildProblem(StrEnum):
    """Why an emergency cannot count on the rebuilders."""

    REJECTED = "rejected"
    OTHER_FILES = "other-files"
    """A rebuilder that is needed has decided only on other files for this version."""
    SILENT = "silent"
    """A rebuilder that is needed has not decided, which an attacker can always arrange."""


class SkippedRebuilders(Frozen):
    """The rebuilders that an emergency for some files would skip or overrule."""

    problem: RebuildProblem
    names: tuple[str, ...]

    @property
    def finding(self) -> Finding:
        """The warning about such an emergency."""
        names = " and ".join(self.names)
        if self.problem is RebuildProblem.REJECTED:
            return critical(NOT_REBUILT, f"The files of this emergency were rejected by {names}")

        skips = f"This emergency skips {names}"
        if self.problem is RebuildProblem.OTHER_FILES:
            return critical(NOT_REBUILT, f"{skips}, which decided on other files for this version")
        advice = "Do not assume an outage. Ask whether the independent build matches"
        return warning(NOT_REBUILT, f"{skips}, which has no valid approval of these files. {advice}")


class SourceTies(Frozen):
    """What the log says about exactly one set of files, in all requests for their version."""

    files: tuple[str, ...]
    """The names of the files, without the SBOMs that the policy exempts from rebuilding."""
    images: tuple[str, ...]
    has_gap: bool
    """Whether anyone has reported that the diff cannot show a file."""
    requesters: frozenset[str]
    """Everyone who has requested the version. Their copies always match."""
    reports: Mapping[str, tuple[Finding, ...]]
    """The findings of the other signers who have approved the files."""
    rebuilders: frozenset[str]
    skipped: SkippedRebuilders | None


def has_gap(findings: Sequence[Finding]) -> bool:
    """Return whether a review says that the diff cannot show a file."""
    return any(finding.code in _GAPS for finding in findings)


def list_rebuilders(policy: Policy, product: str) -> frozenset[str]:
    """Return the machine signers whose approval of a regular release counts (specification rule C4)."""
    rule = policy.find_rule(Action.RELEASE, product)
    if rule is None:
        return frozenset()

    roles = {requirement.role for requirement in rule.quorum}
    machines = [signer for signer in policy.signers if signer.machine and signer.roles & roles]
    return frozenset(signer.name for signer in machines if not signer.roles & rule.requesters)


class VersionDecisions:
    """The decisions on all requests to release one version, by their files.

    Args:
        ceremonies: All requests for the version.
        distrusted: The IDs of the keys that are blocked or revoked.
    """

    def __init__(self, ceremonies: Sequence[CeremonyState], distrusted: Set[str]) -> None:
        releases = [ceremony for ceremony in ceremonies if ceremony.request.action.releases]
        self._distrusted = distrusted
        self._requesters = {name for ceremony in releases for name in ceremony.request.requesters}

        self._by_files = defaultdict[frozenset[Subject], dict[int, SignedDecision]](dict)
        for ceremony in releases:
            by_position = self._by_files[frozenset(ceremony.request.artifacts)]
            for stored, signed in zip(ceremony.chain[1:], ceremony.decisions, strict=False):
                by_position[stored.position] = signed

    def find_ties(self, request: Request, policy: Policy, attached: AttachmentSet) -> SourceTies:
        """Return what ties the files of a request, or of a draft, to their source."""
        requesters = request.requesters | self._requesters
        has_source = _has_source(policy, request.product)
        reports = {}
        for name, decision in self._find_last_decisions(request).items():
            if isinstance(decision, Approval) and name not in requesters:
                findings = attached.findings(decision)
                reports[name] = tuple(found for found in findings if has_source or found.code != PROVENANCE)

        reviews = [attached.findings(signed.decision) for signed in self._list_decisions(request)]
        sboms = exempt_sboms_in(request, policy)
        files = [file for file in files_in(request.artifacts) if file not in sboms]
        return SourceTies(
            files=tuple(file.name for file in files),
            images=tuple(image.name for image in images_in(request.artifacts)),
            has_gap=any(map(has_gap, reviews)),
            requesters=requesters,
            reports=reports,
            rebuilders=list_rebuilders(policy, request.product),
            skipped=self.find_skipped_rebuilders(request, policy),
        )

    def find_skipped_rebuilders(self, request: Request, policy: Policy) -> SkippedRebuilders | None:
        """Return the rebuilders that have rejected the files, or else those whose approval is missing."""
        rebuilders = list_rebuilders(policy, request.product)
        decisions = self._find_last_decisions(request)
        approving = {name for name, decision in decisions.items() if isinstance(decision, Approval)}
        if rejecting := (rebuilders & decisions.keys()) - approving:
            return SkippedRebuilders(problem=RebuildProblem.REJECTED, names=tuple(sorted(rejecting)))

        undecided = rebuilders - approving
        if not self._are_needed(undecided, request, policy):
            return None

        if misled := undecided & self._find_signers_of_other_files(request):
            return SkippedRebuilders(problem=RebuildProblem.OTHER_FILES, names=tuple(sorted(misled)))
        return SkippedRebuilders(problem=RebuildProblem.SILENT, names=tuple(sorted(undecided)))

    def _find_signers_of_other_files(self, request: Request) -> set[str]:
        signers = set[str]()
        for files, by_position in self._by_files.items():
            if files != frozenset(request.artifacts):
                signers.update(signed.decision.signer for signed in by_position.values())
        return signers

    def _list_decisions(self, request: Request) -> list[SignedDecision]:
        """Return the decisions on a release's files in the order of the log. A stop has no ties."""
        by_position = self._by_files[frozenset(request.artifacts)] if request.action.releases else {}
        return [by_position[position] for position in sorted(by_position)]

    def _find_last_decisions(self, request: Request) -> dict[str, Decision]:
        """Return each signer's last decision on a request's files, except for approvals that say nothing."""
        last = {}
        for signed in self._list_decisions(request):
            is_void = signed.key.is_passkey or signed.key.id in self._distrusted
            if not (is_void and isinstance(signed.decision, Approval)):
                last[signed.decision.signer] = signed.decision
        return last

    def _are_needed(self, undecided: Set[str], request: Request, policy: Policy) -> bool:
        """Return whether these rebuilders would fill a seat of the release rule that nobody else can fill."""
        rule = policy.find_rule(Action.RELEASE, request.product)
        if rule is None or not undecided:
            return False

        requesters = request.requesters | self._requesters
        people = policy.persons if rule.requester_counts else policy.persons - requesters
        eligible = people | list_rebuilders(policy, request.product)
        everyone = {signer.name: signer.roles for signer in policy.signers if signer.name in eligible}
        others = {name: roles for name, roles in everyone.items() if name not in undecided}
        return len(fill_seats(rule.quorum, others)) < len(fill_seats(rule.quorum, everyone))


def _has_source(policy: Policy, product: str) -> bool:
    """Return whether the policy names a repository, without which no provenance can be verified."""
    settings = settings_of(policy)
    return isinstance(settings, PolicySettings) and settings.source_of(product) is not None
