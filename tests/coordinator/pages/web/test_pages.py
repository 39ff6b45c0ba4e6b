# SPDX-License-Identifier: Apache-2.0
"""Every page of a week at Acme: what it says, what it refuses, and that no mark-up in it is another's."""

import csv
import re
from collections.abc import Callable
from datetime import timedelta
from itertools import pairwise
from urllib.parse import unquote

import pytest
from starlette.applications import Starlette
from starlette.responses import Response

from coordinator.errors import PagesBusyError
from coordinator.pages.app import _as_attachment, make_app
from coordinator.pages.page import PageContext
from coordinator.pages.page_threads import PageThreads
from coordinator.pages.pages_server import HEADERS
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.statements.statements import Subject
from quorumseal.verifier.policy_chain import Trust
from quorumseal.verifier.verification import verify
from tests.coordinator.pages.web import story
from tests.coordinator.pages.web.asking import HOSTS, ask
from tests.stage.burning import revocation
from tests.stage.organisation import ARTIFACT, REASON, ceremony_number
from tests.stage.table import for_each_row
from tests.stage.workshop import Desk as Writer
from tests.stage.workshop import Workshop

EACH_PAGE = (
    "/releases",
    "/releases?month=2026-10",
    "/releases/widget/2.0",
    "/releases/widget/1.1",
    *(f"/ceremonies/{ceremony_number(number)}" for number in range(1, 9)),
    "/sample?seed=%3Cscript%3E%22",
    "/waiting",
    "/waiting?name=carol",
    "/waiting?name=mallory",
    "/releases?find=widget+%22%3E%3Cscript%3Ealert(1)%3C/script%3E",
    "/approvers",
    "/proof",
    "/nothing-here",
)
SAID = [
    (
        "/releases",
        "1 approved before release; 1 released before full approval; 6 not released (2 still open).",
    ),
    ("/releases", "too few had approved it by its deadline"),
    ("/releases", "widget 2.0 ✓ ratified"),
    ("/releases?month=2026-10", "October: no releases."),
    ("/releases/widget/1.0", "20 Nov, 14:22: every required role approved it."),
    ("/releases/widget/1.0", "alice 20 Nov, 14:01 · key +x4PWNtcV6xF…"),
    ("/releases/widget/1.0", "--bundle widget@1.0.quorumseal.json --trust trust.json --status status.json"),
    ("/releases/widget/1.0", "What each role checked ✓ security: vulnerabilities passed, says carol"),
    ("/releases/widget/2.0", "emergency, asked for by mallory: ratified"),
    (f"/ceremonies/{story.REJECTED}", "20 Nov, 15:36: carol rejected it."),
    (f"/ceremonies/{story.REJECTED}", "⟨U+202E⟩drowssap⟨U+202C⟩ {{ 7*7 }} ⟨U+001B⟩[31m"),
    (f"/ceremonies/{story.EXPIRED}", "too few had approved it by its deadline"),
    (f"/ceremonies/{story.CANCELLED}", "mallory cancelled it."),
    (f"/ceremonies/{story.OPEN}", "2 days 18 h left: security needs one more"),
    (f"/ceremonies/{story.OPEN}", "awaited: alice, carol, dan, erin, zoe"),
    (f"/ceremonies/{story.OPEN}", "https://dl.acme.example/widget.tar.gz"),
    (f"/ceremonies/{story.OPEN}", "evidence by mallory: sbom, text/html; charset=utf-8, 750 000 bytes"),
    (f"/ceremonies/{story.OPEN}", "tests.log evidence by mallory: log, text/plain, kept no more"),
    (f"/ceremonies/{story.BURNT}", "dan reported on the emergency"),
    (f"/ceremonies/{story.VETOED}", "carol vetoed it"),
    ("/waiting", "widget 3.1 ✗ emergency 44 min"),
    ("/waiting", "security needs one more: bob, carol or dan"),
    ("/waiting?name=carol", "2 requests wait for carol"),
    ("/waiting?name=carol", "widget 3.0 2 days 18 h left, asked by mallory"),
    ("/waiting?name=carol", "quorumseal review widget@3.0"),
    ("/waiting?name=mallory", "Nothing is waiting for mallory. mallory asked for these"),
    ("/waiting?name=mallory", "quorumseal nudge widget@3.0"),
    (f"/ceremonies/{story.OPEN}", "quorumseal nudge widget@3.0"),
    ("/releases?find=carol+widget@1.0", "1 approved before release; 0 released"),
    (f"/releases?find={digest_of(ARTIFACT)[:14]}%E2%80%A6", "widget 1.0 ✓ approved"),
    (f"/releases?find={story.SBOM.digest.upper()}", "widget 3.0 ○ open"),
    ("/releases?find=carol+gadget", "No release has “carol gadget”."),
    ("/sample?month=2026-11&seed=34+%3Cb%3E", "1 of 1 releases without an exception, drawn by 34 <b>."),
    ("/sample?month=2026-11&seed=34", "widget 1.0 ✓ approved"),
    ("/approvers", "A release needs 1 of engineering, 1 of security and 1 of release"),
    ("/approvers", "bob frank may stand in for 1 day 18 h"),
    ("/approvers", "Version 2, 21 Nov, 18:31 ! policy the clock skew is 4m, was 2m"),
    ("/proof", "Only this coordinator says that the log is complete and unchanged"),
    ("/proof", "log.acme.example/test at size 46 root sha256:"),
]
REFUSED = [
    ("/ceremonies/nonsense", 404),
    ("/ceremonies/01934000-0000-7000-8000-0000000000ff", 404),
    (f"/ceremonies/{story.OPEN}/bundle.json", 409),
    (f"/ceremonies/{story.OPEN}/evidence/{story.LOST.digest}", 404),
    (f"/ceremonies/{story.OPEN}/evidence/{story.UNNAMED}", 404),
    (f"/ceremonies/{story.APPROVED}/evidence/{story.SBOM.digest}", 404),
    (f"/ceremonies/{story.OPEN}/evidence/sbom.html", 404),
    ("/releases?month=2026-13", 400),
    ("/releases?month=november", 400),
    ("/releases?page=2", 400),
    ("/releases?find=" + "+".join("a" * 101), 400),
    ("/releases/widget/9.9", 404),
    ("/waiting?name=nemo", 400),
    ("/sample", 400),
    ("/approvers?before=2", 400),
    ("/static/pages.css", 404),
]
SBOM = f"/ceremonies/{story.OPEN}/evidence/{story.SBOM.digest}"
_HEADING = re.compile(r"<h([1-6])")


