# SPDX-License-Identifier: Apache-2.0
"""Run the parts one after the other.  Nothing here asserts a time: client and server share one machine."""

import argparse
import json
import tempfile
import time
from pathlib import Path

from scripts.measurements.speed import decisions, listing, verifying
from scripts.measurements.speed.figures import Figures

PARTS = {"decisions": decisions.measure, "listing": listing.measure, "verifying": verifying.measure}


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description="Measure what users wait for.")
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the figures to FILE")
    parser.add_argument("--only", choices=PARTS, action="append", help="run this part (may be repeated)")
    parser.add_argument("--deep", action="store_true", help="ten times as much of everything")
    arguments = parser.parse_args(words)
    figures = Figures()
    started = time.monotonic()
    for name in arguments.only or PARTS:
        print(f"\n{name}", flush=True)
        with tempfile.TemporaryDirectory(prefix="quorumseal-bench-") as folder:
            PARTS[name](Path(folder), figures, 1 if arguments.deep else 10)
    print(f"\n{len(figures.values)} figures in {time.monotonic() - started:.0f} s")
    for name, value in figures.values.items():
        print(f"  {name:32} {value:>10.2f}")
    if arguments.json:
        arguments.json.write_text(json.dumps(figures.values, indent=2) + "\n")
    return 0
