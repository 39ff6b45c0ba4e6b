# SPDX-License-Identifier: Apache-2.0
"""Compares an artifact with a Git commit, to detect code that was injected during the build or packaging."""

import os
import subprocess
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Final, TypeAlias

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from signer_agent.inspection.inventory import Inventory

_MAX_GIT_SECONDS: Final = 60
# The repository may be malicious, so Git must not run its commands, fetch objects, or apply replace refs.
_GIT: Final = ("git", "-c", "core.fsmonitor=false", "-c", "protocol.allow=never")
_ENVIRONMENT: Final = {"GIT_NO_LAZY_FETCH": "1", "GIT_NO_REPLACE_OBJECTS": "1", "GIT_TERMINAL_PROMPT": "0"}


SourceFiles: TypeAlias = Mapping[str, str]
"""Maps the path of each file in a Git commit to its blob ID."""


class SourceDifference(Frozen):
    """Files of an artifact that its source repository does not have."""

    different: tuple[str, ...] = ()
    """Files whose contents differ from those of the file with the same name in the repository."""
    missing: tuple[str, ...] = ()
    """Files that are neither in the repository nor in the previous release."""
    as_before: int = 0
    """The number of files that are not in the repository but were in the previous release (build output)."""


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


def compare_with_source(old: Inventory, new: Inventory, source: SourceFiles) -> SourceDifference:
    """Return the files of ``new`` whose contents are nowhere in the repository.

    A file's path in the repository may have extra leading directories, such as ``src/``.
    """
    known = set(source.values())
    paths = defaultdict[str, list[str]](list)
    for path in source:
        paths[path.rpartition("/")[2]].append(path)
    different, missing, as_before = [], [], 0
    for name, file in new.files.items():
        if file.link or file.git_digest in known:
            continue
        if any(path == name or path.endswith(f"/{name}") for path in paths[name.rpartition("/")[2]]):
            different.append(name)
        elif name in old.files:
            as_before += 1
        else:
            missing.append(name)
    return SourceDifference(different=tuple(different), missing=tuple(missing), as_before=as_before)
