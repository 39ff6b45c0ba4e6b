# SPDX-License-Identifier: Apache-2.0
"""MkDocs hooks that publish each Markdown file at its repository path, along with the files it links to.

The hooks also take the logo and the colors from the dashboard, add an overview page to each large section,
and install the search in ``site_theme/search.js``, which ``site_search.toml`` tunes.
"""

import posixpath
import re
import tomllib
from collections.abc import Iterator
from importlib.resources import files as package_files
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

from docs.tools.project_files import list_project_files

ROOT: Final = Path(__file__).resolve().parents[2]
_DASHBOARD: Final = ROOT / "quorumseal/pages/static"
_SEARCH: Final = tomllib.loads((ROOT / "docs/tools/site_search.toml").read_text())
_PICTURES: Final = (".png", ".svg")
_CODE_OR_LINK: Final = re.compile(r"(?ms)^ *```.*?^ *```|`[^`\n]*`|\]\((?![a-z]+:)([^)\s#]+)[^)\s]*\)")
_TITLE: Final = re.compile(r"(?m)^# (.+)")
_UNSEARCHED: Final = "---\nsearch:\n  exclude: true\n---\n"
_OVERVIEWS: Final = {
    "Core guides": ("docs/how-to/index.md", "These guides cover the tasks that every team has."),
    "Optional features": ("docs/how-to/optional.md", "Skip each heading that does not apply to your team."),
    "Reference": ("docs/reference/index.md", "Look up a command, an error code, a setting, or a format."),
    "Explanation": ("docs/explanation/index.md", "Learn how Quorumseal works, and what its limits are."),
}
"""The path and the introduction of each generated overview page, by the title of its section."""


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Keep the theme's files, and replace those in ``docs_dir`` with pages from the whole repository."""
    names = list_project_files(ROOT)
    shown: dict[str, str] = {}
    pages = {name: _indent_lists(_rewrite_links(name, shown)) for name in names if name.endswith(".md")}
    for name in [*pages, *_SEARCH["keywords"]]:
        if re.match("docs/(?!adr/)", name) and repr(name) not in str(config["nav"]):
            raise PluginError(
                f"{name} is not in the nav of mkdocs.yml. Add it to the section where it belongs."
            )
    for section in config["nav"]:
        for title in section.keys() & _OVERVIEWS.keys():
            name, introduction = _OVERVIEWS[title]
            links = "\n".join(_list_pages(section[title], pages))
            shown[name] = (
                f"---\ntemplate: overview.html\n{_UNSEARCHED[4:]}# {title}\n\n{introduction}\n\n{links}"
            )
            section[title].insert(0, {"Overview": name})

    texts = shown | pages | {"colors.css": _read_dashboard_colors()}
    copies = {name: ROOT / name for name in names if name.startswith("docs/") and name.endswith(_PICTURES)}
    lunr = package_files("mkdocs.contrib.search") / "templates/search/lunr.js"
    copies |= {"icon.svg": _DASHBOARD / "icon.svg", "lunr.js": Path(str(lunr))}
    kept = [file for file in files if file.src_dir != config.docs_dir]
    for name, text in texts.items():
        kept.append(File.generated(config, name, content=text, inclusion=InclusionLevel.NOT_IN_NAV))
    kept += (File.generated(config, name, abs_src_path=str(path)) for name, path in copies.items())
    return Files(kept)


def on_page_markdown(markdown: str, *, page: Page, **_: object) -> str:
    """Give a page its search weight and keywords, and make it start with its title."""
    name = page.file.src_uri
    weight = next(weight for prefix, weight in _SEARCH["weights"].items() if name.startswith(prefix))
    page.meta.setdefault("search", {"boost": weight, "exclude": not weight})
    page.meta["tags"] = [_SEARCH["keywords"].get(name, "")]
    return re.sub(r"(?s)\A\s*<!--.*?-->\s*", "", markdown)  # MkDocs misses a title that follows a comment.


def on_post_page(output: str, **_: object) -> str:
    """Make the theme's search box use our search worker."""
    return re.sub(r"assets/javascripts/workers/search\.\w+\.min\.js", "search.js", output)


def _read_dashboard_colors() -> str:
    """Return the dashboard's CSS variables, under the selectors of the theme's light and dark modes."""
    light, dark = re.findall(r":root (\{.*?\})", (_DASHBOARD / "dashboard.css").read_text(), re.DOTALL)
    return f"body {light}\nbody[data-md-color-scheme=slate] {dark}\n"


def _list_pages(entries: list[Any], pages: dict[str, str]) -> Iterator[str]:
    """Yield the Markdown lines that link to the pages in a section of the navigation."""
    for entry in entries:
        if isinstance(entry, str):
            yield f"* [{_TITLE.findall(pages[entry])[0]}](../../{entry})"
            continue
        for title, inside in entry.items():
            if isinstance(inside, str):
                yield f"* [{title}](../../{inside})"
            else:
                yield from (f"\n## {title}\n", *_list_pages(inside, pages))


def _indent_lists(text: str) -> str:
    """Rewrite lists as Python-Markdown requires, so that they look the same as on GitHub.

    GitHub aligns the content of an item with the item's first word. Python-Markdown needs four spaces for
    each level, and a blank line before a list and before an item that follows a nested block.
    """
    lines: list[str] = []
    columns = [0]  # The column at which the content of each open item starts.
    is_code = follows_item = False
    for line in text.split("\n"):
        content = line.lstrip(" ")
        indent = len(line) - len(content)
        marker = None if is_code else re.match(r"([-*]|\d\d?\.) +", content)
        if content and not is_code and (marker or not lines or not lines[-1]):
            columns = [column for column in columns if column <= indent]
        if marker and not follows_item:
            lines.append("")
        lines.append(content and " " * (4 * (len(columns) - 1) + max(indent - columns[-1], 0)) + content)
        if marker:
            columns.append(indent + marker.end())
        is_code ^= content.startswith("```")
        follows_item = bool(marker or (follows_item and content and not is_code))
    return "\n".join(lines)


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
        text = (ROOT / name).read_text(errors="replace")
        language = Path(name).suffix[1:] or "text"
        shown[f"{name}.md"] = f"{_UNSEARCHED}# `{name}`\n\n`````{language}\n{text}\n`````\n"
        return f"]({found[1]}.md)"

    return _CODE_OR_LINK.sub(rewrite, (ROOT / page).read_text())


def _show_directory(name: str) -> str:
    inside = sorted(path.name for path in (ROOT / name).iterdir() if path.name != "__pycache__")
    items = (f"* [{entry}]({entry})\n" if entry.endswith(".md") else f"* `{entry}`\n" for entry in inside)
    return f"{_UNSEARCHED}# `{name}/`\n\n{''.join(items)}"
