# SPDX-License-Identifier: Apache-2.0
"""Reassesses the findings of an artifact that was not compared with a previous version (ADR 42).

Without a previous version, the rules in ``changes`` report all contents as new. That is misleading in two
cases, each of which has a function here: in a product's first release, and if the previous release exists
but its files are unavailable. Neither function lowers or removes a critical finding, so an attacker cannot
get rid of one by withholding the previous release.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.frozen import replace
from quorumseal.record.finding_types import Finding, critical
from quorumseal.record.severity import Severity
from signer_agent.inspection.formats.source_code import STARTS_PROGRAMS

_COMPARATIVE_WORDS: Final = re.compile(r"^(?:New or changed|New|Changed) |\bnow ")


def reassess_first_release(findings: Sequence[Finding], names: Sequence[str]) -> Iterator[Finding]:
    """Yield the findings of a first release, in which the package's ordinary parts are only information.

    Args:
        findings: The findings that result from treating all contents as new.
        names: The names of the product and of its packages in the policy. A module or command counts as the
            package's own only if it has one of these names, because any other could replace that of another
            package. The requester chooses the artifact's name, so that name must not count.
    """
    for finding in findings:
        is_ordinary = all(_is_ordinary(finding.code, quote, names) for quote in finding.details)
        if finding.severity is Severity.WARNING and finding.details and is_ordinary:
            finding = replace(finding, severity=Severity.FACT)
        yield finding


def _is_ordinary(code: str, quote: str, names: Sequence[str]) -> bool:
    if code in ("new-module", "new-command"):
        return _fold(quote.partition(".")[0] if code == "new-module" else quote) in map(_fold, names)
    if code == "new-ability":
        return quote == STARTS_PROGRAMS
    return code in ("new-package", "new-entry-point", "new-address")


def _fold(name: str) -> str:
    """Normalize a name as in PEP 503, so that ``Acme-SDK`` and ``acme_sdk`` are equal."""
    return re.sub(r"[-_.]+", "-", name.lower())


def reassess_uncompared(findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the findings of an artifact whose previous version is unavailable, without calling anything new.

    The caller must add the warning ``baseline-missing``. It replaces the warnings that would only be true if
    the contents were new. A warning that a comparison could have turned into a critical finding is critical.
    """
    for finding in findings:
        message = _COMPARATIVE_WORDS.sub("", finding.message)
        finding = replace(finding, message=message[:1].upper() + message[1:])
        if finding.code == "minified" and (
            names := [name for name in finding.details if ".min." not in name]
        ):
            yield critical("long-line", "Code has a very long line, which may hide obfuscated code", names)
        elif finding.code == "other-registry":
            yield replace(finding, severity=Severity.CRITICAL)
        else:
            yield (
                replace(finding, severity=Severity.UNKNOWN)
                if finding.severity is Severity.WARNING
                else finding
            )
