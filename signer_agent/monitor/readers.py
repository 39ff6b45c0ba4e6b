# SPDX-License-Identifier: Apache-2.0
"""Lists the items at a location. A location that cannot be read has an error, and never looks empty."""

import json
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from html.parser import HTMLParser
from typing import Any, Final
from urllib.parse import quote, unquote, urlsplit

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import MANIFEST_TYPES, Allowlist, Repository
from quorumseal.system.http_client import HttpRequestError, HttpResponse, HttpUrl
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.items import CannotTellError, Item, Listing, Location, fingerprint_of
from signer_agent.monitor.npm import read_packument

MAX_ITEMS: Final = 100_000
_MAX_NAME_CHARS: Final = 300
_CONTROL: Final = re.compile(r"[\0-\x1f\x7f\ud800-\udfff]")
"""Matches what no registry allows in a name. Other characters outside ASCII are escaped."""
_DIGEST: Final = re.compile("[0-9a-f]{64}")
_SIGNATURE_TAG: Final = re.compile(r"sha256-[0-9a-f]{64}(\.(sig|att|sbom))?")
_Get = Callable[[str, str], HttpResponse]


def read_location(location: Location, fetcher: Fetcher) -> Listing:
    """List a location's items, and keep the ones that were read before any error."""
    items = list[Item]()
    error = ""
    try:
        for item in _read_items(location, fetcher):
            if _CONTROL.search(item.name + item.version) or not _DIGEST.fullmatch(item.fingerprint):
                error = "it lists an item with control characters in its name, or without a SHA-256 digest"
                continue
            items.append(_with_plain_name(item))
            if len(items) > MAX_ITEMS:
                raise CannotTellError("it lists too many items")
    except Exception as raised:  # A hostile response can make a parser raise almost any exception.
        error = describe_error(raised)

    if not items and not error:
        error = "it lists nothing"
    return Listing(items=tuple(items), error=error)


def describe_error(error: Exception) -> str:
    """Return a clause that says why a request failed, without quoting the server."""
    if isinstance(error, UserFacingError):
        return f"{error.reason}. {error.next_step}".removesuffix(".")
    if isinstance(error, CannotTellError | HttpRequestError):
        return str(error)
    return "the response does not have the expected format"


def _with_plain_name(item: Item) -> Item:
    """Escape and shorten a name so that ``shipped.txt`` can list it. Two names never get the same result."""
    if item.name.isascii() and 0 < len(item.name) <= _MAX_NAME_CHARS:
        return item

    escaped = ascii(item.name)
    return replace(item, name=f"{escaped[:100]} {fingerprint_of(item.name)}")


def _registry_url(location: Location) -> str:
    """Return the URL in a location. There is no default, because it could differ between computers."""
    if not location.url:
        raise CannotTellError("its location in the policy lacks the registry's URL")
    return location.url.rstrip("/")


def _read_items(location: Location, fetcher: Fetcher) -> Iterator[Item]:
    if location.kind == "oci":
        return _read_image_tags(location, fetcher)

    url = _registry_url(location)
    deadline = fetcher.wait_for_turn(urlsplit(url).hostname or "")
    get = partial(fetcher.get_listing, deadline=deadline)
    return _READERS[location.kind](location.name, url, get)


def _read_npm(name: str, url: str, get: _Get) -> Iterator[Item]:
    # The query parameter bypasses the registry's cache, which would delay a finding by minutes.
    response = get(f"{url}/{quote(name, safe='@')}?write=true", "application/json")
    return read_packument(response.body, url)


class _IndexPage(HTMLParser):
    """Collects the files (PEP 503) and the project's status (PEP 792) on a Python index's HTML page."""

    def __init__(self) -> None:
        super().__init__()
        self.files: list[tuple[str, str, bool]] = []
        self.status: str | None = None

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = dict(attrs)
        if tag == "meta" and attributes.get("name") == "pypi:project-status":
            self.status = attributes.get("content")

        href = attributes.get("href")
        if tag != "a" or not href:
            return

        link = urlsplit(href)
        name = unquote(link.path.rpartition("/")[2])
        sha256 = link.fragment.removeprefix("sha256=")
        self.files.append((name, sha256, "data-yanked" in attributes))


