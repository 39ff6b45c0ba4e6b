# SPDX-License-Identifier: Apache-2.0
"""The locations that the monitor reads, and the items that they serve."""

import hashlib
import json
from typing import Final

from quorumseal.frozen import Frozen

KINDS: Final = ("npm", "pypi", "oci")


class CannotTellError(Exception):
    """Something could not be checked. The message is a clause that can follow a colon."""


class Location(Frozen):
    """A parsed location, such as ``npm:widget https://npm.acme.example/``. Only packages have a URL."""

    text: str
    kind: str
    name: str
    url: str

    @classmethod
    def parse(cls, text: str) -> Location:
        package, _, url = text.partition(" ")
        kind, _, name = package.partition(":")
        return cls(text=text, kind=kind, name=name, url=url)

    def __str__(self) -> str:
        return f"{self.kind}:{self.name}"


class Item(Frozen, kw_only=True):
    """A version, file, or tag that an installer can ask a location for."""

    name: str
    fingerprint: str
    """A hexadecimal digest that changes whenever an installer could receive something different."""
    sha256: str = ""
    """The hash to look for among the approved artifacts. If it is empty, ``url`` must be downloaded first."""
    version: str = ""
    """The npm version, or the tag that must fit the release's version. Files are bound by their names."""
    tag: str = ""
    """The name of the tag, if the item is one. Unlike other items, a tag can legitimately move."""
    is_withdrawn: bool = False
    """Whether the item is yanked or deprecated."""
    is_removed: bool = False
    """Whether the item is an npm version that was published and removed, of which only the name is known."""
    problem: str = ""
    """Why the item is not approved even if its bytes are, as a clause that can follow "but"."""
    url: str = ""
    metadata: str = ""
    """The fingerprints of what an npm registry tells installers about a version, as JSON."""

    @property
    def key(self) -> tuple[str, str]:
        return self.name, self.fingerprint

    @property
    def file_name(self) -> str:
        return self.name.rpartition("/")[2]


class Listing(Frozen):
    """The items at one location. If there is an ``error``, the items are those that were read before it."""

    items: tuple[Item, ...]
    error: str = ""


def fingerprint_of(*values: object) -> str:
    """Return a fingerprint of JSON values."""
    return hashlib.sha256(json.dumps(values, sort_keys=True).encode()).hexdigest()
