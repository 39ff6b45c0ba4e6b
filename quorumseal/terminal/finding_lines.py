# SPDX-License-Identifier: Apache-2.0
"""Draws the findings of a review, which are generally ordered from the most to the least severe.

*Local* findings were made on this computer, and are printed as ordinary output. *Shared* findings are those
that other signers have attached to their decisions. They are untrusted, so they are quoted behind a ``│``,
and some details and informational ones are omitted. No screen ever states that a release is safe.

A finding has a headline, and may have details, such as file names. A screen shows only the first few details,
which are the finding's ``excerpt``, and counts the rest. The findings about an image's settings and labels
name only the settings. A review can pass their old and new ``values``, which then replace those details.

The *usual limits* are the routine findings that say how far a review goes. They share one line, as in "There
is no earlier release to compare with. Quorumseal does not assess whether the code is safe."
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from quorumseal.record.attachment_reader import MISSING_FINDINGS, OMITTED_FINDINGS
from quorumseal.record.finding_types import (
    BASELINE_MISSING,
    CHANGED_LABELS,
    CHANGED_SETTINGS,
    DISCARDED,
    DOWNLOADED,
    IN_REGISTRY,
    MAX_FINDING_CHARS,
    SAME_BYTES,
    SOME_LOCAL,
    Finding,
    arrange_findings,
)
from quorumseal.record.request_summary import SharedFinding
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.ties_text import TieLine
from quorumseal.terminal.untrusted_text import visible

MAX_INFORMATIONAL_FINDINGS: Final = 4
MAX_FINDINGS_WITH_QUOTES: Final = 5
"""Both limits apply per group of signers, so that one signer cannot use up the room of another."""
_USUAL_LIMITS: Final = (DOWNLOADED, "baseline", "no-baseline", "not-judged")
"""The codes of the usual limits: the files were downloaded, which earlier release they were compared with (or
that there is none), and that nothing judges whether the code is safe."""
_PLACEHOLDERS: Final = (MISSING_FINDINGS, OMITTED_FINDINGS, DISCARDED)
"""The findings that Quorumseal itself puts among the shared ones. No signer wrote them."""

type SettingValues = Mapping[str, Sequence[tuple[str, str]]]
"""The lines that replace a finding's details, by its code. Each has ``-`` or ``+``, and a setting's value."""


def draw_own_findings(
    screen: Screen,
    found: Sequence[Finding],
    *,
    heading: str = "",
    list_command: str = "",
    values: SettingValues | None = None,
    ties: TieLine | None = None,
    offers_diff: bool = True,
) -> None:
    """Draw every local finding, because an approval signs them all. The usual limits share one line.

    Args:
        screen: The screen to draw on.
        found: The local findings.
        heading: A line to draw above them.
        list_command: The command that prints them with all of their details.
        values: The values of an image's settings.
        ties: A last line that says what links the files to their source (see ``ties_text``).
        offers_diff: Whether to advise reading the diff, if there is one.
    """
    arranged = arrange_findings(found)
    limits = _find_usual_limits(arranged)
    shown = [finding for finding in arranged if finding not in limits]

    if shown or limits:
        screen.line()
        if heading:
            screen.line(heading)

    # A requester can add labels without any warning. They come first, so that they push nothing out of view.
    labels = [finding for finding in shown if finding.code == CHANGED_LABELS]
    draw_findings(screen, labels, values)
    draw_findings(screen, [finding for finding in shown if finding not in labels], values)
    if list_command and any(_has_more(finding, values) for finding in shown):
        screen.command(f"{GAP}To list all names:", list_command)

    # Each of these codes says that the review had the request's files, and so could have compared them.
    has_files = any(finding.code in (SAME_BYTES, SOME_LOCAL, DOWNLOADED) for finding in arranged)
    if has_files and any(finding.code == BASELINE_MISSING and finding.is_warning for finding in arranged):
        advice = (
            "Put copies of the previous release's files in the current directory, and repeat the command."
        )
        screen.say(Severity.FACT, advice, indent=GAP)

    if ties:
        # That line already says that the downloaded files match the request.
        limits = [finding for finding in limits if finding.code != DOWNLOADED]
    if limits:
        sentences = [f"{visible(finding.message)}." for finding in limits]
        has_diff = has_files or any(finding.code == IN_REGISTRY for finding in arranged)
        if has_diff and offers_diff:
            sentences.append("Read the diff.")
        screen.say(Severity.UNKNOWN, " ".join(sentences), indent=GAP)
    if ties:
        screen.say(*ties, indent=GAP)


def _find_usual_limits(findings: Sequence[Finding]) -> list[Finding]:
    """Return the usual limits in display order. A warning, or a finding with details, keeps its own line."""
    plain = [finding for finding in findings if not finding.is_warning and not finding.details]
    limits = [finding for finding in plain if finding.code in _USUAL_LIMITS]
    return sorted(limits, key=lambda finding: _USUAL_LIMITS.index(finding.code))


def draw_findings(screen: Screen, found: Sequence[Finding], values: SettingValues | None = None) -> None:
    """Draw local findings, each with its headline, its excerpt or values, and a count of other details."""
    for finding in arrange_findings(found):
        _draw_headline(screen, finding, is_quoted=False)
        if values and finding.code in values:
            for sign, text in values[finding.code]:
                # The requester chooses a value, and could hide its end behind any limit.
                line = text.replace("\n", "\\n")
                screen.quote(line, label=f"{sign} ", max_lines=len(line))
        else:
            for quote in finding.excerpt:
                # Even an escaped character takes at most one line, so this limit truncates nothing.
                screen.quote(_one_line(quote), indent=GAP * 2, max_lines=MAX_FINDING_CHARS)

        if _has_more(finding, values):
            screen.add(finding.more_text, indent=GAP)


def _has_more(finding: Finding, values: SettingValues | None) -> bool:
    """Return whether a screen omits some of a finding's details."""
    # ``values`` has every changed setting, but only as many labels as an excerpt has.
    has_all_values = bool(values) and finding.code == CHANGED_SETTINGS
    return bool(finding.more_text) and not has_all_values


