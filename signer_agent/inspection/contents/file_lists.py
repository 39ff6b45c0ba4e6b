# SPDX-License-Identifier: Apache-2.0
"""Orders the files that the diff cannot show, because a prompt has room for only the first names.

Every release changes its javadoc and the program of each platform, which would otherwise push a planted class
or test file off the screen. The requester chooses the names, so they decide nothing but the order.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from quorumseal.frozen import replace
from quorumseal.record.finding_types import Finding
from signer_agent.inspection.formats.source_code import is_documentation
from signer_agent.inspection.observations import Detail, Observation


def merge_file_lists(lists: Iterable[tuple[str | None, Observation]]) -> Iterator[Finding]:
    """Yield one finding for each kind of list. Files that the fewest artifacts resemble come first.

    Args:
        lists: Each observation, after the name of its artifact if the release has several.
    """
    files_by_kind = defaultdict[Observation, list[tuple[str | None, Detail]]](list)
    artifacts_by_word = defaultdict[str, set[str | None]](set)
    for artifact, observation in lists:
        kind = replace(observation, details=())
        for file in observation.details:
            files_by_kind[kind].append((artifact, file))
            artifacts_by_word[_first_word(file)].add(artifact)

    def order(located: tuple[str | None, Detail]) -> tuple[bool, int]:
        artifact, file = located
        return is_documentation(artifact or ""), len(artifacts_by_word[_first_word(file)])

    for kind, files in files_by_kind.items():
        details = tuple(file.describe(artifact) for artifact, file in sorted(files, key=order))
        yield replace(kind.to_finding(), details=details)


def _first_word(file: Detail) -> str:
    """Return what the names of one program have in common, such as ``tool-linux`` and ``bin/tool.exe``."""
    base_name = file.text.rpartition("/")[2]
    return re.split(r"[-_.]", base_name, maxsplit=1)[0]
