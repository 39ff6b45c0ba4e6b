# SPDX-License-Identifier: Apache-2.0
"""Decides whether each item at a location is approved. This module uses no network and no files.

An item is approved if its bytes belong to a valid release and its name fits that release. Nothing else can
approve it. In particular, receipts can only add warnings, because an intruder on a publisher can sign them.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from datetime import datetime, timedelta
from enum import StrEnum
from itertools import accumulate
from typing import Final

from quorumseal.frozen import Frozen, Hidden, replace
from quorumseal.kernel.entries import Revocation
from quorumseal.oci.reference import tag_fits
from quorumseal.record.severity import Severity
from quorumseal.replay.receipts import published_targets
from quorumseal.rules.release_validity import Validity
from quorumseal.statements.notes import DeliveryOutcome, Receipt
from quorumseal.statements.policy_settings import settings_of
from quorumseal.statements.shipped_list import Label, ShippedList
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from signer_agent.monitor.approvals import ProductVersion, Release
from signer_agent.monitor.items import Item, Listing, Location
from signer_agent.monitor.ledger import Sighting, Sightings
from signer_agent.monitor.npm import REMOVED
from signer_agent.monitor.tag_prefixes import PrefixOwners, parse_tag, released_prefixes

_ReleasesByHash = dict[str, list[Release]]
MAX_DELIVERY_DELAY: Final = timedelta(hours=1)
NOT_APPROVED: Final = "was not approved"
_MAX_TAG_CHARS: Final = 300
_PLAIN_NAME: Final = re.compile(r"[\w+-]{1,60}(\.\d[\w+-]{0,40}){0,6}(\.whl|\.tar\.gz)?")
_CLOCK_TOLERANCE: Final = timedelta(seconds=1)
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
    """The item belongs to a release that is no longer valid, or is listed as ``bad``."""
    UNKNOWN = "unknown"
    """The item has an approved version, but could not be downloaded."""
    IGNORED = "ignored"


class Row(Frozen, kw_only=False):
    """An item and the conclusion about it."""

    location: Location
    seen: Sighting
    status: Status
    release: Release | None = None
    reason: str = ""
    is_late: bool = False
    """Whether the item was served before its first approval, allowing for clock differences."""
    relies_on_label: bool = False
    """Whether the item is judged by its label ``kept``. Such an item can still be invalid."""

    @property
    def is_acceptable(self) -> bool:
        return self.status in (Status.APPROVED, Status.KEPT)

    @property
    def is_held(self) -> bool:
        return self.release is not None and self.release.validity is Validity.HELD

    @property
    def is_wanted(self) -> bool:
        """Return whether it would be an attack to steer users away from this item.

        That includes two kinds of invalid items, because an attacker could invalidate them to excuse a
        rollback. One stolen laptop may be enough to put a release on hold. Another product's revocation,
        or a conflicting label, is enough to invalidate a ``kept`` item.
        """
        return self.status is Status.APPROVED or self.is_held or self.relies_on_label


class Finding(Frozen, kw_only=False):
    """Something that people must know. The severity is critical, warning, or unknown ("cannot tell")."""

    severity: Severity
    text: str
    message: Hidden[str] = ""
    """The text for notifications, if it has to differ."""
    key: Hidden[str] = ""
    """Distinguishes findings that have the same text, so that each of them is announced."""
    is_removed: Hidden[bool] = False
    """Whether the item is no longer served. Such findings come last, because the others are more urgent."""
    advice: str = ""


def cannot_tell(text: str) -> Finding:
    """Return a finding that makes the check incomplete."""
    return Finding(Severity.UNKNOWN, text)


class Judge:
    """Applies the rules to the items of one location."""

    def __init__(
        self,
        location: Location,
        releases: Sequence[Release],
        revocations: Sequence[Revocation],
        shipped: ShippedList,
        *,
        tags_start_requests: bool = False,
        prefix_owners: PrefixOwners | None = None,
        discarded: Collection[ProductVersion] = (),
    ) -> None:
        self.location = location
        self._shipped = shipped
        self._tags_start_requests = tags_start_requests
        self._prefix_owners = prefix_owners or {}
        self._released_prefixes = released_prefixes(releases) if location.kind == "git" else set()

        releases = sorted(releases, key=lambda release: _version_numbers(release.version))
        self.releases = [release for release in releases if not release.is_dropped]
        self._versions = {release.version for release in self.releases}
        self._by_hash = _index_by_hash(self.releases)
        self._dropped_by_hash = _index_by_hash([release for release in releases if release.is_dropped])

        self._revoked_hashes = {sha256.hex() for revocation in revocations for sha256 in revocation.artifacts}
        self._revoked_products = defaultdict[str, set[str]](set)
        for revocation in revocations:
            self._revoked_products[revocation.version.removeprefix("v")].add(revocation.product)

        self._listed_names = set[str]()
        self._kept_names = set[str]()
        self._bad_names = defaultdict[str, list[str]](list)
        for (listed_location, name, fingerprint), label in shipped.items():
            if listed_location != location.text:
                continue
            self._listed_names.add(name)
            if label is Label.KEPT:
                self._kept_names.add(name.removeprefix("branch "))
            else:
                self._bad_names[fingerprint].append(name)

        # Once a quorum has decided on a version, its tags are watched, whatever became of that decision.
        decided = set(discarded)
        decided |= {(release.target.product, release.version) for release in releases}
        decided |= {(revocation.product, revocation.version) for revocation in revocations}
        self._products = {product for product, _ in decided}
        self._products_by_stem = defaultdict[str, set[str]](set)
        for product, version in decided:
            for stem in _version_stems(version):
                self._products_by_stem[stem].add(product)

    def has_approved(self, sha256: str) -> bool:
        """Return whether a quorum ever approved these bytes for the location."""
        return sha256 in self._by_hash

    def names_a_release(self, item: Item) -> bool:
        """Return whether an item's version or tag fits a release of a product that it belongs to."""
        if self.location.kind == "npm":
            return item.version in self._versions

        # A release's own tags are always watched, whoever owns their prefix.
        for prefix, product in self._released_prefixes:
            version = item.version.removeprefix(prefix)
            if item.version.startswith(prefix) and product in self._products_fitting(version):
                return True

        tag = parse_tag(item.version, self._prefix_owners)
        return any(tag.belongs_to(product) for product in self._products_fitting(tag.version))

    def _products_fitting(self, version: str) -> set[str]:
        """Return the products that have a release which a tag's version fits.

        An index is used, so that a flood of tags does not cost one comparison for each tag and release.
        """
        if not re.search(r"\d", version):
            return self._products if version else set()

        version = version.removeprefix("v")[:_MAX_TAG_CHARS]
        up_to_dashes = [version[: dash.end()] for dash in re.finditer("-", version)]
        products = set[str]()
        for stem in (version, *up_to_dashes):
            products.update(self._products_by_stem.get(stem, ()))
        return products

    def without_ordinary_branches(self, listing: Listing, known: Sightings) -> Listing:
        """Drop the Git branches that cannot pass as a tag.

        A reference such as ``acme/widget@v1`` accepts a branch as well as a tag. An attacker could therefore
        delete a tag and push a branch with its name, so former good tags count too.
        """
        once_approved = [seen.item for seen in known.values() if self.has_approved(seen.item.sha256)]
        tags = {item.tag for item in (*listing.items, *once_approved) if not item.is_branch}
        tags |= self._kept_names
        prefixes = {"", "v", *self._prefix_owners}
        tags |= {f"{prefix}{version}" for version in self._versions for prefix in prefixes}

        items = []
        for item in listing.items:
            version = parse_tag(item.tag, self._prefix_owners).version
            can_pass_as_tag = item.tag in tags or re.fullmatch(r"v?\d+(\.\d+)*", version)
            if can_pass_as_tag or item.problem or not item.is_branch:
                items.append(item)
        return replace(listing, items=tuple(items))

    def _is_bound(self, item: Item, release: Release) -> bool:
        if self.location.kind == "npm":
            return item.version == release.version
        if self.location.kind == "pypi":
            return item.file_name in release.artifacts[item.sha256]

        tag = parse_tag(item.version, self._prefix_owners)
        if not tag.belongs_to(release.target.product):
            return False
        return tag_fits(tag.version, release.version, allow_variant=True)

    def _is_revoked(self, item: Item) -> bool:
        """Return whether a revocation or a hold names an item's bytes, or its product and version."""
        if item.sha256 in self._revoked_hashes:
            return True

        tag = parse_tag(item.version, self._prefix_owners)
        version = version_of(replace(item, version=tag.version))
        return any(tag.belongs_to(product) for product in self._revoked_products.get(version, ()))

    def _is_bad_under_another_name(self, item: Item, bound: Sequence[Release]) -> bool:
        """Return whether the same version is listed as bad, so that an attacker cannot just tag it again.

        A name that did not fit the release condemns only itself, because an attacker can tag good bytes.
        """
        for name in self._bad_names.get(item.fingerprint, ()):
            if name == item.version:
                return True
            if not re.search(r"\d", name):
                continue

            listed = replace(item, name=name, version=name)
            if any(self._is_bound(listed, release) for release in bound if item.sha256 in release.artifacts):
                return True
        return False

    def _judge(self, seen: Sighting, *, was_approved: bool) -> Row:
        """Return the conclusion about an item. ``was_approved`` refers to earlier items of this name."""
        item = seen.item
        label = self._shipped.get((self.location.text, *item.key))
        bound = self._bound_releases(item, self._by_hash)
        is_late = _was_served_before_approval(seen, bound)

        def row(status: Status, release: Release | None = None, reason: str = "") -> Row:
            return Row(self.location, seen, status, release, reason, is_late)

        # 1. The label "kept" allows an item that has no approval.
        if label is Label.KEPT and not bound:
            return self._judge_kept(seen)

        # 2. The label "bad" overrides any approval.
        if label is Label.BAD or self._is_bad_under_another_name(item, bound):
            return row(Status.INVALID, reason="is listed as bad")

        # 3. An item that belongs to releases needs one of them to be valid.
        for release in bound:
            if release.is_valid:
                return row(Status.APPROVED, release)
        if bound:
            return row(Status.INVALID, bound[-1], _INVALID[bound[-1].validity])

        # 4. Anything else is unapproved, unless it is too early to say.
        if self._awaits_download(seen):
            return row(Status.UNKNOWN)
        is_new_name = not was_approved and item.name not in self._listed_names
        if is_new_name and self._may_start_request(item):
            return row(Status.IGNORED)
        return row(Status.UNAPPROVED, reason=self._explain_unapproved(item, is_new_name=is_new_name))

    def _judge_kept(self, seen: Sighting) -> Row:
        # A dropped release still tells the item's age, which reveals a rollback of its tag.
        dropped = self._bound_releases(seen.item, self._dropped_by_hash)
        row = Row(self.location, seen, Status.KEPT, dropped[0] if dropped else None, relies_on_label=True)
        if self._is_revoked(seen.item):
            return replace(row, status=Status.INVALID, reason="was revoked or is on hold")
        if self._is_bad_under_another_name(seen.item, dropped):
            return replace(row, status=Status.INVALID, reason="has conflicting labels in shipped.txt")
        return row

    def _bound_releases(self, item: Item, by_hash: _ReleasesByHash) -> list[Release]:
        """Return the releases, valid or not, that have an item's bytes and fit its name."""
        if item.problem:
            return []
        same_bytes = by_hash.get(item.sha256, [])
        return [release for release in same_bytes if self._is_bound(item, release)]

    def _awaits_download(self, seen: Sighting) -> bool:
        """Return whether an item has an approved version, but its bytes are not known yet."""
        item = seen.item
        if not seen.is_served or not item.url:
            return False
        if item.sha256 or item.problem:
            return False
        return self.names_a_release(item)

    def _may_start_request(self, item: Item) -> bool:
        """Return whether an item is a tag that may be pushed before its release is approved."""
        if item.problem or item.tag in self._kept_names:
            return False
        is_tag = item.name == item.tag
        return self._tags_start_requests and is_tag and not self.names_a_release(item)

    def _explain_unapproved(self, item: Item, *, is_new_name: bool) -> str:
        if same_bytes := self._by_hash.get(item.sha256):
            problem = item.problem or f"its name does not fit {same_bytes[0].ceremony.release}"
            return f"has approved bytes, but {problem}"
        if not is_new_name:
            return "was moved to unapproved content" if item.tag else "was replaced with unapproved content"
        if item.problem and not item.sha256:
            return f"is unreadable: {item.problem}"
        return NOT_APPROVED

    def judge_all(self, sightings: Sightings) -> list[Row]:
        """Return the rows for all items, in the order in which the monitor first saw them."""
        rows = []
        good_names = set[str]()
        for seen in sorted(sightings.values(), key=lambda seen: (seen.since, seen.item.name)):
            row = self._judge(seen, was_approved=seen.item.name in good_names)
            rows.append(row)
            if row.release:
                good_names.add(seen.item.name)
        return rows


