# SPDX-License-Identifier: Apache-2.0
"""Applies the rules about broken builds to a release, and to one of its packages."""

from collections.abc import Iterator, Mapping

from quorumseal.record.finding_types import BROKEN_REFERENCE
from quorumseal.record.severity import Severity
from signer_agent.inspection.broken_builds import npm_package, wheel
from signer_agent.inspection.broken_builds.lost_files import check_package_files, check_release_files
from signer_agent.inspection.broken_builds.other_version import check_version
from signer_agent.inspection.broken_builds.secret_names import check_secret_names
from signer_agent.inspection.inspector_runner import InspectionInput
from signer_agent.inspection.inventory import Inventory
from signer_agent.inspection.observations import Detail, Observation, observe


def check_release(inputs: InspectionInput) -> Iterator[Observation]:
    """Yield the warnings that need only the names, hashes, and labels of a release and its baseline."""
    yield from check_version(inputs)
    yield from check_release_files(inputs)


def check_package(name: str, old: Inventory | None, new: Inventory) -> Iterator[Observation]:
    """Yield the warnings about one release file. This parses untrusted text, so call it in the sandbox.

    Args:
        name: The file's name, which says whether it is a wheel or an npm package.
        old: The file's previous version, or None if it has none.
        new: The file under review.
    """
    if new.incomplete:
        return

    if old is None:
        old = Inventory(format=new.format)
    elif old.incomplete:  # Nothing may be called new or lost, so the file is compared with itself.
        old = new

    yield from check_package_files(old, new)
    yield from _check_references(name, old, new)
    if name.endswith(".tgz"):
        yield from npm_package.check_line_endings(new)
    yield from check_secret_names(old.named_like(new), new)


def _check_references(name: str, old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Warn about each absent file that the package refers to, unless the previous version had that gap."""
    old_gaps = _find_gaps(name, old)
    new_gaps = _find_gaps(name, new)
    if old_gaps is None or new_gaps is None:
        return

    details = [Detail(absent, note=new_gaps[absent]) for absent in sorted(new_gaps.keys() - old_gaps.keys())]
    if details:
        yield observe(
            Severity.WARNING, BROKEN_REFERENCE, "The package refers to files that it lacks", details
        )


def _find_gaps(name: str, package: Inventory) -> Mapping[str, str] | None:
    if name.endswith(".whl"):
        return wheel.find_absent_modules(package)
    # Other archives can have a package.json too, but they often hold source code that has yet to be built.
    if name.endswith(".tgz"):
        return npm_package.find_absent_files(package)
    return {}
