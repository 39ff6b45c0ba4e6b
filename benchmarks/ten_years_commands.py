# SPDX-License-Identifier: Apache-2.0
"""Measure what commands cost in an old organization, compared with the same organization's first week.

DIR is the result of "benchmarks/run ten_years DIR". This script works on a temporary copy in DIR, so it can
be repeated until the generated policy expires. Each organization has a real coordinator process, and each
figure is the CPU time or the peak memory of a real command. The coordinator's share is not included.

The everyday commands are run by an administrator. They alternate between the two
organizations, so that the machine's load affects both equally. The requests that the administrator approves,
and their other approvals, are signed by this script and sent to the running coordinator.
"""

import argparse
import shlex
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.costs import Cost, run_once
from benchmarks.ten_years import VETERAN, GeneratedHistory
from coordinator.storage.restore_detection import remember_location
from coordinator.storage.storage import Storage
from quorumseal.errors import ExitCode
from quorumseal.replay import index_keys
from tests.harness.process_org import open_process_org

_JOINER: Final = "oscar"


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="benchmarks/run ten_years_commands",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("directory", type=Path, metavar="DIR", help="needs 15 GB more at the default size")
    parser.add_argument("--rounds", type=int, default=5, help="how often to run each command (default: 5)")
    parser.add_argument("--no-join", action="store_true", help="skip the new agent, which takes minutes")
    parser.add_argument("--no-audit", action="store_true", help="skip the audit, which takes minutes")
    arguments = parser.parse_args()
    directory = arguments.directory.absolute()
    with ExitStack() as stack:
        scratch = Path(stack.enter_context(TemporaryDirectory(prefix="copy-", dir=directory)))
        old, young = (
            stack.enter_context(_serve_copy(directory / name, scratch)) for name in ("old", "young")
        )
        print("CPU time and peak memory", flush=True)
        _compare_everyday_commands(old, young, arguments.rounds)
        if not arguments.no_audit:
            _measure_audit(old)
        if not arguments.no_join:
            _measure_join(old)


@contextmanager
def _serve_copy(original: Path, scratch: Path) -> Iterator[GeneratedHistory]:
    """Copy a generated organization into ``scratch``, and run the copy's coordinator."""
    if not GeneratedHistory.is_finished(original):
        sys.exit(f"{original} has no finished history. Run: benchmarks/run ten_years {original.parent}")
    with open_process_org(shutil.copytree(original, scratch / original.name)) as team:
        org = GeneratedHistory(team)
        # Otherwise, the coordinator would take the copy for a restored backup, and wait for the witnesses.
        with closing(Storage(org.settings.database, "acme")) as storage, storage.writing() as transaction:
            remember_location(transaction.connection)
        team.serve()
        yield org
        team.stop()


def _run(org: GeneratedHistory, name: str, line: str, exit_code: int = ExitCode.DONE) -> tuple[Cost, str]:
    """Run a command on a person's computer, and return its cost and its output."""
    command = (
        sys.executable,
        "-m",
        "quorumseal",
        *shlex.split(line),
        "--home",
        str(org.home(name).directory),
    )
    return run_once(command, org.team.computer(name), {exit_code})


def _compare_everyday_commands(old: GeneratedHistory, young: GeneratedHistory, rounds: int) -> None:
    print(f"\nCPU time in the old organization relative to its first week (medians of {rounds})")
    approved: dict[GeneratedHistory, list[str]] = {old: [], young: []}

    def compare(title: str, prepare: Callable[[GeneratedHistory], str], times: int = rounds) -> None:
        costs: dict[GeneratedHistory, list[Cost]] = {old: [], young: []}
        for org in (young, old) * times:
            costs[org].append(_run(org, VETERAN, prepare(org))[0])
        late, early = (Cost(*map(median, zip(*costs[org], strict=True))) for org in (old, young))
        ratio = late.seconds / early.seconds
        print(f"  {title:12}{ratio:6.2f}  (old: {late}; young: {early})", flush=True)

    def approve(org: GeneratedHistory) -> str:
        approved[org].append(org.request_next())
        return f"approve {approved[org][-1]} --yes"

    def remove_someone(org: GeneratedHistory) -> str:
        state = org.read_state()
        administrators = {signer.name for signer in state.root.signers}
        others = {signer.name for signer in state.policy.signers} - administrators
        return f"team remove {max(others)} --yes"

    for org in young, old:
        _run(org, VETERAN, "list")  # This brings the replica up to date, and fills the caches.
    compare("list", lambda _: "list")
    compare("approve", approve, 2 * rounds)  # Each hold and each revocation needs its own release.
    compare("hold", lambda org: f"hold {approved[org].pop()} --reason 'It may be faulty.' --yes")
    compare("revoke", lambda org: f"revoke {approved[org].pop()} --reason 'It is faulty.' --yes")
    compare("team remove", remove_someone)


def _measure_audit(org: GeneratedHistory) -> None:
    print("\nAn administrator audits the old organization's whole log", flush=True)
    with closing(Storage(org.settings.database, "acme")) as storage, storage.reading() as reader:
        approved = len(reader.find(index_keys.COMMITS))

    # The history's revocations are exceptions, so the audit does not exit with zero.
    cost, _ = _run(org, VETERAN, "audit check", ExitCode.REFUSED)
    each_ms = 1000 * cost.seconds / approved
    print(f"  {each_ms:.1f} ms for each of {approved:,} approved requests  (audit check: {cost})", flush=True)


def _measure_join(org: GeneratedHistory) -> None:
    print("\nA new agent joins the old organization: seconds and MiB", flush=True)
    invitation = org.team.invite(f"add {_JOINER} security", by=VETERAN)
    code = org.team.code_option(VETERAN)
    joining, output = _run(org, _JOINER, f"join {invitation} --new-key --no-passphrase {code} --yes")
    listing, _ = _run(org, _JOINER, "list")
    mib = max(joining.mib, listing.mib)
    print(f"  {'memory':12}{mib:6.0f} MiB  (join: {joining}; list: {listing})")
    print(f"  {' '.join(output.split()).partition(' If you interrupt')[0]}")
    print(f"  The replica takes {org.home(_JOINER).replica_file.stat().st_size / 1e6:,.0f} MB.", flush=True)


if __name__ == "__main__":
    main()
