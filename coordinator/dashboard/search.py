# SPDX-License-Identifier: Apache-2.0
"""Searches the whole history for releases, one page at a time.

Hashes, products, and complete versions have index keys, so they are found at once, however old they are.
People and partial versions have none. A page therefore examines a limited number of releases, newest first,
and says where the next page continues.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from quorumseal.artifacts.digests import find_sha256
from quorumseal.frozen import Frozen
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import ceremonies_of, request_in
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.vetoes import list_vetoes

MAX_QUERY_CHARS: Final = 200
MAX_WORDS: Final = 5
MAX_EXAMINED: Final = 200
MAX_RESULTS: Final = 50

type _Name = tuple[str, str]


class SearchPage(Frozen):
    """The products and versions that one page has found."""

    names: tuple[_Name, ...]
    resume_at: StoredEntry | None
    """The newest entry that this page did not examine, or None if the search is complete."""


def split_query(query: str) -> list[str]:
    """Return a query's words in lowercase. ``widget@1.0`` is two words."""
    return query.lower().replace("@", " ").split()


def is_searchable(query: str) -> bool:
    """Return whether a query is printable, and short enough to keep the work for a page limited."""
    return query.isprintable() and len(query) <= MAX_QUERY_CHARS and len(split_query(query)) <= MAX_WORDS


def search_releases(
    history: LogHistory, products: Iterable[str], query: str, before: int | None
) -> SearchPage:
    """Return the approved releases that have a hash, or else the releases that match every word of a query.

    Args:
        history: The log to search.
        products: The products in which to look up a complete version, unless the query names a product.
        query: A text for which ``is_searchable`` is true.
        before: The position before which to continue, or None for the first page.
    """
    if sha256 := find_sha256(query):
        return _scan(history, index_keys.released_file(None, sha256), [], before)

    words = split_query(query)
    product = next((word for word in words if history.find(index_keys.releases(word), newest=1)), None)
    page = _scan(history, index_keys.releases(product), words, before)

    # Complete versions are at the top of the first page, and are not repeated.
    exact = list(_find_exact(history, [product] if product else sorted(products), words))
    names = [name for name in page.names if name not in exact]
    if before is None:
        names = exact + names
    return SearchPage(names=tuple(names), resume_at=page.resume_at)


def _find_exact(history: LogHistory, products: Sequence[str], words: Sequence[str]) -> Iterator[_Name]:
    lookups = (index_keys.requests_in_any_case(product, word) for product in products for word in words)
    for index_key in lookups:
        for stored in history.find(index_key, newest=1):
            name = _name_of(history, stored)
            if _matches(history, name, words):
                yield name


def _scan(history: LogHistory, index_key: str, words: Sequence[str], before: int | None) -> SearchPage:
    names: list[_Name] = []
    entries = history.find(index_key, newest=MAX_EXAMINED + 1, before=before)
    for examined, stored in enumerate(reversed(entries)):
        if examined == MAX_EXAMINED or len(names) == MAX_RESULTS:
            return SearchPage(names=tuple(names), resume_at=stored)

        name = _name_of(history, stored)
        if _matches(history, name, words):
            names.append(name)
    return SearchPage(names=tuple(names), resume_at=None)


def _name_of(history: LogHistory, stored: StoredEntry) -> _Name:
    request = request_in(history.find(index_keys.statement(stored.entry.ceremony or ""))[0])
    return request.product, request.version


def _matches(history: LogHistory, name: _Name, words: Sequence[str]) -> bool:
    """Return whether each word is a part of the product, the start of the version, or a person's name."""
    product, version = name
    unmatched = {word for word in words if word not in product and not version.lower().startswith(word)}
    return not unmatched or unmatched <= _people_of(history, product, version)


def _people_of(history: LogHistory, product: str, version: str) -> set[str]:
    """Return everyone who requested, decided on, or vetoed a version."""
    people = {veto.signer for veto in list_vetoes(history, product, version)}
    for ceremony in ceremonies_of(history, product, version):
        people.update(ceremony.request.requesters)
        people.update(signed.decision.signer for signed in ceremony.decisions)
    return people
