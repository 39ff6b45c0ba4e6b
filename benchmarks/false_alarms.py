# SPDX-License-Identifier: Apache-2.0
"""Count the critical findings that ``compare`` reports for consecutive, benign releases of popular packages.

Approvers stop taking critical findings seriously if benign releases cause them. The run fails if any pair has
a critical finding, or if a registry no longer has one of the versions.

With --popular, 30 pairs of well-known packages are compared instead. With --attacks, five imitations of known
attacks are reviewed as a first release, as an update, and without the previous release. Each must have a
warning in the last two cases.

With --histories, seven real release histories with prereleases and backports are replayed through a
coordinator. A critical finding fails the run unless release_histories.py lists it as verified to be true.

With --images, five ordinary updates of a Python image are reviewed. The run fails if an update has a false
alarm, or if its change begins after line 60 of the diff. This needs root, mmdebstrap, crane, and
docker-registry.

With --broken-builds, five real broken releases and 40 honest ones are compared with their predecessors. Only
the warnings about a broken build are counted. The run fails if a broken release has none, or if more than
2.5 percent of the honest releases have one.
"""

import json
import subprocess
import sys
from argparse import ArgumentParser
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attacks import ATTACKS, plant_edit, read_package, write_package
from benchmarks.broken_builds import review_builds
from benchmarks.image_histories import review_images
from benchmarks.pairs import PAIRS, POPULAR_PAIRS, Pair, fetch_package
from benchmarks.release_histories import replay_histories
from benchmarks.reviews import create_organization, fetch_or_exit, sign_despite_warnings, warnings_in
from tests.harness.process_org import ProcessOrg, open_process_org


def main() -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--only", metavar="NAME", help="use only this package or image update")
    parser.add_argument(
        "--downloads", type=Path, metavar="DIRECTORY", help="keep the packages in this directory"
    )
    modes = parser.add_mutually_exclusive_group()
    modes.add_argument("--popular", action="store_true", help="count the warnings for 30 other pairs")
    modes.add_argument("--attacks", action="store_true", help="review imitations of known attacks")
    modes.add_argument("--histories", action="store_true", help="review seven real release histories")
    modes.add_argument("--images", action="store_true", help="review five updates of a container image")
    modes.add_argument("--broken-builds", action="store_true", help="count the warnings about broken builds")
    options = parser.parse_args()
    if options.images or options.broken_builds:
        review = review_images if options.images else review_builds
        with TemporaryDirectory() as directory:
            return int(not review((options.downloads or Path(directory)).resolve(), options.only))
    if options.attacks or options.histories:
        replay = _replay_attacks if options.attacks else replay_histories
        with TemporaryDirectory() as directory, open_process_org(Path(directory)) as team:
            downloads = (options.downloads or Path(directory, "downloads")).resolve()
            return int(not replay(team, downloads, options.only))
    pairs = [
        pair for pair in (POPULAR_PAIRS if options.popular else PAIRS) if options.only in (None, pair.name)
    ]
    without_alarm = warned = 0
    for pair in pairs:
        with TemporaryDirectory() as directory:
            critical_findings, warnings = _compare(pair, (options.downloads or Path(directory)).resolve())
        without_alarm += not critical_findings
        warned += bool(warnings)
        summary = f"{len(critical_findings)} critical; warnings: {', '.join(warnings) or 'none'}"
        print(f"{pair.kind:6}{pair.name:46}{summary}")
        print("".join(f"      {alarm}\n" for alarm in critical_findings), end="", flush=True)
    print(f"{without_alarm} of {len(pairs)} pairs have no critical finding, and {warned} have a warning")
    return int(not pairs or without_alarm < len(pairs))


def _compare(pair: Pair, downloads: Path) -> tuple[list[str], list[str]]:
    """Return the critical findings' texts and the warnings' codes. A failed download counts as critical."""
    packages = []
    for version in pair.versions.values():
        directory = downloads / f"{pair.kind}-{pair.name.replace('/', '-')}" / version
        if (package := fetch_package(pair.kind, pair.name, version, directory)) is None:
            return [f"Version {version} could not be fetched"], []
        packages.append(str(package))
    command = [str(Path(sys.executable).with_name("quorumseal")), "compare", "--json", *packages]
    findings = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)["findings"]
    return (
        [
            f"{finding['message']}: {finding['details'][:3]}"
            for finding in findings
            if finding["severity"] == "critical"
        ],
        sorted({finding["code"] for finding in findings if finding["severity"] == "warning"}),
    )


def _replay_attacks(team: ProcessOrg, downloads: Path, only: str | None) -> bool:
    """Return whether each attack warns as an update, and keeps its critical findings without a baseline."""
    attacks = [attack for attack in ATTACKS if only in (None, attack.name)]
    create_organization(team, [attack.name for attack in attacks])
    results = []
    for attack in attacks:
        old, new = (
            fetch_or_exit(attack.kind, attack.name, version, downloads)
            for version in (attack.old, attack.new)
        )
        files = read_package(new)
        planted = team.computer("alice") / attack.name / new.name
        for edit in attack.edits:
            plant_edit(files, edit)
        write_package(planted, files)
        release = f"{attack.name}@{attack.new}"
        previous = f"{attack.name}@{attack.old}"
        sign_despite_warnings(team, "alice", f"request {release} '{planted}'")
        first = _review(team, "dave", release)
        team.run("bob", f"reject {release} --reason Measured. --yes")
        sign_despite_warnings(team, "alice", f"request {previous} '{old}' --no-upload")
        for approver in ("bob", "carol"):
            sign_despite_warnings(team, approver, f"approve {previous} '{old}'")
        sign_despite_warnings(team, "alice", f"request {release} '{planted}'")
        update = _review(team, "bob", release)
        missing = _review(team, "dave", release)
        print(f"{attack.name}, {attack.harm}")
        for case, found in (("first release", first), ("update", update), ("no previous release", missing)):
            print(f"      {case}: {', '.join(sorted(found)) or 'NO WARNING'}", flush=True)
        critical = {finding for finding in update if finding.startswith("critical")}
        results.append(bool(update and missing) and critical <= missing)
    print(f"{sum(results)} of {len(results)} attacks have a warning, with and without the previous release")
    return bool(results) and all(results)


def _review(team: ProcessOrg, name: str, release: str) -> set[str]:
    """Return the severity and code of each warning, except for those that repeat other people's decisions."""
    warnings = warnings_in(team.run(name, f"review {release} --json").json["findings"])
    repeated = ("colleague-warned", "rejected-before", "vetoed-version")
    own = (warning for warning in warnings if warning["code"] not in repeated)
    return {f"{warning['severity']} {warning['code']}" for warning in own}


if __name__ == "__main__":
    sys.exit(main())
