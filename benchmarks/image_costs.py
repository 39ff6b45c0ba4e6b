# SPDX-License-Identifier: Apache-2.0
"""Measure the review of a one-line fix in a Python image, side by side with "crane export" of both images.

The CPU time includes all child processes, and the memory is the peak of the largest process. A warm cache is
that of an approver who has approved the previous release. Finally, an image with a layer of 4 GiB is
reviewed. The run fails if a review needs more than 200 MiB, or if that image is not inspected or has a
critical finding. It needs crane, docker-registry, 13 GB for temporary files, and, to build the base image,
root and mmdebstrap.
"""

import json
import shutil
import sys
import tarfile
import time
from argparse import ArgumentParser
from collections import defaultdict
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.costs import MEASURING_PARENT, Cost, read_cost, run_once
from benchmarks.image_team import ImageTeam, open_image_team
from benchmarks.python_image import PythonImage
from benchmarks.reviews import warnings_in
from quorumseal.record.finding_types import CANNOT_SHOW

MAX_MEMORY_MIB: Final = 200
_CRANE: Final = "crane export of both images"
_CACHE_DIRECTORIES: Final = ("downloads", "inspected")
_LARGE_FILES: Final = 8


def main() -> int:
    parser = ArgumentParser(prog="benchmarks/run image_costs", description=__doc__)
    parser.add_argument(
        "--downloads", type=Path, metavar="DIRECTORY", help="keep the layers in this directory"
    )
    parser.add_argument("--rounds", type=int, default=5, help="how often to review the fix (default: 5)")
    parser.add_argument("--smallest", action="store_true", help="use tiny inputs, to check that this runs")
    options = parser.parse_args()
    has_base = not options.smallest

    with TemporaryDirectory() as directory, open_image_team() as team:
        scratch = Path(directory)
        downloads = (options.downloads or scratch).resolve()
        first_layers = PythonImage(has_base=has_base).build_layers(downloads)
        team.approve(team.request("1.0.0", first_layers))
        team.request("1.0.1", PythonImage(has_base=has_base, has_fix=True).build_layers(downloads))
        peak_mib = _measure_fix(team, scratch, options.rounds)

        large_mib = 8 if options.smallest else 4096
        large_layer = scratch / "large.tar.gz"
        _write_large_layer(large_layer, large_mib)
        release = team.request("1.1.0", [*first_layers, large_layer])
        large_layer.unlink()
        print(f"\nAn update that adds a layer of {large_mib:,} MiB")
        peak_mib = max(peak_mib, _measure_large_image(team, release))

    print(f"\nThe largest process needed {peak_mib:.0f} MiB, and the limit is {MAX_MEMORY_MIB} MiB.")
    return int(peak_mib > MAX_MEMORY_MIB)


def _measure_fix(team: ImageTeam, scratch: Path, rounds: int) -> float:
    """Print the median cost of each way to review the fix, and return the peak memory of all reviews."""
    warm = scratch / "warm"
    for name in _CACHE_DIRECTORIES:
        shutil.copytree(team.org.computer("bob") / ".quorumseal" / name, warm / name)

    # The commands alternate, so system load affects all equally.
    runs = defaultdict[str, list[Cost]](list)
    for _ in range(rounds):
        runs[_CRANE].append(_export_both_images(team, scratch))
        for command in "review", "review --diff":
            for label, cache in ("warm cache", warm), ("empty cache", None):
                _replace_cache(team, cache)
                cost, output = _run_as_bob(team, f"{command} shop@1.0.1")
                if "1 changed, 0 added, 0 removed" not in " ".join(output.split()):
                    sys.exit(f"The review did not find the fix, so the measurement is invalid:\n{output}")
                runs[f"{command}, {label}"].append(cost)

    print("A one-line fix: median CPU time relative to crane. The aims are 0.3 if warm, and 2 if empty.")
    crane_seconds = median(cost.seconds for cost in runs[_CRANE])
    for name, costs in runs.items():
        summary = Cost(median(cost.seconds for cost in costs), max(cost.mib for cost in costs))
        print(f"  {name:30}{summary.seconds / crane_seconds:6.2f}  ({summary})", flush=True)

    del runs[_CRANE]
    return max(cost.mib for costs in runs.values() for cost in costs)


def _export_both_images(team: ImageTeam, scratch: Path) -> Cost:
    old, _ = run_once(("crane", "export", team.address_of("1.0.0"), "exported.tar"), scratch)
    new, _ = run_once(("crane", "export", team.address_of("1.0.1"), "exported.tar"), scratch)
    return Cost(old.seconds + new.seconds, max(old.mib, new.mib))


def _replace_cache(team: ImageTeam, saved: Path | None) -> None:
    """Give Bob a copy of a saved cache, or an empty cache."""
    home = team.org.computer("bob") / ".quorumseal"
    for name in _CACHE_DIRECTORIES:
        shutil.rmtree(home / name)
        if saved:
            shutil.copytree(saved / name, home / name)


def _measure_large_image(team: ImageTeam, release: str) -> float:
    """Print the cost of a first review and of a later diff, and return their peak memory."""
    _replace_cache(team, None)
    peak_mib = 0.0
    for command, label in ("review", "empty cache"), ("review --diff", "after that"):
        started = time.monotonic()
        cost, output = _run_as_bob(team, f"{command} {release} --json")
        elapsed = time.monotonic() - started
        print(f"  {f'{command}, {label}':30}{cost}, {elapsed:.0f} s elapsed", flush=True)
        peak_mib = max(peak_mib, cost.mib)

        # New binary files warn. Any other result could mean that the review saved work by skipping the layer.
        warnings = warnings_in(json.loads(output)["findings"])
        found = [(warning["severity"], warning["code"], len(warning["details"])) for warning in warnings]
        if found != [("warning", CANNOT_SHOW, _LARGE_FILES)]:
            sys.exit(f"The review should warn only about the {_LARGE_FILES} new files: {warnings}")
    return peak_mib


def _write_large_layer(layer: Path, mib: int) -> None:
    """Write a layer with random files, which are as incompressible as the weights of a model."""
    # At any level, gzip would store random data without compressing it.
    with Path("/dev/urandom").open("rb") as random, tarfile.open(layer, "w:gz", compresslevel=0) as archive:
        for number in range(_LARGE_FILES):
            entry = tarfile.TarInfo(f"app/weights-{number}.bin")
            entry.size = (mib << 20) // _LARGE_FILES
            archive.addfile(entry, random)


def _run_as_bob(team: ImageTeam, line: str) -> tuple[Cost, str]:
    """Run a command in a new process, and return its cost and its output."""
    team.org.launcher = list(MEASURING_PARENT)
    process = team.org.spawn("bob", line)
    team.org.launcher = []
    report, output = process.communicate()  # The large image can take longer than the harness would wait.

    code, cost = read_cost(report)
    if code:
        sys.exit(f"{line} exited with code {code}, so the measurement is invalid:\n{output}")
    return cost, output


if __name__ == "__main__":
    sys.exit(main())
