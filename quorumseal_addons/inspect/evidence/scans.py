# SPDX-License-Identifier: Apache-2.0
"""Reads scans for vulnerabilities: the JSON of grype and Trivy, and what static analyses write as SARIF."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Final, TypeAlias

from quorumseal.refusal import quoted
from quorumseal.terminal.words import count_text
from quorumseal.value import replace
from quorumseal_addons.inspect.evidence.document import JsonPart, find_digest
from quorumseal_addons.inspect.evidence.report import OTHER_DIGEST, EvidenceReport, Topic, Vulnerability

Rated: TypeAlias = tuple[str, Vulnerability]
"""A severity in lower case, and the vulnerability."""

_SEVERE: Final = ("critical", "high")
SEVERITIES: Final = (*_SEVERE, "medium", "low", "negligible", "info", "none", "unknown")
"""Worst first.  The last means that no severity is published yet."""
_MIN_SEVERE_SCORE: Final = 7
_MENDED: Final = ", mended in a newer version"
_IGNORED: Final = ", which the scan was told to ignore"
_SOME_IMAGE: Final = frozenset({OTHER_DIGEST})
"""What the scan of an image without a digest is about: it may be any."""
_PLATFORM: Final = re.compile("[a-z0-9]{1,12}/[a-z0-9]{1,12}")


def report_vulnerabilities(
    found: Iterable[Rated], *, about: frozenset[str], made_at: datetime | None = None
) -> EvidenceReport:
    """Return what a scan says. It can't pass if it leaves out severities."""
    rated = [(severity if severity in SEVERITIES else "", each) for severity, each in found]
    counts = Counter(severity for severity, _ in rated)
    words = [f"{counts[severity]} {severity}" for severity in SEVERITIES if counts[severity]]
    if counts[""]:
        words.append(f"{counts['']} without a severity")
    severe = tuple(each for severity, each in rated if severity in _SEVERE)
    return EvidenceReport(
        topic=Topic.VULNERABILITIES,
        text=", ".join(words) or "none known",
        passed=False if severe else None if counts[""] else True,
        count=len(rated),
        about=about,
        made_at=made_at,
        severe=severe,
    )


def read_grype(document: JsonPart) -> EvidenceReport:
    """Read grype's own JSON, which says how old the data of the scan is."""
    ignored = [match for match in document.parts("ignoredMatches") if _is_excused(match)]
    found = [*map(_read_match, document.parts("matches")), *map(_read_ignored_match, ignored)]
    source, database = document.part("source"), document.part("descriptor").part("db")
    built = database.part("status").time("built") or database.time("built")
    report = report_vulnerabilities(found, about=frozenset(), made_at=built)
    match source.text("type"):
        case "image":
            return _add_image(report, source.part("target"))
        case "file" if not found:
            text = (
                "none known in a packed file, but grype may not have looked inside: scan the unpacked folder"
            )
            return replace(report, passed=None, text=text)
    return report


def _add_image(report: EvidenceReport, target: JsonPart) -> EvidenceReport:
    """Add which image it is; and which platform, if that is one of several."""
    manifest = find_digest(target.text("manifestDigest"))
    about = manifest.union(*map(find_digest, target.texts("repoDigests")))
    platform = f"{target.text('os')}/{target.text('architecture')}"
    is_one_of_several = about != manifest and _PLATFORM.fullmatch(platform)
    text = f"{report.text} for {platform}" if is_one_of_several else report.text
    return replace(report, about=about or _SOME_IMAGE, text=text)


def _read_match(match: JsonPart) -> Rated:
    vulnerability, package = match.part("vulnerability"), match.part("artifact").text("name")
    name, severity = vulnerability.text("id"), vulnerability.text("severity").lower()
    names = {name, *(each.text("id") for each in match.parts("relatedVulnerabilities"))}
    is_fixed = vulnerability.part("fix").text("state") == "fixed"
    text = f"{name} in {package}, {severity}" + (_MENDED if is_fixed else "")
    return severity, Vulnerability(names=frozenset(names), text=text)


def _read_ignored_match(match: JsonPart) -> Rated:
    severity, found = _read_match(match)
    return severity, replace(found, text=found.text + _IGNORED)


