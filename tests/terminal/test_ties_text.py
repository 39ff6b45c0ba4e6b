# SPDX-License-Identifier: Apache-2.0
"""Tests the line that says what ties the files that the diff cannot show to their source."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.pages.release import ReleaseView
from quorumseal.record.finding_types import (
    DOWNLOADED,
    JOB_PROVED,
    NOT_REBUILT,
    PROVENANCE,
    SOME_LOCAL,
    Finding,
    claim,
    unchecked,
    warning,
)
from quorumseal.record.severity import Severity
from quorumseal.statements.policy_settings import SourceRepository
from quorumseal.terminal.record_screen import draw_record
from quorumseal.terminal.review_screen import draw_review
from quorumseal.terminal.ties_text import describe_ties
from tests.harness.documents import subject
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import SETTINGS, InMemoryOrg
from tests.harness.rebuilders import (
    BINARY,
    LOCAL_COPIES,
    MATCHING_BUILD,
    OTHER_PROGRAMS,
    PROGRAMS,
    approve,
    org_with_rebuilders,
)
from tests.terminal.harness import CAROL, render

NOTHING = "Nothing ties the files that the diff cannot show to the source."
COPIES = "match local copies (built or downloaded), according to alice."
VERIFIED = replace(claim(PROVENANCE, "The release was built from acme/widget"), severity=Severity.PROVED)


def some_local(*names: str) -> Finding:
    return unchecked(SOME_LOCAL, "Only these are local copies", names)


def line_of(org: InMemoryOrg) -> tuple[str, str] | None:
    return describe_ties(org.record().requests[-1].ties)


def review(org: InMemoryOrg, *found: Finding) -> str:
    record = org.record()
    text = render(lambda screen: draw_review(screen, record, CAROL, record.requests[-1].digest, found))
    return " ".join(text.split())


@pytest.fixture
def org() -> InMemoryOrg:
    """Return an organization in which rebuilders can approve, but are not needed."""
    return org_with_rebuilders(builders="erin", requester_counts=True)


@pytest.mark.parametrize(
    ("by", "finding", "severity", "text"),
    [
        ("left", MATCHING_BUILD, "claim", "An independent build matches, according to left."),
        ("alice", MATCHING_BUILD, "unknown", NOTHING),
        ("alice", VERIFIED, "unknown", NOTHING),
        ("alice", claim(JOB_PROVED, "A CI job made the request"), "unknown", NOTHING),
        ("alice", LOCAL_COPIES, "claim", f"The files {COPIES}"),
        (
            "alice",
            some_local("linux"),
            "unknown",
            f"Nothing ties macos to the source. The other files {COPIES}",
        ),
        ("alice", some_local("unrelated"), "unknown", NOTHING),
        ("bob", LOCAL_COPIES, "unknown", NOTHING),
    ],
)
def test_the_line_claims_no_more_than_a_signer_other_than_the_requester_has_reported(
    org: InMemoryOrg, by: str, finding: Finding, severity: str, text: str
) -> None:
    approve(org, org.submit_request("bob", artifacts=PROGRAMS), by, finding, BINARY)
    assert line_of(org) == (severity, text)


def test_an_erased_report_is_no_tie(org: InMemoryOrg) -> None:
    request = approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD)
    org.attachments.clear()
    approve(org, request, "alice", BINARY)
    assert line_of(org) == ("unknown", NOTHING)


def test_there_is_no_line_for_a_readable_release_unless_a_rebuilder_rejects_it(org: InMemoryOrg) -> None:
    request = approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD)
    assert line_of(org) is None

    org.reject(request, "right", "")
    assert line_of(org) == ("warning", "right rejected these files, although left reported a matching build.")


def test_the_line_names_the_rebuilders_whose_approval_is_missing() -> None:
    org = org_with_rebuilders(needed=2)
    approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD, BINARY)
    text = "An independent build matches, according to left. There is no approval from right."
    assert line_of(org) == ("claim", text)


def test_the_names_of_files_are_quoted_and_few(org: InMemoryOrg) -> None:
    others = [subject(f"a{number} matches", b"%d" % number) for number in range(3, 9)]
    approve(org, org.submit_request(artifacts=(*PROGRAMS, *others)), "alice", some_local("linux"), BINARY)
    line = line_of(org)
    assert line
    assert line[1].startswith("Nothing ties 'a3 matches', 'a4 matches', or 5 more to the source.")


def test_a_shortened_name_does_not_vouch_for_the_file_that_has_that_name(org: InMemoryOrg) -> None:
    files = subject("a" * 201, b"1"), subject("a" * 199 + "…", b"hostile")
    approve(org, org.submit_request(artifacts=files), "alice", some_local("a" * 201), BINARY)
    assert line_of(org) == ("unknown", NOTHING)


def test_a_review_merges_the_download_into_the_line_and_omits_the_requesters_copies(org: InMemoryOrg) -> None:
    approve(org, org.submit_request("bob", artifacts=PROGRAMS), "bob", LOCAL_COPIES)
    downloaded = unchecked(DOWNLOADED, "They were not compared with a local build")
    assert "local copies" not in review(org, downloaded)
    assert "not compared with a local build" in review(org, downloaded)

    text = review(org, downloaded, BINARY)
    assert "local" not in text
    assert text.endswith(
        f"? The downloaded files match the request. {NOTHING} "
        "To compare your own build, add its directory to this command."
    )


def test_only_the_readers_own_verification_of_provenance_is_marked_as_verified(org: InMemoryOrg) -> None:
    org.submit_request(artifacts=PROGRAMS)
    assert review(org, BINARY, VERIFIED).endswith("✓ Verified provenance ties the files to the source.")
    assert "according to you." in review(org, BINARY, LOCAL_COPIES)


def test_show_has_the_line_and_keeps_a_signed_warning_that_a_review_recomputes(org: InMemoryOrg) -> None:
    stale = warning(NOT_REBUILT, "This emergency skips left")
    approve(org, org.submit_request("bob", artifacts=PROGRAMS), "bob", LOCAL_COPIES, BINARY, stale)
    shown = render(lambda screen: draw_record(screen, org.record(), CAROL))
    assert NOTHING in shown
    assert "local copies" not in shown
    assert "skips left" in shown
    assert "skips left" not in review(org)


def test_a_report_of_provenance_needs_a_source_in_the_policy_and_yields_to_the_readers_review() -> None:
    source = SourceRepository(product="widget", repository="git.acme.example/widget")
    org = org_with_findings(notes=replace(SETTINGS, sources=(source,)).to_json())
    approve(org, org.submit_request(artifacts=PROGRAMS), "alice", VERIFIED, BINARY)
    assert line_of(org) == ("claim", "Verified provenance ties the files to the source, according to alice.")
    assert NOTHING in review(org, BINARY)


def test_a_newer_decoy_neither_vouches_for_other_files_nor_hides_their_warnings() -> None:
    org = org_with_rebuilders()
    org.reject(org.submit_request("alice", artifacts=OTHER_PROGRAMS), "left", "")
    hostile = org.submit_request("bob", "break-glass", artifacts=OTHER_PROGRAMS)
    honest = approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD, BINARY)
    decoy = org.escalate(honest, "rita")

    shown = " ".join(render(lambda screen: draw_record(screen, org.record(), CAROL)).split())
    assert "From the log ✗ │ The files of this emergency were rejected by left" in shown
    assert f"! For the request {hostile.digest[7:19]}: left rejected these files." in shown
    assert f"For the request {decoy.digest[7:19]}: An independent build matches" in shown
    assert org.record().verdict.critical_count == 1


@pytest.mark.parametrize("reassurance", [MATCHING_BUILD, LOCAL_COPIES, VERIFIED, some_local("linux")])
@pytest.mark.parametrize(("emergency_files", "is_shown"), [(PROGRAMS, True), (OTHER_PROGRAMS, False)])
def test_nothing_reassuring_is_shown_beside_a_request_with_other_files(
    reassurance: Finding, emergency_files: tuple[Subject, ...], is_shown: bool
) -> None:
    org = org_with_rebuilders()
    script = warning("install-script", "An install script is new")
    doubt = unchecked("files-not-examined", "The files were not examined")
    honest = approve(org, org.submit_request(artifacts=PROGRAMS), "left", reassurance, script, doubt)
    org.submit_request("bob", "break-glass", artifacts=emergency_files)
    org.escalate(honest, "rita")

    record = org.record()
    terminal = render(lambda screen: draw_record(screen, record, CAROL))
    dashboard = [shared.finding.message for shared in ReleaseView(record, org.state).findings]
    for shown in terminal, dashboard:
        assert script.message in shown
        assert doubt.message in shown
        assert (reassurance.message in shown) is is_shown


def test_swapping_the_names_of_files_keeps_their_warnings_and_nothing_else(org: InMemoryOrg) -> None:
    script = warning("install-script", "An install script is new")
    first = approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD, VERIFIED, script)
    org.cancel(first, "rita")
    org.submit_request(artifacts=(subject("linux", b"2"), subject("macos", b"1")))

    original, swapped = org.record().requests
    assert len(original.findings) == 3
    assert [shared.finding for shared in swapped.findings] == [script]


def test_a_rejection_comes_before_the_matching_download(org: InMemoryOrg) -> None:
    org.reject(org.submit_request(artifacts=PROGRAMS), "left", "")
    text = review(org, unchecked(DOWNLOADED, "They were not compared with a local build"))
    assert text.endswith("! left rejected these files. The downloaded files match the request.")