def _index_by_hash(releases: Sequence[Release]) -> _ReleasesByHash:
    index = defaultdict[str, list[Release]](list)
    for release in releases:
        for sha256 in release.artifacts:
            index[sha256].append(release)
    return index


def _version_stems(version: str) -> Iterator[str]:
    """Yield how the tags of a version can start: ``1.2.3-``, ``1``, ``1.2``, and ``1.2.3``, for example."""
    version = version.removeprefix("v")
    for spelling in {version, version.replace("+", "_")}:
        yield f"{spelling}-"
        yield from accumulate(spelling.split("."), "{}.{}".format)


def _was_served_before_approval(seen: Sighting, releases: Sequence[Release]) -> bool:
    if not releases:
        return False
    return all(seen.since + _CLOCK_TOLERANCE < release.approved_at for release in releases)


def version_of(item: Item) -> str:
    """Return the version that an item's tag or file name states, without a leading ``v``."""
    if item.version:
        return item.version.removeprefix("v")
    in_file_name = re.search(r"-(\d[^-]*)(-.*\.whl|\.tar\.gz|\.zip)$", item.name)
    return in_file_name[1] if in_file_name else ""


def subject_of(row: Row, *, for_message: bool = False) -> str:
    """Return the words that start a sentence about an item, with its untrusted name quoted.

    A notification omits a name that could contain a sentence or a link, to prevent phishing.
    """
    item = row.seen.item
    name = item.tag if 0 < len(item.tag) <= len(item.name) else item.name  # A long name has been shortened.
    if item.is_branch:
        kind, _, name = item.name.partition(" ")  # The name starts with "branch" or "reference".
    elif item.tag:
        kind = "tag"
    elif item.name == item.version:
        kind = "version"
    else:
        kind = "file"

    if for_message and not _PLAIN_NAME.fullmatch(name):
        return f"An item at {row.location}"
    return f"The {kind} {quote_untrusted_name(name)} of {row.location}"


