# SPDX-License-Identifier: Apache-2.0
"""Compares an artifact with a Git commit, to detect code that was injected during the build or packaging."""

import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, TypeAlias

from quorumseal.errors import UserFacingError
from quorumseal.record.finding_types import Finding, fact, warning
from quorumseal.terminal.formatting import count_text
from signer_agent.inspection.formats.source_code import is_code
from signer_agent.inspection.inventory import Inventory

_MAX_GIT_SECONDS: Final = 60
# The repository may be malicious, so Git must not run its commands, fetch objects, or apply replace refs.
_GIT: Final = ("git", "-c", "core.fsmonitor=false", "-c", "protocol.allow=never")
_ENVIRONMENT: Final = {"GIT_NO_LAZY_FETCH": "1", "GIT_NO_REPLACE_OBJECTS": "1", "GIT_TERMINAL_PROMPT": "0"}
_BUILD_FILE: Final = re.compile(
    r"configure|Makefile.*|setup\.py|build\.rs|meson\.build|CMakeLists\.txt"
    r"|.+\.(?:m4|ac|am|cmake|mk|sh|gradle|targets|props)"
)

SourceFiles: TypeAlias = Mapping[str, str]
"""Maps the path of each file in a Git commit to its blob ID."""


def read_source_files(source: str) -> SourceFiles:
    """List the files of a Git commit.

    Args:
        source: A directory, whose ``HEAD`` is used, or a revision of the repository in the current directory.
    """
    directory, commit = (source, "HEAD") if Path(source).is_dir() else (".", source)
    name = _run_git(directory, "rev-parse", "--verify", "--end-of-options", f"{commit}^{{commit}}").strip()
    listed = _run_git(directory, "ls-tree", "-rz", "--full-tree", name).split("\0")
    entries = (entry.partition("\t") for entry in listed)
    # Submodules are skipped. Git does not check their commit IDs, so an attacker could enter any file's ID.
    return {path: about.partition(" blob ")[2] for about, _, path in entries if " blob " in about}


def _run_git(directory: str, *arguments: str) -> str:
    try:
        process = subprocess.run(  # noqa: S603 - options cannot be injected: see --end-of-options
            [*_GIT, "-C", directory, *arguments],
            capture_output=True,
            check=True,
            timeout=_MAX_GIT_SECONDS,
            env={**os.environ, **_ENVIRONMENT},
        )
    except FileNotFoundError:
        raise UserFacingError("usage.file", "--source requires Git", "Install Git and try again.") from None
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired):
        reason = "Git cannot read the commit that --source specifies"
        next_step = "Specify the directory of a Git repository, or a commit in the current repository."
        raise UserFacingError("usage.file", reason, next_step) from None
    return process.stdout.decode("utf-8", "replace")


def compare_with_source(old: Inventory, new: Inventory, source: SourceFiles) -> Iterator[Finding]:
    """Report the files of ``new`` whose contents are nowhere in the repository.

    A file's path in the repository may have extra leading directories, such as ``src/``.
    """
    known, paths = set(source.values()), defaultdict[str, list[str]](list)
    for path in source:
        paths[path.rpartition("/")[2]].append(path)
    foreign = [name for name, file in new.files.items() if not file.link and file.git_digest not in known]
    in_build, different, code = list[str](), list[str](), list[str]()
    for name in foreign:
        base_name = name.rpartition("/")[2]
        runs_in_build = _BUILD_FILE.fullmatch(base_name)
        if not (runs_in_build or is_code(name)):
            continue
        if any(path == name or path.endswith(f"/{name}") for path in paths[base_name]):
            different.append(name)
        elif name not in old.files:
            (in_build if runs_in_build else code).append(name)
    for kind, text, names in (
        ("foreign-build-file", "New build scripts that are not in the source repository", in_build),
        ("differs-from-source", "Code that differs from the same file in the source repository", different),
        ("not-in-source", "New code that is not in the source repository", code),
    ):
        if names:
            yield warning(kind, text, names)
    if others := len(foreign) - len(in_build + different + code):
        text = f"{count_text(others, 'other file')} not in the source repository, presumably build output"
        yield fact("built-files", text)
