# SPDX-License-Identifier: Apache-2.0
"""Run third-party verification tools on a release and three forgeries, and print a table of the results.

Finally, the release is revoked and each tool runs again.
"""

import os
import re
import shutil
import sys
from argparse import ArgumentParser
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.standard_tools import TOOLS, Tool
from tests.harness.cached_programs import link_programs
from tests.harness.forged_releases import Consumer, Offer, open_consumer, run_shell
from tests.oci.fake_registry import small_registry
from tests.oci.real_registries import real_registry


def main() -> int:
    parser = ArgumentParser(prog="benchmarks/run tools", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="fetch or build the tools that are missing")
    parser.add_argument("--tools", type=Path, default=Path(".venv/tools"), help="where to keep the tools")
    parser.add_argument("--only", default="", help="run only the tools whose names match this pattern")
    arguments = parser.parse_args()
    tools_dir = arguments.tools.absolute()
    (tools_dir / "bin").mkdir(parents=True, exist_ok=True)
    path = f"{tools_dir / 'bin'}:{os.environ['PATH']}"
    os.environ.update(TOOLS=str(tools_dir), PATH=path, NODE_PATH=str(tools_dir / "bin/node_modules"))
    if arguments.deep and not shutil.which("olareg"):
        link_programs(tools_dir / "bin", ["olareg"])
    versions = {
        tool: _find_version(tool, fetch=arguments.deep)
        for tool in TOOLS
        if re.search(arguments.only, tool.name)
    }
    with TemporaryDirectory() as directory:
        answers = _evaluate([tool for tool in versions if versions[tool] is not None], Path(directory))
    print("| tool | demands the whole quorum | once it is revoked | the same, with files from before |")
    print("|---|---|---|---|")
    for tool, version in versions.items():
        print(f"| {f'{tool.name} {version or str()}'.strip()} | {_cells(tool, answers.get(tool))} |")
    return int(not all(map(_is_right, answers.values())))


def _is_right(answers: Sequence[bool]) -> bool:
    return answers[0] and not any(answers[1:-2])


def _cells(tool: Tool, answers: Sequence[bool] | None) -> str:
    if answers is None:
        return "**not tried**: it is not installed | |"
    demands = tool.demands if _is_right(answers) else "**WRONG**: see its output"
    return " | ".join([demands, *("**accepts**" if answer else "refuses" for answer in answers[-2:])])


def _find_version(tool: Tool, *, fetch: bool) -> str | None:
    if fetch and tool.fetch and run_shell(tool.version).returncode:
        print(run_shell(tool.fetch).stdout, file=sys.stderr)
    output = run_shell(tool.version)
    found = re.search(r"\d+\.\d+[\w.]*", output.stdout)
    return None if output.returncode else found[0] if found else ""


def _evaluate(tools: Sequence[Tool], directory: Path) -> dict[Tool, list[bool]]:
    """Return whether each tool accepts the release, each forgery, and two variants after the revocation."""
    with ExitStack() as stack:
        if shutil.which("olareg"):
            host = stack.enter_context(real_registry(directory))
        else:
            host = stack.enter_context(small_registry()).host
        consumer = stack.enter_context(open_consumer(directory, host))
        approved = consumer.approved
        offers = [approved, *consumer.forgeries]
        answers = {
            tool: [_accepts(tool, consumer, offer, expected=offer is approved) for offer in offers]
            for tool in tools
        }
        revoked = consumer.revoke()
        for tool in tools:
            answers[tool] += [_accepts(tool, consumer, offer, expected=None) for offer in (revoked, approved)]
        return answers


def _accepts(tool: Tool, consumer: Consumer, offer: Offer, *, expected: bool | None) -> bool:
    done = consumer.run(tool.command, offer)
    is_accepted = done.returncode == 0
    lines = done.stdout.strip().splitlines()
    output = lines if expected not in (None, is_accepted) else [] if is_accepted else lines[-1:]
    print(f"{tool.name}, {offer.directory.name}: {done.returncode}", *output, sep="\n    ", file=sys.stderr)
    return is_accepted


if __name__ == "__main__":
    sys.exit(main())
