# SPDX-License-Identifier: Apache-2.0
"""Lists the project's files without Git, so that the site and the tests also work in a source archive."""

from collections.abc import Iterator
from pathlib import Path

from pathspec import GitIgnoreSpec


def list_project_files(root: Path) -> list[str]:
    """Return the sorted relative paths of the files that the top-level ``.gitignore`` does not exclude."""
    patterns = (root / ".gitignore").read_text().splitlines()
    ignored = GitIgnoreSpec.from_lines([".git", *patterns])
    return sorted(_walk(root, root, ignored))


def _walk(directory: Path, root: Path, ignored: GitIgnoreSpec) -> Iterator[str]:
    # Developers give their virtual environments many names, so .gitignore cannot list them all.
    if (directory / "pyvenv.cfg").exists():
        return

    for path in directory.iterdir():
        name = path.relative_to(root).as_posix()
        if path.is_file() and not ignored.match_file(name):
            yield name
        elif path.is_dir() and not path.is_symlink() and not ignored.match_file(f"{name}/"):
            yield from _walk(path, root, ignored)