def _read_pypi(name: str, url: str, get: _Get) -> Iterator[Item]:
    accept = "application/vnd.pypi.simple.v1+json, text/html;q=0.1"
    normalized_name = re.sub(r"[-_.]+", "-", name).lower()
    response = get(f"{url}/{normalized_name}/", accept)

    if "json" in response.headers.get("content-type", ""):
        project = json.loads(response.body)
        status = project.get("project-status", {}).get("status")
        listed = project["files"]
        files = [(file["filename"], file["hashes"].get("sha256", ""), file.get("yanked")) for file in listed]
    else:
        page = _IndexPage()
        page.feed(response.body.decode(errors="replace"))
        status = page.status
        files = page.files

    for file_name, sha256, is_yanked in files:
        yield Item(name=file_name, fingerprint=sha256, sha256=sha256, is_withdrawn=bool(is_yanked))
    if status == "quarantined":
        raise CannotTellError("the index has quarantined the project, usually on suspicion of malware")


_READERS: Final = {"npm": _read_npm, "pypi": _read_pypi}


class _MonitoredRepository(Repository):
    """A repository client that lists tags, and obeys ``Retry-After``."""

    def __init__(self, location: Location, fetcher: Fetcher) -> None:
        reference = read_reference(location.name)
        self._fetcher = fetcher
        deadline = fetcher.wait_for_turn(urlsplit(f"//{reference.host}").hostname or "")
        allowlist = Allowlist(prefixes=fetcher.prefixes)
        super().__init__(reference, allowlist=allowlist, seconds=deadline - time.monotonic())

    def list_tags(self) -> list[str]:
        tags = list[str]()
        page = "tags/list"  # With "?n=", a registry may cut the list short and send no Link header.
        while len(tags) <= MAX_ITEMS:
            response = self._call("GET", page, max_bytes=16 << 20)
            self._check_status(response, 200)
            tags += json.loads(response.body)["tags"] or ()

            next_link = re.search(r'<([^<>]+)>; *rel="?next', response.headers.get("link", ""))
            if next_link is None:
                break
            page = next_link[1]
        return tags

    def read_tag(self, tag: str) -> Item | Exception:
        """Return a tag's item. An error is returned too, so that one broken tag cannot hide the others."""
        try:
            response = self._call("HEAD", f"manifests/{quote(tag, safe='')}", {"Accept": MANIFEST_TYPES})
            self._check_status(response, 200)
            sha256 = response.headers["docker-content-digest"].removeprefix("sha256:")
        except Exception as error:
            return error
        return Item(name=tag, fingerprint=sha256, sha256=sha256, version=tag, tag=tag)

    def _read_explanation(self, _response: HttpResponse, /) -> str:
        """Omit the registry's own words, which could turn a notification into a phishing message."""
        return ""

    def _send(self, method: str, url: HttpUrl, *arguments: Any, **options: Any) -> HttpResponse:
        self._fetcher.check_retry_time(url.authority)
        if not self._client().seconds:
            raise CannotTellError("there was not enough time to read all tags")
        response = super()._send(method, url, *arguments, **options)
        self._fetcher.note_retry_time(url.authority, response)
        return response


def _read_image_tags(location: Location, fetcher: Fetcher) -> Iterator[Item]:
    repository = _MonitoredRepository(location, fetcher)
    listed = repository.list_tags()
    wanted = {tag for tag in listed if not _SIGNATURE_TAG.fullmatch(tag)}
    # A flood of tags could use up the time, so the ones that users most likely pull are read first.
    by_priority = dict.fromkeys(("latest", *sorted(wanted, key=len)))
    tags = [tag for tag in by_priority if tag in wanted]

    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(repository.read_tag, tags))
    yield from (result for result in results if isinstance(result, Item))

    for result in results:
        if isinstance(result, Exception):
            raise result
    if len(listed) > MAX_ITEMS:
        raise CannotTellError("it lists too many tags")
