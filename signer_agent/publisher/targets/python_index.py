# SPDX-License-Identifier: Apache-2.0
"""Reads what a Python package index serves for one version, and compares it with the approved files.

Equal files are not enough. PyPI stores a version's requirements apart from its files, and does not compare
the two, so a thief with a token can make them differ (manifest confusion). Installers obey the stored ones.
"""

import hashlib
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from html.parser import HTMLParser
from http import HTTPStatus
from itertools import islice
from typing import Final
from urllib.parse import unquote, urljoin, urlsplit

import requests
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name, canonicalize_version
from packaging.version import InvalidVersion, Version
from twine.package import PackageFile
from twine.repository import Repository

_TIMEOUT_SECONDS: Final = 60
_MAX_REDIRECTS: Final = 5
_MAX_QUOTED_CHARS: Final = 200
_SOURCE_SUFFIX: Final = re.compile(r"\.(?:zip|t[bglx]z|tar(?:\.\w+)?)\Z", re.IGNORECASE)
_PROJECT_LIST: Final = re.compile(
    rb"pypi:repository-version|<title>[^<]*(simple (index|list)|links for)", re.IGNORECASE
)
"""Matches the meta tag (PEP 629) or the customary title of a list of projects, even of an empty one."""


class UnreadableIndexError(Exception):
    """The index responded, but the response does not show what it serves. The argument is a sentence."""


@dataclass(frozen=True)
class ListedFile:
    """A link on a project's page."""

    name: str
    url: str
    is_yanked: bool
    requires_python: str


@dataclass(frozen=True)
class Comparison:
    """How an index compares with the approved files."""

    served: frozenset[str]
    """The names of the files that it serves with the approved bytes."""
    differences: tuple[str, ...]
    is_complete: bool
    """Whether every file could be compared, and also the version's requirements if the index stores them."""
    is_yanked: bool


class _ProjectPage(HTMLParser):
    """Collects the links (PEP 503) and the meta tags (PEP 629 and PEP 792) of a project's page."""

    def __init__(self, url: str) -> None:
        super().__init__()
        self._url = url
        self.files: list[ListedFile] = []
        self.meta: dict[str | None, str | None] = {}

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = dict(attrs)
        if tag == "meta":
            self.meta[attributes.get("name")] = attributes.get("content")
        if tag == "a" and attributes.get("href"):
            url = urljoin(self._url, attributes["href"])
            name = unquote(urlsplit(url).path.rstrip("/")).rpartition("/")[2]
            requires_python = attributes.get("data-requires-python") or ""
            self.files.append(ListedFile(name, url, "data-yanked" in attributes, requires_python))


@dataclass(frozen=True)
class IndexReader:
    """Reads one version at the simple index ``url``, with the settings of the upload server if it has one."""

    url: str
    project: str
    version: str
    repository: Repository | None

    def compare(self, packages: Sequence[PackageFile]) -> Comparison:
        """Compare the version's list of files, their bytes, and its stored requirements."""
        approved = {package.basefilename: package.sha2_digest for package in packages}
        response, page = self._fetch_page()
        listed = [file for file in page.files if file.name in approved]

        differences = []
        # An installer can prefer any other file of the version, such as a thief's wheel with a build tag.
        others = {file.name for file in self._files_of_version(page)} - approved.keys()
        if others:
            names = ", ".join(sorted(others))[:_MAX_QUOTED_CHARS]
            differences.append(f"These files are not among this target's files: {names!a}.")

        served = set()
        release = None
        try:
            for file in listed:
                differences += _compare_python(file.requires_python, packages)
                sha256 = self._fetch_sha256(file.url)
                if sha256 == approved[file.name]:
                    served.add(file.name)
                else:
                    differences.append(f"{file.name} has other bytes, with the SHA-256 {sha256}.")

            release = self._fetch_json_page()
            if release is not None:
                differences += _compare_requirements(release, packages)
        except requests.RequestException, UnreadableIndexError:
            # A failed request must not hide a difference that is already known.
            if not differences:
                raise

        is_complete = served == set(approved)
        if release is None and _stores_requirements(response):
            is_complete = False

        is_yanked = any(file.is_yanked for file in listed)
        return Comparison(frozenset(served), tuple(sorted(set(differences))), is_complete, is_yanked)

    def fetch_files(self) -> list[ListedFile]:
        """Return all files of the version. The list is empty only if the index shows that there are none."""
        response, page = self._fetch_page()
        status = response.status_code
        if page.meta.get("pypi:project-status") == "quarantined":
            raise UnreadableIndexError("The index has quarantined the project, which only hides its files.")

        # A wrong URL, a redirect, and a login page list no files either.
        if status == HTTPStatus.NOT_FOUND:
            is_index = _is_project_list(self._fetch(f"{self.url}/"))
        else:
            has_packages = any(_find_version(file.name, self.project) for file in page.files)
            is_index = has_packages or "pypi:repository-version" in page.meta
        if not is_index:
            raise UnreadableIndexError(
                f"The index responded with {status}, and not with a list of files. Check its URL."
            )
        return self._files_of_version(page)

    def _files_of_version(self, page: _ProjectPage) -> list[ListedFile]:
        version = canonicalize_version(self.version)
        return [file for file in page.files if _find_version(file.name, self.project) == version]

    def _fetch(self, url: str, *, allow_redirects: bool = False) -> requests.Response:
        """Start a download. The token goes only to the upload server, because a link can name any host."""
        session = requests.Session()
        if self.repository:
            session.verify = self.repository.session.verify
            if _is_same_server(url, self.repository.url):
                session = self.repository.session

        headers = {"Accept": "text/html, */*;q=0.1"}
        return session.get(
            url, headers=headers, timeout=_TIMEOUT_SECONDS, allow_redirects=allow_redirects, stream=True
        )

    def _fetch_page(self) -> tuple[requests.Response, _ProjectPage]:
        # A private index may redirect an unknown project to a public index, whose files prove nothing.
        url = f"{self.url}/{self.project}/"
        response = self._fetch(url)
        page = _ProjectPage(url)
        if response.status_code == HTTPStatus.OK:
            try:
                page.feed(response.text)
            except ValueError, AssertionError:
                raise UnreadableIndexError("The project's page at the index is malformed.") from None
        elif response.status_code != HTTPStatus.NOT_FOUND:
            response.raise_for_status()
        return response, page

    def _fetch_sha256(self, url: str) -> str:
        download = self._fetch(url, allow_redirects=True)
        download.raise_for_status()

        digest = hashlib.sha256()
        for chunk in download.iter_content(1 << 20):
            digest.update(chunk)
        return digest.hexdigest()

    def _fetch_json_page(self) -> requests.Response | None:
        """Return the version's page of PyPI's JSON API if it exists. Most other indexes lack that API."""
        url = urljoin(self.url, f"pypi/{self.project}/{self.version}/json")
        for _ in range(_MAX_REDIRECTS):
            response = self._fetch(url)
            if response.next is None:
                break
            url = response.next.url or ""
            if not _is_same_server(url, self.url):
                return None
        else:
            raise requests.TooManyRedirects

        status = response.status_code
        if status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            response.raise_for_status()
        if status == HTTPStatus.OK and "json" in response.headers.get("Content-Type", ""):
            return response
        return None


