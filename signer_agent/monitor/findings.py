# SPDX-License-Identifier: Apache-2.0
"""Decides whether each item at a location is approved. This module uses no network and no files.

An item is approved if its bytes belong to a valid release and its name fits that release. Nothing else can
approve it. In particular, receipts cannot, because an intruder on a publisher can sign them.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from enum import StrEnum
from functools import partial
from typing import Final

from quorumseal.frozen import Frozen, Hidden
from quorumseal.kernel.entries import Revocation
from quorumseal.oci.reference import tag_fits
from quorumseal.record.severity import Severity
from quorumseal.rules.release_validity import Validity
from quorumseal.statements.shipped_list import Label, ShippedList
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from signer_agent.monitor.approvals import Release
from signer_agent.monitor.items import Item, Location

_PLAIN_NAME: Final = re.compile(r"[\w+-]{1,60}(\.\d[\w+-]{0,40}){0,6}(\.whl|\.tar\.gz)?")
_INVALID: Final = {
    Validity.REVOKED: "was revoked",
    Validity.HELD: "is on hold",
    Validity.LAPSED: "is an expired break-glass release",
    Validity.REVOKED_KEY: "depends on a revoked key",
    Validity.UNWITNESSED: "was never witnessed",
}


class Status(StrEnum):
    """What the monitor concludes about an item."""

    APPROVED = "approved"
    KEPT = "kept"
    UNAPPROVED = "unapproved"
    INVALID = "invalid"
    """The item belongs to a release that is no longer valid."""
    BAD = "bad"
    """The item is listed as ``bad``."""
    REMOVED = "removed"
    """The item is a removed npm version that has a release, or whose name is in ``shipped.txt``."""
    UNKNOWN = "unknown"
    """The item has an approved version, but could not be downloaded."""


class Row(Frozen, kw_only=False):
    """An item and the conclusion about it."""

    location: Location
    item: Item
    status: Status
    release: Release | None = None
    reason: str = ""

    @property
    def is_critical(self) -> bool:
        """Return whether the item must be reported."""
        # pip installs a yanked file for a pinned version, and an attacker can add a file to a good version.
        if self.status is Status.BAD and self.location.kind == "pypi":
            return True
        # A registry may refuse to delete a version, so it is enough to withdraw one that people know about.
        if self.status in (Status.BAD, Status.INVALID):
            return not self.item.is_withdrawn
        return self.status is Status.UNAPPROVED


class Finding(Frozen, kw_only=False):
    """Something that people must know. The severity is critical, unknown ("cannot tell"), or fact."""

    severity: Severity
    text: str
    message: Hidden[str] = ""
    """The text for notifications, if it has to differ."""
    key: Hidden[str] = ""
    """Distinguishes findings that have the same text, so that each of them is announced."""
    advice: str = ""


def cannot_tell(text: str) -> Finding:
    """Return a finding that makes the check incomplete."""
    return Finding(Severity.UNKNOWN, text)


class Judge:
    """Applies the rules to the items of one location. No item affects the conclusion about another."""

    def __init__(
        self,
        location: Location,
        releases: Sequence[Release],
        revocations: Sequence[Revocation],
        shipped: ShippedList,
    ) -> None:
        self.location = location
        self._shipped = shipped
        self._listed_names = {name for listed_at, name, _ in shipped if listed_at == location.text}
        self._revoked_hashes = {sha256.hex() for revocation in revocations for sha256 in revocation.artifacts}
        self._revoked_versions = {revocation.version.removeprefix("v") for revocation in revocations}

        self._versions = {release.version for release in releases}
        self._version_tags = {_as_tag(version) for version in self._versions}
        self._by_hash = defaultdict[str, list[Release]](list)
        for release in releases:
            for sha256 in release.artifacts:
                self._by_hash[sha256].append(release)

    def has_approved(self, sha256: str) -> bool:
        """Return whether a quorum approved these bytes for the location."""
        return sha256 in self._by_hash

    def needs_download(self, item: Item) -> bool:
        """Return whether an item has the version of a release, but its bytes are not known yet."""
        return bool(item.url) and not item.sha256 and item.version in self._versions

    def has_known_name(self, item: Item) -> bool:
        """Return whether an item has the version of a release, or a name that ``shipped.txt`` lists."""
        version = item.version or _version_of(item)
        return version in self._versions or item.name in self._listed_names

    def judge(self, item: Item) -> Row:
        """Return the conclusion about an item."""
        row = partial(Row, self.location, item)

        # 1. npm still lists the name of a removed version, so an attacker cannot hide between two checks.
        if item.is_removed:
            if self.has_known_name(item):
                return row(Status.REMOVED)
            return row(Status.UNAPPROVED, reason="was published without approval, and then removed")

        # 2. A line of shipped.txt applies to exactly one name and fingerprint.
        label = self._shipped.get((self.location.text, *item.key))
        if label is Label.BAD:
            return row(Status.BAD, reason="is listed as bad")

        # 3. An item that belongs to releases needs one of them to be valid.
        releases = [release for release in self._by_hash.get(item.sha256, []) if self._fits(item, release)]
        for release in releases:
            if release.is_valid:
                return row(Status.APPROVED, release)
        if releases:
            return row(Status.INVALID, releases[-1], _INVALID[releases[-1].validity])

        # 4. The label "kept" replaces an approval, so a revocation ends it too.
        if label is Label.KEPT:
            if item.sha256 in self._revoked_hashes or _version_of(item) in self._revoked_versions:
                return row(Status.INVALID, reason="was revoked or is on hold")
            return row(Status.KEPT)

        # 5. Anything else is unapproved, unless its download failed.
        if self.needs_download(item):
            return row(Status.UNKNOWN)
        return row(Status.UNAPPROVED, reason=self._explain_unapproved(item))

    def _explain_unapproved(self, item: Item) -> str:
        if same_bytes := self._by_hash.get(item.sha256):
            problem = item.problem or f"its name does not fit {same_bytes[0].ceremony.release}"
            return f"has approved bytes, but {problem}"
        if item.problem:
            return f"is unreadable: {item.problem}"
        return "was not approved"

    def _fits(self, item: Item, release: Release) -> bool:
        """Return whether an item's name and metadata fit a release that has its bytes."""
        if item.problem:
            return False
        if self.location.kind == "npm":
            return item.version == release.version
        if self.location.kind == "pypi":
            return item.file_name in release.artifacts[item.sha256]

        if named := self._find_named_version(item.version):
            return named == _as_tag(release.version)
        return tag_fits(item.version, release.version)

    def _find_named_version(self, tag: str) -> str | None:
        """Return the longest released version that a tag spells, apart from a suffix such as ``-alpine``."""
        candidate = _as_tag(tag)
        while candidate:
            if candidate in self._version_tags:
                return candidate
            candidate = candidate.rpartition("-")[0]
        return None


def _as_tag(version: str) -> str:
    """Spell a version as an image tag, which cannot contain ``+``, without the optional ``v``."""
    return version.removeprefix("v").replace("+", "_")


def _version_of(item: Item) -> str:
    """Return the version that an item's tag or file name states, without a leading ``v``."""
    if item.version:
        return item.version.removeprefix("v")
    in_file_name = re.search(r"-(\d[^-]*)(-.*\.whl|\.tar\.gz|\.zip)$", item.name)
    return in_file_name[1] if in_file_name else ""


def subject_of(row: Row, *, for_message: bool = False) -> str:
    """Return the words that start a sentence about an item, with its untrusted name quoted.

    A notification omits a name that could contain a sentence or a link, to prevent phishing.
    """
    item = row.item
    name = item.tag if 0 < len(item.tag) <= len(item.name) else item.name  # A long name has been shortened.
    if item.tag:
        kind = "tag"
    elif item.name == item.version:
        kind = "version"
    else:
        kind = "file"

    if for_message and not _PLAIN_NAME.fullmatch(name):
        return f"An item at {row.location}"
    return f"The {kind} {quote_untrusted_name(name)} of {row.location}"
