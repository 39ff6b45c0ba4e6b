# SPDX-License-Identifier: Apache-2.0
"""Defines observations, which are the results of a comparison before they become findings.

A finding's details are text for people, in which a file's name cannot be told apart from the words around it.
An attacker chooses those names. Code that reassesses a result, or attaches it to a file, therefore reads the
fields of an observation. ``Observation.to_finding`` is the last step.
"""

import json
from collections.abc import Iterable

from quorumseal.frozen import Frozen, replace
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.record.finding_types import Finding
from quorumseal.record.severity import Severity


class Detail(Frozen, kw_only=False):
    """Something that an observation quotes, such as a file's name, a host name, or a changed line."""

    text: str
    sign: str = ""
    """``+`` for an added line, ``-`` for a removed line, and empty for anything else."""
    note: str = ""
    """A remark about a file, such as why the diff cannot show it."""
    is_new_file: bool = False
    bypasses_registry: bool = False
    """Whether the line gives a dependency a URL or a path instead of a version."""

    def describe(self, artifact: str | None) -> str:
        """Return the text for a finding. A changed line follows its file, so it omits the artifact."""
        if self.sign:
            return f"{self.sign} {self.text}"

        if not artifact:
            text = self.text
        elif self.text == artifact.rpartition("/")[2]:  # A plain file is its own only content.
            text = artifact
        else:
            text = f"{artifact}: {self.text}"

        note = "new" if self.is_new_file else self.note
        return f"{text} ({note})" if note else text


class Observation(Frozen):
    """One result of comparing an artifact with its previous version."""

    code: str
    severity: Severity
    message: str
    uncompared_message: str
    """The message to use if there was nothing to compare with. It does not call anything new."""
    details: tuple[Detail, ...]

    def to_finding(self, artifact: str | None = None) -> Finding:
        """Return the finding to show and sign. Name the artifact if the release has several."""
        details = tuple(detail.describe(artifact) for detail in self.details)
        if artifact and not details:
            details = (artifact,)
        return Finding(code=self.code, severity=self.severity, message=self.message, details=details)


def observe(severity: Severity, code: str, message: str, details: Iterable[Detail | str] = ()) -> Observation:
    """Return an observation. A string is short for a detail that has only a text."""
    quoted = tuple(Detail(detail) if isinstance(detail, str) else detail for detail in details)
    return Observation(
        code=code, severity=severity, message=message, uncompared_message=message, details=quoted
    )


def observe_new(
    severity: Severity, code: str, things: str, details: Iterable[Detail | str], *, adjective: str = "New"
) -> Observation:
    """Return an observation about ``things``, such as "network addresses", that the baseline lacks."""
    observation = observe(severity, code, f"{adjective} {things}", details)
    return replace(observation, uncompared_message=things[0].upper() + things[1:])


def write_observations(observations: Iterable[Observation]) -> bytes:
    """Encode observations as a sandboxed process's output."""
    rows = []
    for observation in observations:
        details = [
            (detail.text, detail.sign, detail.note, detail.is_new_file, detail.bypasses_registry)
            for detail in observation.details
        ]
        rows.append(
            [
                observation.code,
                observation.severity,
                observation.message,
                observation.uncompared_message,
                details,
            ]
        )
    return json.dumps(rows, separators=(",", ":")).encode()


def read_observations(answer: bytes) -> list[Observation]:
    """Decode the output of ``write_observations``, which may come from a compromised process.

    Raises:
        ValueError: The output is empty or malformed, or marks an observation as verified or pending.
    """
    try:
        return [_read_observation(row) for row in json.loads(answer)]
    except Exception as error:
        raise ValueError("the output of the sandboxed process is malformed") from error


def _read_observation(row: object) -> Observation:
    match row:
        case [str(code), str(severity), str(message), str(uncompared_message), list(details)]:
            if Severity(severity) in (Severity.PROVED, Severity.WAITING):
                raise ValueError("a sandboxed process cannot verify anything")
            return Observation(
                code=check_name(code),
                severity=Severity(severity),
                message=message,
                uncompared_message=uncompared_message,
                details=tuple(map(_read_detail, details)),
            )
    raise ValueError("an observation is malformed")


def _read_detail(row: object) -> Detail:
    match row:
        case [str(text), "" | "+" | "-" as sign, str(note), bool(is_new_file), bool(bypasses_registry)]:
            return Detail(text, sign, note, is_new_file, bypasses_registry)
    raise ValueError("a detail is malformed")