def _stores_requirements(page: requests.Response) -> bool:
    """Return whether a page comes from PyPI's software. devpi repeats PyPI's header, but has no JSON API."""
    return "X-PyPI-Last-Serial" in page.headers and "X-Devpi-Serial" not in page.headers


def _is_project_list(response: requests.Response) -> bool:
    # PyPI's whole list has tens of megabytes.
    start = b"".join(islice(response.iter_content(1024), 16))
    return response.status_code == HTTPStatus.OK and bool(_PROJECT_LIST.search(start))


def _is_same_server(url: str, other: str) -> bool:
    return urlsplit(url)[:2] == urlsplit(other)[:2]


def _find_version(file_name: str, project: str) -> str | None:
    """Return the version in a file's name, which pip also reads from names that the standards forbid."""
    parts = _SOURCE_SUFFIX.sub("", file_name).split("-")
    for count in range(1, len(parts)):
        if canonicalize_name("-".join(parts[:count])) != canonicalize_name(project):
            continue

        # In a wheel's name, tags follow the version. In other names, the version can contain a hyphen.
        version = parts[count] if file_name.endswith(".whl") else "-".join(parts[count:])
        with suppress(InvalidVersion):
            return canonicalize_version(Version(version))
    return None


def _compare_requirements(release: requests.Response, packages: Sequence[PackageFile]) -> list[str]:
    """Describe stored requirements that no approved file has. If none are stored, installers read a file."""
    try:
        info = release.json()["info"]
        differences = _compare_python(info.get("requires_python") or "", packages)
        stored = {Requirement(text) for text in info.get("requires_dist") or ()}
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        raise UnreadableIndexError("The version's requirements at the index are malformed.") from None

    mismatches = []
    for package in packages:
        approved = {Requirement(text) for text in package.metadata.get("requires_dist", ())}
        mismatches.append(stored ^ approved)
    if stored and all(mismatches):
        closest = min(mismatches, key=lambda mismatch: len(mismatch & stored))
        for verb, requirements in (("adds", closest & stored), ("omits", closest - stored)):
            names = ", ".join(sorted(str(requirement) for requirement in requirements))
            if names:
                differences.append(f"The index {verb} the dependencies {names[:_MAX_QUOTED_CHARS]!a}.")
    return differences


def _compare_python(stored: str, packages: Sequence[PackageFile]) -> list[str]:
    approved = [SpecifierSet(package.metadata.get("requires_python", "")) for package in packages]
    with suppress(ValueError):
        if not stored or SpecifierSet(stored) in approved:
            return []
    return [f"The index says that the version requires Python {stored[:_MAX_QUOTED_CHARS]!a}."]