def find_problem(row: Row, same_tag: Sequence[Row], served: set[str]) -> tuple[Severity, str] | None:
    """Return the severity and the end of a sentence about an item.

    ``same_tag`` has the wanted rows with this tag, and ``served`` has all served names.
    """
    seen = row.seen
    item = row.seen.item
    is_available = seen.is_served and not item.is_withdrawn

    if row.status is Status.UNAPPROVED:
        return Severity.CRITICAL, _describe_unapproved(row)
    if row.status is Status.INVALID and is_available:
        return Severity.CRITICAL, f"{row.reason}, but is still served."
    if not row.is_acceptable:
        return None

    if rollback := _describe_rollback(row, same_tag):
        return Severity.CRITICAL, rollback

    has_disappeared = seen.was_available and not is_available
    if not has_disappeared or item.is_dist_tag:
        return None
    if seen.is_served:
        return Severity.WARNING, "was yanked or deprecated."
    if item.name in served:
        return None  # The item that replaced it has its own row.
    return Severity.WARNING, "was removed."


def _describe_unapproved(row: Row) -> str:
    if row.seen.item.fingerprint == REMOVED:
        return "was published and removed before it could be checked."
    if row.seen.is_served:
        return f"{row.reason}."
    return f"{row.reason}. That content is no longer served."


