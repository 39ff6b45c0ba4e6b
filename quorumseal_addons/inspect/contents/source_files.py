# SPDX-License-Identifier: Apache-2.0
"""What a git repository has, to compare an artifact with its source."""

import os
import subprocess
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Final, TypeAlias

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal_addons.inspect.contents.inventory import Inventory

_MAX_GIT_SECONDS: Final = 60
# An attacker may have made the repository: git must run and fetch nothing, and replace no object.
_GIT: Final = ("git", "-c", "core.fsmonitor=false", "-c", "protocol.allow=never")
_ENVIRONMENT: Final = {"GIT_NO_LAZY_FETCH": "1", "GIT_NO_REPLACE_OBJECTS": "1", "GIT_TERMINAL_PROMPT": "0"}


SourceFiles: TypeAlias = Mapping[str, str]
"""The files of a commit by their paths: Git's name for the bytes of each."""


class SourceDifference(Frozen):
    """Files of an artifact that its source repository does not have."""

    different: tuple[str, ...] = ()
    """The repository has other bytes under this name."""
    missing: tuple[str, ...] = ()
    """New since the release before, and not in the repository."""
    as_before: int = 0
    """How many others the repository lacks, as it did for the release before: what the build makes."""


def read_source_files(source: str) -> SourceFiles:
    """Return the files of a directory's current commit, or of a commit in the current directory's repository."""
    directory, commit = (source, "HEAD") if Path(source).is_dir() else (".", source)
    name = _run_git(directory, "rev-parse", "--verify", "--end-of-options", f"{commit}^{{commit}}").strip()
    listed = _run_git(directory, "ls-tree", "-rz", "--full-tree", name).split("\0")
    entries = (entry.partition("\t") for entry in listed)
    # Not submodules: their commits are elsewhere, so one could be named by the digest of any file.
    return {path: about.partition(" blob ")[2] for about, _, path in entries if " blob " in about}


def _run_git(directory: str, *words: str) -> str:
    try:
        done = subprocess.run(  # noqa: S603 - options cannot be injected: see --end-of-options
            [*_GIT, "-C", directory, *words],
            capture_output=True,
            check=True,
            timeout=_MAX_GIT_SECONDS,
            env={**os.environ, **_ENVIRONMENT},
        )
    except FileNotFoundError:
        raise UserFacingError("usage.file", "--source needs git", "Install it.") from None
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired):
        next_step = "Name a directory with a git repository, or a commit of the one that you are in."
        raise UserFacingError("usage.file", "--source names no commit that git can read", next_step) from None
    return done.stdout.decode("utf-8", "replace")


def compare_with_source(old: Inventory, new: Inventory, source: SourceFiles) -> SourceDifference:
    """Find files that are not in the repository; its path may be longer there, as in ``src/…``."""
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
