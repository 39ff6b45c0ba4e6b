# SPDX-License-Identifier: Apache-2.0
"""MkDocs hooks that publish each Markdown file at its repository path, along with the files it links to."""

import posixpath
import re
import subprocess
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel

ROOT: Final = Path(__file__).resolve().parents[1]
_PICTURES: Final = (".png", ".svg")
_CODE_OR_LINK: Final = re.compile(r"(?ms)^ *```.*?^ *```|`[^`\n]*`|\]\((?![a-z]+:)([^)\s#]+)[^)\s]*\)")
_UNSEARCHED: Final = "---\nsearch:\n  exclude: true\n---\n"


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Keep the theme's files, and replace those in ``docs_dir`` with pages from the whole repository."""
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.check_output(listing, cwd=ROOT, text=True).split("\0")
    names = sorted(name for name in listed if (ROOT / name).is_file())
    shown: dict[str, str] = {}
    pages = {name: _rewrite_links(name, shown) for name in names if name.endswith(".md")}
    unlisted = [name for name in pages if repr(name) not in str(config["nav"]) and "/adr/" not in name]
    config["nav"][-3]["Reference"] += [name for name in unlisted if name.startswith("docs/")]
    kept = [file for file in files if file.src_dir != config.docs_dir]
    for name, text in (shown | pages).items():
        kept.append(File.generated(config, name, content=text, inclusion=InclusionLevel.NOT_IN_NAV))
    pictures = (name for name in names if name.startswith("docs/") and name.endswith(_PICTURES))
    return Files(
        [*kept, *(File.generated(config, picture, abs_src_path=str(ROOT / picture)) for picture in pictures)]
    )


def _rewrite_links(page: str, shown: dict[str, str]) -> str:
    """Return a page's text, with links to source files and directories redirected to generated pages.

    GitHub and GitLab can display any file or directory, but MkDocs cannot. This function adds a page for each
    such link target to ``shown``.
    """

    def rewrite(found: re.Match[str]) -> str:
        if found[1] is None or found[1].endswith((".md", *_PICTURES)):
            return found[0]
        name = posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(found[1])))
        if (ROOT / name).is_dir():
            shown[f"{name}/README.md"] = _show_directory(name)
            return f"]({found[1].rstrip('/')}/README.md)"
        if not (ROOT / name).is_file():
            return found[0]  # MkDocs reports the broken link.
        text, language = (ROOT / name).read_text(errors="replace"), Path(name).suffix[1:] or "text"
        shown[f"{name}.md"] = f"{_UNSEARCHED}# `{name}`\n\n`````{language}\n{text}\n`````\n"
        return f"]({found[1]}.md)"

    return _CODE_OR_LINK.sub(rewrite, (ROOT / page).read_text())


def _show_directory(name: str) -> str:
    inside = sorted(path.name for path in (ROOT / name).iterdir() if path.name != "__pycache__")
    items = (f"* [{entry}]({entry})\n" if entry.endswith(".md") else f"* `{entry}`\n" for entry in inside)
    return f"{_UNSEARCHED}# `{name}/`\n\n{''.join(items)}"