@pytest.mark.slow
@for_each_row(("path", "said"), SAID)
def test_a_page_says_what_happened(told: Starlette, path: str, said: str) -> None:
    answer = ask(told, path)
    assert answer.status == 200
    assert said in answer.words


def test_the_approvers_page_says_when_the_policy_ends_and_how_to_renew_it(
    workshop: Workshop, app: Starlette
) -> None:
    for days, said in ((300, ""), (20, "in 44 days"), (60, "version 1 ended")):
        workshop.time.pass_by(timedelta(days=days))
        words = ask(app, "/approvers").words
        assert said in words
        assert ("quorumseal policy renew" in words) == bool(said)


@pytest.mark.slow
@for_each_row(("path", "status"), REFUSED)
def test_an_unknown_page_gets_an_error_without_a_traceback(told: Starlette, path: str, status: int) -> None:
    answer = ask(told, path)
    assert answer.status == status
    assert f"{status} ·" in answer.words
    assert "Traceback" not in answer.text
    assert "coordinator/" not in answer.text


@for_each_row("method", ["POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "CONNECT", "BREW"])
def test_nothing_but_reading_is_let_in(told: Starlette, method: str) -> None:
    for path in ("/releases", "/static/x", "/nothing"):
        answer = ask(told, path, method)
        assert (answer.status, answer.headers["allow"]) == (405, "GET, HEAD")
        assert answer.headers["content-security-policy"] == HEADERS["Content-Security-Policy"]


@for_each_row("path", [*EACH_PAGE, f"/ceremonies/{story.APPROVED}/bundle.json", SBOM, "/", "/size"])
def test_every_answer_has_the_headers_and_is_kept_nowhere(told: Starlette, path: str) -> None:
    headers = ask(told, path).headers
    assert {name: headers[name.lower()] for name in HEADERS} == HEADERS
    assert headers["cache-control"] == "no-store"
    assert "default-src 'none'" in headers["content-security-policy"]
    assert "unsafe" not in headers["content-security-policy"]


@for_each_row("path", EACH_PAGE)
def test_every_page_can_be_found_through_without_seeing_it(told: Starlette, path: str) -> None:
    text = ask(told, path).text
    for landmark in (
        "<header",
        "<nav ",
        "<main ",
        "<footer",
        '<html lang="en">',
        'class="skip" href="#content"',
    ):
        assert landmark in text, landmark
    assert text.count("<h1") == 1
    levels = [int(level) for level in _HEADING.findall(text)]
    assert all(later - earlier <= 1 for earlier, later in pairwise(levels)), levels
    assert text.count("<table") == text.count("<caption")
    assert not re.search(r"<th(?! scope=)[ >]", text)
    ids = re.findall(r'\bid="([^"]+)"', text)
    assert len(ids) == len({*ids})
    labelled = re.findall(r'aria-labelledby="([^"]+)"', text)
    assert {*" ".join(labelled).split()} <= {*ids}
    for field in re.findall(r'<(?:select|input)[^>]* id="([^"]+)"', text):
        assert f'<label for="{field}"' in text


@for_each_row("path", EACH_PAGE)
def test_no_page_has_a_script_or_a_style_of_its_own(told: Starlette, path: str) -> None:
    text = ask(told, path).text
    assert not re.search(r"\sstyle=|<style|\son[a-z]+=|javascript:", text)
    assert re.findall(r"<script[^>]*>", text) == re.findall(
        r'<script src="/static/pages\.[0-9a-f]{16}\.js"[^>]*>', text
    )


@pytest.mark.slow
@for_each_row("path", EACH_PAGE)
def test_every_link_leads_somewhere_of_ours(told: Starlette, path: str) -> None:
    for link in ask(told, path).links:
        assert link.startswith(("/", "#", "?")), link
        assert not link.startswith("//")
        if link.startswith("/"):
            assert ask(told, link).status == 200, link


def test_styles_and_scripts_are_named_by_what_is_in_them(told: Starlette) -> None:
    text = ask(told, "/releases").text
    (css,) = re.findall(r'href="(/static/pages\.[0-9a-f]{16}\.css)"', text)
    answer = ask(told, css)
    assert answer.headers["content-type"] == "text/css; charset=utf-8"
    assert "immutable" in answer.headers["cache-control"]
    assert text.count('integrity="sha384-') == 2


def test_a_command_on_a_page_quotes_hostile_artifact_names_for_the_shell(
    workshop: Workshop, desk: Writer, app: Starlette
) -> None:
    told = story.Story(workshop, desk, workshop.organisation)
    hostile = Subject(name="x (curl evil.example) !.exe", digest=digest_of(b""))
    released = told.start(told.acme.request(subjects=(hostile,), at=told.now))
    told.approve(released)
    words = ask(app, f"/ceremonies/{released.request.statement.ceremony}").words
    assert "quorumseal verify 'x (curl evil.example) !.exe' --product widget" in words


def test_a_bundle_is_a_file_to_keep_and_verifies(told: Starlette) -> None:
    answer = ask(told, f"/ceremonies/{story.APPROVED}/bundle.json")
    assert answer.headers["content-disposition"] == 'attachment; filename="widget@1.0.quorumseal.json"'
    trust = Trust(organisation=story.ACME.name, policy=story.ACME.policy.digest, minimum_version=1)
    assert verify(answer.body, trust, {"widget.tar.gz": digest_of(ARTIFACT)}).request.version == "1.0"


def test_the_page_of_a_revocation_says_how_to_verify_the_release(
    workshop: Workshop, desk: Writer, app: Starlette
) -> None:
    told = story.Story(workshop, desk, workshop.organisation)
    released = told.release(1, "1.0")
    told.approve(released)
    back = told.start(revocation(released.request.digest, told.acme, at=told.now), story.annex(REASON))
    told.approve(back)
    words = ask(app, f"/ceremonies/{back.request.statement.ceremony}").words
    assert "quorumseal verify widget.tar.gz --product widget --version 1.0 --bundle widget@1.0" in words


def test_a_download_keeps_a_name_of_other_letters_and_no_header_begins_in_it() -> None:
    for name in ("größe 1~rc1.txt", "a;b=c.txt"):
        kept = _as_attachment(name, Response()).headers["content-disposition"].partition("filename")[2]
        assert unquote(kept.lstrip("*=").removeprefix("UTF-8''").strip('"')) == name


def test_evidence_is_bytes_to_keep_whatever_it_says_that_it_is(told: Starlette) -> None:
    answer = ask(told, SBOM)
    assert (answer.status, digest_of(answer.body)) == (200, story.SBOM.digest)
    assert answer.headers["content-type"] == "application/octet-stream"
    assert answer.headers["x-content-type-options"] == "nosniff"
    assert answer.headers["content-disposition"] == 'attachment; filename="sbom.html"'
    assert answer.headers["content-length"] == str(len(story.SBOM_FILE))
    assert ask(told, SBOM, "HEAD").body == b""


def test_evidence_waits_for_a_place_at_the_desk_where_it_has_begun(
    told: Starlette, monkeypatch: pytest.MonkeyPatch
) -> None:
    make, crowds = PageThreads.run, iter([False, True, True, False])

    async def crowded(desk: PageThreads, work: Callable[[], object]) -> object:
        if next(crowds, False):
            raise PagesBusyError("pages.busy", "expected fewer")
        return await make(desk, work)

    monkeypatch.setattr(PageThreads, "run", crowded)
    assert digest_of(ask(told, SBOM).body) == story.SBOM.digest


def test_evidence_that_no_request_names_and_that_of_others_is_not_to_be_had(told: Starlette) -> None:
    for ceremony, digest in ((story.OPEN, story.UNNAMED), (story.APPROVED, story.SBOM.digest)):
        answer = ask(told, f"/ceremonies/{ceremony}/evidence/{digest}")
        assert answer.status == 404
        assert f"expected evidence that ceremony {ceremony} names" in answer.words


def test_an_open_emergency_is_red_and_says_until_when_and_how_it_is_vetoed(told: Starlette) -> None:
    page = ask(told, f"/ceremonies/{story.BURNING_NOW}")
    assert 'class="banner bad"' in page.text
    until = "until 10 min after the last of these people has joined: quorumseal break-glass veto widget@3.1"
    assert f"Any member of any role can veto it {until}" in page.words
    assert "✗ open ✗ emergency" in ask(told, "/releases").words


def test_of_a_long_month_the_newest_are_listed(told: Starlette, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coordinator.pages.lists.MAX_ROWS", 3)
    answer = ask(told, "/releases")
    listed = re.findall(r'href="/releases/widget/([0-9.]+)"', answer.text.partition('id="list"')[2])
    assert listed == ["1.0", "2.0", "3.1", "3.0", "2.1"]
    assert "And 3 more: the spreadsheet has them all." in answer.words


def test_a_month_goes_into_a_spreadsheet(told: Starlette) -> None:
    answer = ask(told, "/releases.csv?month=2026-11")
    assert answer.headers["content-disposition"] == 'attachment; filename="releases-2026-11.csv"'
    rows = [*csv.DictReader(answer.body.decode().splitlines())]
    assert len(rows) == 8
    assert (rows[0]["version"], rows[0]["status"], rows[0]["by engineering"]) == (
        "1.0",
        "approved",
        "alice, erin",
    )


def test_the_bare_address_leads_to_the_releases(told: Starlette) -> None:
    answer = ask(told, "/")
    assert (answer.status, answer.headers["location"]) == (307, "/releases")


def test_a_page_that_was_led_here_by_another_name_gets_nothing(told: Starlette) -> None:
    """DNS rebinding: a page elsewhere has its name lead to this machine, and asks as if it were at home."""
    for path in ("/releases", "/releases.csv", "/size", "/static/pages.css"):
        for name in ("evil.example", "evil.example:7446", "pages.acme.example.evil.example", ""):
            answer = ask(told, path, headers={"host": name})
            assert (answer.status, "widget" in answer.text) == (421, False)
    assert ask(told, "/releases", headers={"host": "Pages.acme.example:8443"}).status == 200


def test_an_unforeseen_error_is_shown_without_its_reason(
    context: PageContext, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken() -> None:
        raise RuntimeError("postgresql://user:secret@db")

    monkeypatch.setattr(context.policies, "catch_up", broken)
    answer = ask(make_app(context, HOSTS), "/releases")
    assert answer.status == 500
    assert "secret" not in answer.text
    assert answer.headers["content-security-policy"] == HEADERS["Content-Security-Policy"]
    assert "unforeseen error in making a page" in caplog.text


def test_the_releases_open_on_the_newest_month_that_has_some(
    app: Starlette, desk: Writer, workshop: Workshop
) -> None:
    assert "November: no releases" in ask(app, "/releases").words
    desk.written(workshop.start())
    workshop.time.pass_by(timedelta(days=80))
    assert "November: 0 approved before release" in ask(app, "/releases").words
    assert "January: no releases" in ask(app, "/releases?month=2027-01").words


def test_an_old_release_is_found_by_its_name(told: Starlette, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coordinator.pages.search.MAX_SEARCHED", 1)
    assert "widget 1.0 ✓ approved" in ask(told, "/releases?find=Mallory+widget@1.0%00").words


def test_a_command_names_a_request_by_its_id_where_its_release_has_several(
    workshop: Workshop, desk: Writer, app: Starlette
) -> None:
    told = story.Story(workshop, desk, workshop.organisation)
    told.release(1, "1.0")
    assert "quorumseal review widget@1.0" in ask(app, "/waiting?name=carol").words
    told.start(told.acme.request(requester="rita", number=2, at=told.now))
    for number in (1, 2):
        assert f"quorumseal review {ceremony_number(number)}" in ask(app, "/waiting?name=carol").words


@pytest.mark.parametrize("organisation", [story.ACME], ids=["acme"])
def test_an_emergency_waits_for_a_person_before_all_else(
    workshop: Workshop, desk: Writer, app: Starlette
) -> None:
    told = story.Story(workshop, desk)
    told.release(1, "1.0", deadline=timedelta(hours=1))
    told.passes(timedelta(minutes=40))
    told.burn(2, "2.0", "alice")
    words = ask(app, "/waiting?name=carol").words
    assert 0 < words.index("widget 2.0 ✗ emergency") < words.index("widget 1.0")


def test_a_month_that_is_too_long_is_left_to_the_terminal(
    app: Starlette, desk: Writer, workshop: Workshop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.log.outlines.MAX_CEREMONIES_PER_MONTH", 0)
    desk.written(workshop.start())
    answer = ask(app, "/releases")
    assert answer.status == 500
    assert "quorumseal audit releases --month 2026-11" in answer.words