def _describe_rollback(row: Row, same_tag: Sequence[Row]) -> str | None:
    """Return the end of a sentence about a served tag, if it once pointed to something newer."""
    if not row.seen.item.tag or not row.seen.is_served:
        return None
    newer = [other for other in same_tag if _displaces(row, other.seen.item) and _is_newer(other, row)]
    if not newer:
        return None

    text = "was moved back to an earlier release."
    if all(other.is_held for other in newer):
        text += " The later release is on hold, but is not revoked."
    elif all(other.relies_on_label for other in newer):
        text += " The later one is still listed as kept in shipped.txt."
    return text


def exposed_versions(rows: Sequence[Row]) -> Iterator[Row]:
    """Yield the invalid npm versions that a version range would select although they are deprecated.

    A range such as ``^1.0.0`` or ``~1.0.0`` selects its highest version, and avoids a deprecated one only if
    it has another. An attacker could therefore deprecate or remove the good versions in the range.
    """
    ranges = defaultdict[tuple[int, ...], list[Row]](list)
    for row in rows:
        is_prerelease = "-" in row.seen.item.version
        if row.seen.item.tag or is_prerelease:
            continue
        numbers = tuple(_numbers_of(row))
        ranges[numbers[:1]].append(row)  # ^1.0.0 keeps the major version.
        ranges[numbers[:2]].append(row)  # ~1.0.0 also keeps the minor version.

    for in_range in ranges.values():
        served = [row for row in in_range if row.seen.is_served]
        if not served:
            continue

        chosen = max(served, key=lambda row: (not row.seen.item.is_withdrawn, _numbers_of(row)))
        had_good = any(row.is_wanted for row in in_range if row is not chosen)
        if had_good and chosen.status is Status.INVALID and chosen.seen.item.is_withdrawn:
            yield chosen


