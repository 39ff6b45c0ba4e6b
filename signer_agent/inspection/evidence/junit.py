# SPDX-License-Identifier: Apache-2.0
"""Parses test reports in the JUnit XML format, as written by pytest, Maven, Gradle, Jest, and others."""

from typing import Final
from xml.parsers import expat

from quorumseal.terminal.formatting import count_text
from signer_agent.inspection.evidence.json_reader import UnreadableEvidenceError, read_time
from signer_agent.inspection.evidence.report_model import EvidenceKind, EvidenceReport

_MAX_DEPTH: Final = 50
_ROOTS: Final = ("testsuites", "testsuite")
_NOT_RUN: Final = ("notrun", "skipped", "disabled", "pending", "untested", "ignored")
_PASSED: Final = ("", "run", "pass", "passed", "success", "ok")
"""A status that is neither here nor in ``_NOT_RUN`` counts as a failure, which tools spell in many ways."""


class _NotATestReportError(Exception):
    """The file is XML, but it is not a test report."""


def read_junit(data: bytes) -> EvidenceReport:
    """Parse a JUnit report. Test cases are counted, because the summary's totals can be missing or wrong."""
    tests = _Tests()
    parser = expat.ParserCreate()
    parser.StartElementHandler = tests.start
    parser.EndElementHandler = tests.end
    parser.StartDoctypeDeclHandler = tests.refuse_document_type

    try:
        parser.Parse(data, True)
    except _NotATestReportError:
        return EvidenceReport(topic=EvidenceKind.OTHER)
    except (expat.ExpatError, LookupError, ValueError) as error:  # A bad encoding raises the last two.
        raise UnreadableEvidenceError(f"the XML is malformed: {error}") from None
    return tests.report()


class _Tests:
    """The XML parser's event handlers, which count the test cases and collect the failures."""

    def __init__(self) -> None:
        self.depth = 0
        self.count = 0
        self.skipped = 0
        self.other_failures = 0
        self.failed = list[str]()
        self.claims_failures = False
        self.timestamp = ""

        # These describe the test case that is being parsed.
        self._name = ""
        self._in_test = False
        self._is_failed = False
        self._is_skipped = False

    def start(self, tag: str, attributes: dict[str, str]) -> None:
        if not self.depth and tag not in _ROOTS:
            raise _NotATestReportError
        self.depth += 1
        if self.depth > _MAX_DEPTH:
            raise UnreadableEvidenceError("the XML is nested too deeply")

        match tag:
            case "testsuites" | "testsuite":
                self._start_suite(attributes)
            case "testcase":
                self._finish_test()
                self._start_test(attributes)
            case "failure" | "error" if self._in_test:
                self._is_failed = True
            case "failure" | "error":
                self.other_failures += 1
            case "skipped":
                self._is_skipped = True

    def end(self, tag: str) -> None:
        self.depth -= 1
        if tag == "testcase":
            self._finish_test()

    def refuse_document_type(self, name: str, *_: object) -> None:
        """Reject a DOCTYPE, whose entities could exhaust memory (the "billion laughs" attack)."""
        if name not in _ROOTS:
            raise _NotATestReportError
        raise UnreadableEvidenceError("the XML has a DOCTYPE, which is not allowed in a test report")

    def report(self) -> EvidenceReport:
        failures = len(self.failed) + self.other_failures
        has_failures = failures > 0 or self.claims_failures
        ran = self.count - self.skipped
        text = f"{count_text(ran, 'test')} ran, {failures} failed, {self.skipped} skipped"
        if self.claims_failures and not failures:
            text += ", but the report's summary lists failures"

        return EvidenceReport(
            topic=EvidenceKind.TESTS,
            text=text,
            passed=ran > 0 and not has_failures,
            is_empty=ran == 0 and not has_failures,
            count=ran,
            made_at=read_time(self.timestamp),
            details=tuple(f"failed: {name}" for name in self.failed),
        )

    def _start_suite(self, attributes: dict[str, str]) -> None:
        if not self.timestamp:
            self.timestamp = attributes.get("timestamp", "")

        for name in ("failures", "errors"):
            number = attributes.get(name, "0").strip()
            if number.strip("0"):
                self.claims_failures = True

    def _start_test(self, attributes: dict[str, str]) -> None:
        self.count += 1
        self._in_test = True

        names = [attributes[key] for key in ("classname", "name") if attributes.get(key)]
        self._name = ".".join(names) or "an unnamed test"

        status = attributes.get("status", "").lower()
        self._is_skipped = status in _NOT_RUN or not names
        self._is_failed = status not in (*_PASSED, *_NOT_RUN)

    def _finish_test(self) -> None:
        if self._is_failed:
            self.failed.append(self._name)
        elif self._is_skipped:
            self.skipped += 1

        self._in_test = False
        self._is_failed = False
        self._is_skipped = False
