# SPDX-License-Identifier: Apache-2.0
"""Type queries into the search box of the built site in Chromium, and print the top five pages for each.

Run ``scripts/site`` first, and then ``.venv/bin/python -m docs.tools.site_search QUERY...``. Without
arguments, each line of standard input is a query. Like ``scripts/site``, this script uses ``DIST``
instead of ``dist``.
"""

import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

from playwright.sync_api import Page, sync_playwright


class _QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        """Do not log requests."""


@contextmanager
def open_site(directory: Path) -> Iterator[Page]:
    """Serve a built site on the loopback interface, and open its home page. URLs can be relative."""
    handler = partial(_QuietHandler, directory=str(directory))
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, sync_playwright() as playwright:
        Thread(target=server.serve_forever, daemon=True).start()
        arguments = ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        try:
            with playwright.chromium.launch(
                executable_path=shutil.which("chromium"), args=arguments
            ) as browser:
                page = browser.new_page(base_url=f"http://127.0.0.1:{server.server_port}/")
                page.set_default_timeout(120_000)
                page.goto("index.html")
                yield page
        finally:
            server.shutdown()


def search(page: Page, query: str) -> list[tuple[str, str]]:
    """Return the location of the best section, and the title, of each of the top five pages for a query."""
    box = page.locator(".md-search__input")
    status = page.locator(".md-search-result__meta")
    for text, expected in (("", "Type to start"), (query, "matching")):
        box.fill(text)
        box.press("End")  # The theme searches when a key is released.
        status.filter(has_text=expected).wait_for(state="attached")
    results = []
    for item in page.locator(".md-search-result__item").all()[:5]:
        link = item.locator("> a").last.evaluate("link => link.pathname.slice(1) + link.hash")
        results.append((link, item.locator("h1").text_content() or ""))
    return results


if __name__ == "__main__":
    with open_site(Path(os.environ.get("DIST", "dist"), "site")) as home:
        for question in sys.argv[1:] or filter(None, map(str.strip, sys.stdin)):
            print(question)
            for rank, (location, title) in enumerate(search(home, question), 1):
                print(f"  {rank}. {title} ({location})")