def draw_shared_findings(screen: Screen, shared: Iterable[SharedFinding]) -> None:
    """Draw the findings that are attached to signed decisions, grouped by the people who signed them."""
    by_signers: dict[tuple[str, ...], list[Finding]] = defaultdict(list)
    for shared_finding in shared:
        by_signers[shared_finding.signed_by].append(shared_finding.finding)

    for signers, findings in by_signers.items():
        screen.line()
        # The heading never says "you", because a thief may have signed with the reader's stolen key.
        screen.line(f"Findings signed by {names_text(signers)}" if signers else "From the log")

        important = [finding for finding in findings if not finding.is_informational]
        informational = [finding for finding in findings if finding.is_informational]
        shown = important + informational[:MAX_INFORMATIONAL_FINDINGS]
        for number, finding in enumerate(shown):
            _draw_untrusted_finding(screen, finding, with_quotes=number < MAX_FINDINGS_WITH_QUOTES)

        if hidden := len(findings) - len(shown):
            more = count_text(hidden, "more informational finding")
            screen.say(Severity.FACT, f"{more} (use --json to see all findings)", indent=GAP)


def _draw_untrusted_finding(screen: Screen, finding: Finding, *, with_quotes: bool) -> None:
    if finding in _PLACEHOLDERS:
        _draw_headline(screen, finding, is_quoted=False)
        return

    _draw_headline(screen, finding, is_quoted=True)
    if not with_quotes:
        return

    for quote in finding.excerpt:
        screen.quote(GAP + _one_line(quote), indent=GAP * 2, max_lines=2)
    if finding.more_text:
        screen.add(finding.more_text, indent=GAP * 2)


def _draw_headline(screen: Screen, finding: Finding, *, is_quoted: bool) -> None:
    """Draw a headline. If it is a warning that then scrolls away, the screen repeats it above its prompt."""

    def draw() -> None:
        if is_quoted:
            screen.quote(_one_line(finding.message), severity=finding.severity, max_lines=3)
        else:
            screen.say(finding.severity, visible(finding.message), indent=GAP)

    if finding.is_warning:
        screen.keep_in_view(draw, is_urgent=finding.severity is Severity.CRITICAL and not is_quoted)
    else:
        draw()


def _one_line(text: str) -> str:
    return text.replace("\n", " ")