def _numbers_of(row: Row) -> list[int]:
    return _version_numbers(row.seen.item.version[:_MAX_TAG_CHARS])


def _displaces(row: Row, other: Item) -> bool:
    """Return whether a row takes the place of another item that has the same tag."""
    item = row.seen.item
    if item.fingerprint == other.fingerprint:
        return False
    # The Git tag 1.0 belongs on release 1.0, even if a branch 1.0 has moved on to 1.0.1.
    is_own_tag = not item.is_branch and row.release is not None and item.tag.endswith(row.release.version)
    return not (is_own_tag and other.is_branch)


def _is_newer(former: Row, current: Row) -> bool:
    """Return whether what a tag once pointed to is newer than what it points to now."""
    if former.release and current.release:
        return _is_newer_release(former.release, current.release)
    if former.relies_on_label and current.relies_on_label:
        return former.seen.since > current.seen.since
    # An item that has no release counts as older than an approved one.
    return current.relies_on_label


def _is_newer_release(former: Release, current: Release) -> bool:
    """Return whether a tag's former release was approved later, and does not have a lower version number.

    Requiring both keeps a backport or a ratification from looking like a rollback.
    """
    is_later = former.approved_at > current.approved_at and former.version != current.version
    return is_later and _version_numbers(former.version) >= _version_numbers(current.version)


def _version_numbers(version: str) -> list[int]:
    """Return the leading numbers of a version, for sorting."""
    numeric_part = re.split(r"[^\d.]", version.removeprefix("v"))[0]
    return [int(number) for number in re.findall(r"\d+", numeric_part)]


def delivery_warnings(judge: Judge, rows: Sequence[Row], *, at: datetime) -> Iterator[str]:
    """Yield a warning for each valid release whose receipts disagree with what the location has served."""
    receipts = defaultdict[str, list[Receipt]](list)
    for release in judge.releases:
        for receipt in release.ceremony.declarations(Receipt):
            if receipt.target == release.target.name:
                receipts[release.ceremony.release].append(receipt)

    served_hashes = {row.seen.item.sha256 for row in rows}
    for release in judge.releases:
        if not release.is_valid or not release.target.publisher:
            continue

        name = release.ceremony.release
        served_artifacts = release.artifacts.keys() & served_hashes
        if _awaits_publisher(release, receipts[name]) and served_artifacts:
            yield f"{name} reached {judge.location} without its publisher. Someone else may have credentials."

        if judge.location.kind == "oci":
            is_served = bool(served_artifacts)  # The manifests of an image's platforms have no tags.
        else:
            is_served = len(served_artifacts) == len(release.artifacts)
        if not is_served and _was_delivered_long_ago(receipts[name], at=at):
            yield f"{name} was delivered over an hour ago, but {judge.location} does not serve all of it."


def _awaits_publisher(release: Release, receipts: Sequence[Receipt]) -> bool:
    """Return whether a release's policy expects a publisher to deliver it, and none has started to."""
    expected = published_targets(settings_of(release.ceremony.policy), release.target.product)
    is_expected = any(target.name == release.target.name for target in expected)
    has_started = any(receipt.outcome is DeliveryOutcome.STARTED for receipt in receipts)
    return is_expected and not has_started


def _was_delivered_long_ago(receipts: Sequence[Receipt], *, at: datetime) -> bool:
    delivered = [receipt for receipt in receipts if receipt.outcome is DeliveryOutcome.DELIVERED]
    if not delivered:
        return False
    return delivered[-1].signed_at + MAX_DELIVERY_DELAY < at
