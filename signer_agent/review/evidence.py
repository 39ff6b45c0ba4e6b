# SPDX-License-Identifier: Apache-2.0
"""Files that a requester attaches, such as test reports."""

import os
from collections import Counter
from collections.abc import Mapping, Sequence

from quorumseal.artifacts.digests import UnhashedFile, find_files
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.rules.admission import MAX_EVIDENCE_FILES
from quorumseal.rules.attachments import MAX_ATTACHED_BYTES, MAX_TEXT_BYTES
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.notes import Unreadable
from quorumseal.system.files import open_plain_file
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent


def name_files(paths: Sequence[str]) -> dict[str, UnhashedFile]:
    """Return files by the names that others get: the path in a directory that is named, or the last part."""
    named: dict[str, UnhashedFile] = {}
    for file in find_files(paths):
        name = file.name_in_directory or os.path.basename(file.path)
        try:
            check_artifact_name(name).encode()
        except (FormatError, UnicodeError):
            reason = f"{shell_quote(file.path)} has a name that other systems cannot use"
            raise UserFacingError("usage.file", reason, "Rename it.") from None
        if named.setdefault(name, file) is not file:
            reason = f"{shell_quote(named[name].path)} and {shell_quote(file.path)} would have the same name"
            raise UserFacingError("usage.file", reason, "Name the directory that holds both, or rename one.")
    return named


def gather_evidence(paths: Sequence[str]) -> dict[str, bytes]:
    """No link is followed: a build could put one to a key in the place of its report."""
    evidence, room = {}, MAX_ATTACHED_BYTES - MAX_TEXT_BYTES  # the reason and the salts count, too
    for name, found in name_files(paths).items():
        with open_plain_file(found.path, follow_link=False) as file:
            evidence[name] = file.read(min(found.size, room) + 1)
        room -= len(evidence[name])
        if room < 0:
            reason = f"The evidence has more than {MAX_ATTACHED_BYTES >> 20} MiB"
            raise UserFacingError("usage.file", reason, "Attach less.")
    return evidence


def read_evidence(agent: Agent, ceremony_state: CeremonyState) -> dict[str, bytes]:
    """Return the evidence that is there, by its names.  Of two with one name, one would hide the other."""
    listed = () if isinstance(ceremony_state.notes, Unreadable) else ceremony_state.notes.evidence
    uses = Counter(evidence.name for evidence in listed)
    named = [evidence for evidence in listed[:MAX_EVIDENCE_FILES] if uses[evidence.name] == 1]
    found = agent.attachments({evidence.attachment for evidence in named})
    return {
        evidence.name: found[evidence.attachment].content
        for evidence in named
        if evidence.attachment in found
    }


def save_evidence(evidence: Mapping[str, bytes], directory: str) -> None:
    """The requester chose the names.  So they go into a new directory, and none is hidden, like ``.git``."""
    try:
        os.mkdir(directory, mode=0o700)
        for number, (name, data) in enumerate(evidence.items(), start=1):
            plain_name = "".join(each if each.isalnum() or each in ".-" else "_" for each in name[-60:])
            with open(os.path.join(directory, f"{number}-{plain_name}"), "xb") as file:
                file.write(data)
    except OSError as error:
        reason = f"The evidence cannot be saved in {shell_quote(directory)}: {error.strerror}"
        raise UserFacingError("usage.file", reason, "Name a directory that is not there yet.") from None
