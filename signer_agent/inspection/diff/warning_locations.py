# SPDX-License-Identifier: Apache-2.0
"""Attaches warnings to the files and lines of a diff that probably caused them.

A warning is attached to each file that its details name, and to each added line that contains all the words
of one of its details.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from quorumseal.frozen import replace
from quorumseal.record.finding_types import Finding, warning
from signer_agent.inspection.diff.model import DiffLine
from signer_agent.inspection.formats.installed_names import is_misleading
from signer_agent.inspection.formats.source_code import find_abilities

HIDDEN_CHARACTERS: Final = warning("hidden-characters", "An added line contains invisible characters")
_WORD: Final = re.compile(r"\w+")
_MAX_INDEXED_QUOTES: Final = 20
"""The limit for each warning.

The limit hides nothing, because all warnings are also listed above the files.
"""


class WarningLocations:
    """An index of one artifact's warnings by file name and by quoted words. Results omit the details."""

    def __init__(self, findings: Iterable[Finding], names: Iterable[str]) -> None:
        self._by_name = {name: list[Finding]() for name in names}
        self._by_word = defaultdict[str, list[tuple[set[str], Finding]]](list)
        self._by_ability = dict[str, Finding]()
        for finding in (finding for finding in findings if finding.is_warning):
            bare = replace(finding, details=())
            for number, quote in enumerate(finding.details):
                paths = (word.removeprefix("./") for word in quote.split())
                parts = {quote, quote.partition(": ")[0], *paths}
                for name in parts & self._by_name.keys():
                    self._by_name[name].append(bare)
                words = set(_WORD.findall(quote.lower()))
                if finding.code == "new-ability":
                    self._by_ability[quote] = bare
                elif words and number < _MAX_INDEXED_QUOTES and quote not in self._by_name:
                    self._by_word[max(sorted(words), key=len)].append((words, bare))

    def naming(self, name: str) -> list[Finding]:
        """Return the warnings whose details mention the file ``name``."""
        return self._by_name[name]

    def annotate_line(self, line: DiffLine) -> DiffLine:
        """Return ``line`` with the warnings that apply to it. Only added lines get warnings."""
        if line.sign != "+":
            return line
        words = set(_WORD.findall(line.text.lower())) if self._by_word else set()
        candidates = (candidate for word in sorted(words) for candidate in self._by_word.get(word, ()))
        found = [finding for sought, finding in candidates if sought <= words]
        if self._by_ability:
            abilities = find_abilities(line.text.encode(errors="replace"), ())
            found += [finding for ability, finding in self._by_ability.items() if ability in abilities]
        text = line.text.removeprefix("\ufeff") if line.number == 1 else line.text
        if is_misleading(text.removesuffix("\n").removesuffix("\r").replace("\t", "").replace("\f", "")):
            found.append(HIDDEN_CHARACTERS)
        return replace(line, warnings=tuple(dict.fromkeys(found))) if found else line
