# SPDX-License-Identifier: Apache-2.0
"""Count the critical findings that ``compare`` reports for consecutive, benign releases of popular packages.

Approvers stop taking critical findings seriously if benign releases cause them. The run fails if any pair has
a critical finding, or if a registry no longer has one of the versions.
"""

import json
import subprocess
import sys
from argparse import ArgumentParser
from pathlib import Path
from tempfile import TemporaryDirectory

from scripts.measurements.pairs import JAR_PAIRS, PAIRS, Pair, fetch_package


def main() -> int:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--only", metavar="NAME", help="compare only the two releases of this package")
    parser.add_argument(
        "--downloads", type=Path, metavar="DIRECTORY", help="keep the packages in this directory"
    )
    options = parser.parse_args()
    pairs = [pair for pair in (*PAIRS, *JAR_PAIRS) if options.only in (None, pair.name)]
    without_alarm = 0
    for pair in pairs:
        with TemporaryDirectory() as directory:
            alarms, warnings = _compare(pair, (options.downloads or Path(directory)).resolve())
        without_alarm += not alarms
        summary = f"{len(alarms)} critical; warnings: {', '.join(warnings) or 'none'}"
        print(f"{pair.kind:6}{pair.name:46}{summary}")
        print("".join(f"      {alarm}\n" for alarm in alarms), end="", flush=True)
    print(f"{without_alarm} of {len(pairs)} pairs have no critical finding")
    return int(not pairs or without_alarm < len(pairs))


def _compare(pair: Pair, downloads: Path) -> tuple[list[str], list[str]]:
    """Return the critical findings' texts and the warnings' codes. A failed download counts as critical."""
    packages = []
    for side, version in pair.versions.items():
        directory = downloads / f"{pair.kind}-{pair.name.replace('/', '-')}" / side
        if (package := fetch_package(pair.kind, pair.name, version, directory)) is None:
            return [f"Version {version} could not be fetched"], []
        packages.append(str(package))
    command = [str(Path(sys.executable).with_name("quorumseal")), "compare", "--json", *packages]
    findings = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)["findings"]
    return (
        [f"{finding['says']}: {finding['quotes'][:3]}" for finding in findings if finding["mark"] == "alarm"],
        [finding["code"] for finding in findings if finding["mark"] == "warning"],
    )


if __name__ == "__main__":
    sys.exit(main())
