# SPDX-License-Identifier: Apache-2.0
"""What this machine finds out about a request.  It is shown, and an approval signs exactly that."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from tempfile import TemporaryDirectory

from quorumseal.artifacts.finder import find_artifacts
from quorumseal.cli.refusals import ExplainedError
from quorumseal.cli.table import INSPECTORS
from quorumseal.kernel.statements import Request
from quorumseal.record.attached import Attached
from quorumseal.record.findings import Finding, arrange_findings
from quorumseal.record.marks import Mark
from quorumseal.record.record import digests_to_read
from quorumseal.rules.admission import MAX_EVIDENCE_FILES
from quorumseal.rules.cases import Case, cases_of
from quorumseal.rules.notes import request_notes
from quorumseal.rules.state import revocations_of
from quorumseal.terminal.screen import progress_meter
from quorumseal.value import Value
from signer_agent.agent import Agent
from signer_agent.releases.past import find_sharing, last_releases
from signer_agent.review.files import Files, Sources, find_in_files, gather_files, usual_folders
from signer_agent.review.findings import Background, find_colleagues_warnings, find_in_log
from signer_agent.signing.statements import now


class Review(Value):
    """One request, as one machine sees it."""

    request: Request
    files: Files
    findings: tuple[Finding, ...]
    passed: frozenset[str] = frozenset()
    """The checks that inspectors have made."""

    @property
    def warnings(self) -> tuple[Finding, ...]:
        return tuple(each for each in self.findings if each.is_warning)


@contextmanager
def private_folder() -> Iterator[str]:
    """Yield a folder for downloads and copies, which only this user can change."""
    try:
        folder = TemporaryDirectory(prefix="quorumseal-", ignore_cleanup_errors=True)
    except OSError as error:
        reason = f"No temporary folder can be made: {error.strerror}"
        raise ExplainedError("usage.file", reason, "Make room, or name another in TMPDIR.") from None
    with folder as path:
        yield path


def review_case(agent: Agent, case: Case, sources: Sources, folder: str) -> Review:
    """Review a request that stands in the log."""
    request, notes = case.request, request_notes(case.request)
    if not request.action.releases and sources.paths:
        reason = f"What is open is a request to {request.action} {request.product} {request.version}"
        raise ExplainedError("usage.arguments", reason, "If you mean that, name no files.")
    files = Files()
    if request.action.releases:
        files = gather_files(request, notes.download, sources, agent.settings, folder)
    return review_request(agent, request, files, read_evidence(agent, case), folder)


def review_request(
    agent: Agent, request: Request, files: Files, evidence: Mapping[str, bytes], folder: str
) -> Review:
    """Review a request, or the draft of one."""
    cases = cases_of(agent.history, request.product, request.version)
    own = [each for each in cases if each.request.digest == request.digest]
    last = last_releases(agent.history, request.product)
    revocations = revocations_of(agent.state, agent.history, request.product)
    background = Background(
        cases=tuple(cases),
        attachments=agent.attachments(digests_to_read(own)),
        evidence=frozenset(evidence),
        revocations={each.commit: each.revocation for each in revocations if each.revocation},
        last_versions=tuple(each.version for each in last),
        sharing_versions=() if request.action.releases else tuple(find_sharing(agent, request)),
    )
    findings, passed = [*find_in_log(request, background, at=now())], frozenset[str]()
    if request.action.releases:
        findings += find_in_files(request, files)
        if INSPECTORS:
            more, passed = _inspect(agent, request, files, evidence, last, folder)
            findings += more
        elif evidence:
            says = "No program read the evidence"
            findings.append(Finding(code="evidence", mark=Mark.UNKNOWN, says=says, quotes=tuple(evidence)))
    for case in own:
        findings += [*find_colleagues_warnings(case, Attached(background.attachments), findings)]
    return Review(request=request, files=files, findings=arrange_findings(findings), passed=passed)


def read_evidence(agent: Agent, case: Case) -> dict[str, bytes]:
    """Return the evidence that is there, by its names.  Of two with one name, one would hide the other."""
    listed = request_notes(case.request).evidence
    uses = Counter(each.name for each in listed)
    named = [each for each in listed[:MAX_EVIDENCE_FILES] if uses[each.name] == 1]
    found = agent.attachments({each.attachment for each in named})
    return {each.name: found[each.attachment].content for each in named if each.attachment in found}


def _inspect(
    agent: Agent,
    request: Request,
    files: Files,
    evidence: Mapping[str, bytes],
    last: Sequence[Request],
    folder: str,
) -> tuple[Sequence[Finding], frozenset[str]]:
    from signer_agent.review.inspection import inspect_files

    before = next((each for each in last if each.version != request.version), None)
    places = usual_folders(agent.settings)
    baseline = [] if before is None else find_artifacts(before, (), places, progress_meter("Hashing"))
    matching = [each for each in files.hashed if each.matches]
    found = inspect_files(
        request, matching, evidence, [each for each in baseline if each.matches], INSPECTORS, folder
    )
    # A check of some of the files is no check of the release.
    is_whole = {each.artifact for each in matching} == set(request.artifacts)
    return found.findings, found.checks if is_whole else frozenset()