def _is_excused(match: JsonPart) -> bool:
    """Whether the requester had it ignored.  By itself, grype ignores only the kernel's, in its headers."""
    return not all(
        rule.text("match-type") == "exact-indirect-match"
        and rule.part("package").text("upstream-name").startswith(("kernel", "linux"))
        for rule in match.parts("appliedIgnoreRules")
    )


def read_trivy(document: JsonPart) -> EvidenceReport:
    """Read Trivy's own JSON.  It has the age of its data if a server scanned, or the requester added it."""
    trivy, metadata = document.part("Trivy"), document.part("Metadata")
    databases = [each.part("VulnerabilityDB").time("UpdatedAt") for each in (trivy.part("Server"), trivy)]
    found, packages = list[Rated](), 0
    for result in document.parts("Results"):
        packages += len(result.values("Packages"))
        for kind in ("Vulnerabilities", "Secrets", "Misconfigurations"):
            found += [_read_trivy_finding(each, result.text("Target")) for each in result.parts(kind)]
        for modified in result.parts("ExperimentalModifiedFindings"):
            severity, each = _read_trivy_finding(modified.part("Finding"), result.text("Target"))
            found.append((severity, replace(each, text=each.text + _IGNORED)))
    about = frozenset[str]().union(*map(find_digest, metadata.texts("RepoDigests")))
    if not about and document.text("ArtifactType") == "container_image":
        about = _SOME_IMAGE
    report = report_vulnerabilities(found, about=about, made_at=next(filter(None, databases), None))
    return replace(report, count=report.count + packages, text=report.text + _name_platform(metadata))


def _read_trivy_finding(finding: JsonPart, target: str) -> Rated:
    name = finding.text("VulnerabilityID") or finding.text("RuleID") or finding.text("ID")
    severity = "none" if finding.text("Status") == "PASS" else finding.text("Severity").lower()
    text = f"{name} in {finding.text('PkgName') or target}, {severity}"
    text += _MENDED if finding.text("FixedVersion") else ""
    return severity, Vulnerability(names=frozenset({name, *finding.texts("VendorIDs")}), text=text)


def _name_platform(metadata: JsonPart) -> str:
    """Say which platform of an image was scanned: its digest may be that of several."""
    image = metadata.part("ImageConfig")
    platform = f"{image.text('os')}/{image.text('architecture')}"
    return f" for {platform}" if _PLATFORM.fullmatch(platform) else ""


def read_sarif(document: JsonPart) -> EvidenceReport:
    """Read the findings of static analyses.  They look up no packages, but may rate what they find."""
    levels, severe, tools = Counter[str](), list[Vulnerability](), list[str]()
    for run in document.parts("runs"):
        tool = run.part("tool").part("driver").text("name")
        tools.append(quoted(tool) if tool else "a tool without a name")
        for level, vulnerability in _read_results(run):
            levels[level] += 1
            if vulnerability:
                severe.append(vulnerability)
    text = (
        f"{', '.join(tools)}: {count_text(levels.total(), 'finding')}, {count_text(levels['error'], 'error')}"
    )
    return EvidenceReport(
        topic=Topic.FINDINGS,
        text=text + (f", {len(severe)} high or critical" if severe else ""),
        passed=not severe and not levels["error"],
        count=levels.total(),
        severe=tuple(severe),
    )


def _read_results(run: JsonPart) -> Iterator[tuple[str, Vulnerability | None]]:
    tool = run.part("tool")
    rules = {
        rule.text("id"): rule
        for component in (*tool.parts("extensions"), tool.part("driver"))
        for rule in component.parts("rules")
    }
    for result in run.parts("results"):
        if (
            result.text("kind") not in ("", "fail", "open", "review")
            or result.text("baselineState") == "absent"
        ):
            continue
        name = result.text("ruleId") or result.part("rule").text("id")
        rule = rules.get(name) or rules.get(name.rpartition("/")[0]) or JsonPart(None)
        level = result.text("level") or rule.part("defaultConfiguration").text("level") or "warning"
        score = rule.part("properties").text("security-severity")
        text = f"{name}, rated {score}"
        yield level, Vulnerability(names=frozenset({name}), text=text) if _is_severe(score) else None


def _is_severe(score: str) -> bool:
    try:
        return not float(score or 0) < _MIN_SEVERE_SCORE  # so that "nan" counts as severe
    except ValueError:
        return True
