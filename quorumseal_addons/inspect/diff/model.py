# SPDX-License-Identifier: Apache-2.0
"""What differs between two releases.  Names and lines are foreign text."""

from collections.abc import Iterator
from enum import StrEnum, unique
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.untrusted_text import visible
from quorumseal_addons.inspect.contents.inventory import USUAL_FILE_MODE

MAX_LINE_CHARS: Final = 1_000
"""A longer line is minified, or made to hide something."""
CAVEAT: Final = "From the packages themselves. No program judged what the code does."
_ENDS: Final = {"\r\n": "␍", "\n": "", "": "⟨no line end⟩"}


@unique
class ChangeKind(StrEnum):
    """What became of a file."""

    NEW = "new"
    CHANGED = "changed"
    REMOVED = "removed"


class DiffLine(Frozen, kw_only=False):
    """One line of a file, with its end."""

    sign: str
    """``+``, ``-``, or a space for a line that stays."""
    number: int
    """In the new file; of a line that goes, that of the next."""
    text: str
    too_long: int = 0
    """The length of a line of which this is only the beginning."""
    warnings: tuple[Finding, ...] = ()


class ChangedFile(Frozen):
    """A file that was added or removed, or whose contents or mode changed.  A directory's name ends in ``/``."""

    name: str
    change: ChangeKind
    mode: str = ""
    old_mode: str | None = None
    """The mode in the previous release, if it was different."""
    has_new_contents: bool = True
    """False for a directory, a removed file, and a file of which only the mode changed."""
    hunks: tuple[tuple[DiffLine, ...], ...] = ()
    unread: str | None = None
    """Why it, or a part of it, was not looked into."""
    is_whole: bool = False
    """Whether it is shown as if it were new, for want of its earlier text."""
    lacks_source: bool = False
    """Whether a repository was named, and does not have these bytes."""
    warnings: tuple[Finding, ...] = ()
    """Those that name it, or point to one of its lines."""

    @property
    def mark(self) -> Severity:
        calmest = Severity.UNKNOWN if self.unread else Severity.FACT
        return min(
            [calmest, *(finding.mark for finding in self.warnings)], key=lambda severity: severity.rank
        )

    @property
    def lines(self) -> Iterator[DiffLine]:
        return (line for hunk in self.hunks for line in hunk)

    def count(self, sign: str) -> int:
        return sum(line.sign == sign for line in self.lines)

    @property
    def summary(self) -> str:
        """``new, +9``, ``+3 -2``, or ``mode changed``."""
        counts = " ".join(f"{sign}{count:,}" for sign in "+-" if (count := self.count(sign)))
        is_implied = self.change is ChangeKind.CHANGED and (counts or not self.has_new_contents)
        mode = "" if self.old_mode is None else "mode changed"
        return ", ".join(filter(None, ["" if is_implied else self.change, mode, counts]))

    @property
    def remarks(self) -> Iterator[tuple[Severity, str]]:
        """What stands between its name and its lines."""
        in_lines = {finding for line in self.lines for finding in line.warnings}
        yield from ((finding.mark, finding.says) for finding in self.warnings if finding not in in_lines)
        if self.old_mode is not None:
            yield (
                Severity.FACT,
                visible(f"Mode changed from {self.old_mode or 'none'} to {self.mode or 'none'}"),
            )
        elif self.change is ChangeKind.NEW and self.mode not in ("", USUAL_FILE_MODE):
            yield Severity.FACT, visible(f"Mode {self.mode}")
        if self.unread:
            yield Severity.UNKNOWN, f"Not looked into: {self.unread}"
        if self.lacks_source:
            yield Severity.FACT, "The repository does not have this"
        if self.is_whole:
            yield Severity.FACT, "Shown whole: its earlier text is not at hand"


class ReleaseDiff(Frozen):
    """The files in the order in which they should be read."""

    title: str
    findings: tuple[Finding, ...]
    files: tuple[ChangedFile, ...]

    @property
    def warnings(self) -> list[Finding]:
        return sorted(
            (each for each in self.findings if each.is_warning), key=lambda finding: finding.mark.rank
        )

    @property
    def mark(self) -> Severity:
        """Never a calm one."""
        return self.warnings[0].mark if self.warnings else Severity.UNKNOWN

    @property
    def summary(self) -> str:
        added, gone = (sum(file.count(sign) for file in self.files) for sign in "+-")
        unread = sum(file.unread is not None for file in self.files)
        counts = f"{count_text(len(self.files), 'file')}, +{added:,} -{gone:,} lines"
        return f"{counts}; {unread:,} not looked into" if unread else counts


def line_text(line: DiffLine) -> str:
    end, sign = next(each for each in _ENDS.items() if line.text.endswith(each[0]))
    text = line.text.removesuffix(end).expandtabs(4)
    return visible(text, limit=len(text)) + (f"⟨… {line.too_long:,} characters⟩" if line.too_long else sign)
