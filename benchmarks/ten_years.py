# SPDX-License-Identifier: Apache-2.0
"""Generate an organization with years of history, and print how near its sizes came to their limits.

DIR/old gets the organization at the given age, and DIR/young gets the same organization in its first week.
Both histories end when the first run begins. To continue an interrupted run, repeat the command. Afterward,
"benchmarks/run ten_years_commands DIR" compares what commands cost in the two.

The organization has the default policy for four products and three roles, seven administrators, and hybrid
keys. Each month, one person replaces another, and once a year that person is an administrator. Each year, a
new log begins and retires the oldest releases. After a whole number of years, the next new log is about to be
due. Every week, a request is vetoed, and twice a month, a release is revoked and replaced.

The entries are written by the real writer, state machine, and admission rules, and their signatures are
real. The rest is synthetic: the clock is simulated, a year has 366 days and no weekends, a request is decided
in an instant, and each release has one tiny file and a one-line review. Statements and proposals do not pass
through an agent or the network, people are listed without enrolling, and nobody's key is ever blocked. The
generator does not verify its own signatures, and publishes no bundles. The people's keys are derived from
their names, so they are not secret. One agent's replica is copied from the writer instead of being replayed.
"""

import argparse
import json
import re
import sys
import time
from argparse import ArgumentParser
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from benchmarks.history_sizes import LIMITS, Sample, take_sample
from benchmarks.simulated_history import (
    ADMINISTRATORS,
    DAYS_PER_YEAR,
    MIN_PEOPLE,
    NEWCOMER,
    Plan,
    Simulation,
    agent_label,
    sign_ceremony,
    signing_label,
    state_of,
)
from coordinator.commands.new_data_dir import LayoutOptions, add_layout_options, making_directory
from coordinator.log.tip import load_tip
from coordinator.server.settings import DataDirectory, read_settings
from coordinator.storage.storage import Storage
from coordinator.writer.batch import Batch
from quorumseal.frozen import replace
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.proofs.strict_json.values import digest_of, truncate_to_milliseconds
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.grpc_client import connect
from signer_agent.home.home import AgentHome, AgentSettings
from signer_agent.replica.database import ReplicaDatabase
from signer_agent.replica.replica import Replica
from tests.harness.agents import write_key
from tests.harness.documents import DAY
from tests.harness.keys import secret
from tests.harness.process_org import OPERATOR, ProcessOrg, open_process_org

VETERAN: Final = "carol"
"""The administrator whose agent has had a replica since the first day."""
_PLAN_FILE = "plan.json"
_SIZES_FILE = "sizes.json"
_WITH_HOMES: Final = (*ADMINISTRATORS, NEWCOMER)


class GeneratedHistory:
    """The generated log and home directories on which a ``ProcessOrg`` runs the benchmarks.

    The computers alice, bob, carol, dan, and nina have agents. Only carol's has a replica before its first
    command. The first four are a quorum of the administrators, and nina is the person who joined last.
    """

    def __init__(self, team: ProcessOrg) -> None:
        """Open the organization in the team's directory, and move it to the team's address."""
        self.team = team
        self.directory = DataDirectory(path=team.computer(OPERATOR) / "quorumseal-coordinator")
        for file in self.directory.settings_file, *team.directory.glob("*/.quorumseal/agent.toml"):
            # The previous run's port may be in use. Benchmarks need metrics, but no published bundles.
            text = re.sub(r"127\.0\.0\.1:\d\d+", team.address, file.read_text())
            file.write_text(re.sub(r"(?m)^publish_to = .*", 'metrics = "127.0.0.1:0"', text))
        self.settings = read_settings(self.directory)
        self.certificate = self.settings.tls_certificate.read_bytes()

    @classmethod
    def generate(cls, team: ProcessOrg, plan: Plan) -> GeneratedHistory:
        """Write the history into the team's directory, or finish the history that was begun there."""
        plan_file = team.directory / _PLAN_FILE
        shape = {"days": plan.days, "per_day": plan.per_day, "people": plan.people, "keep": plan.keep_days}
        if not plan_file.exists():
            directory = DataDirectory(path=team.computer(OPERATOR) / "quorumseal-coordinator")
            add_layout_options(parser := ArgumentParser())
            layout = parser.parse_args(["--address", team.address], LayoutOptions())
            with making_directory(directory, "acme", layout):
                plan_file.write_text(json.dumps({"shape": shape, "end": plan.end.isoformat()}))
        saved = json.loads(plan_file.read_text())
        if saved["shape"] != shape:
            sys.exit(f"{team.directory} has a history with other parameters: {saved['shape']}")
        org = cls(team)
        if not cls.is_finished(team.directory):
            plan = replace(plan, end=datetime.fromisoformat(saved["end"]))
            (home := org.home(VETERAN)).make_directory()
            with closing(ReplicaDatabase(home)) as database:
                Simulation(plan, org.settings).run(Replica(database), org._record_sizes)
            org._write_homes()
        return org

    @staticmethod
    def is_finished(directory: Path) -> bool:
        """Return whether a directory has the file that ``generate`` writes last."""
        return (directory / "consumer/trust.json").exists()

    def home(self, name: str) -> AgentHome:
        """Return a person's agent home directory."""
        return AgentHome(self.team.computer(name) / ".quorumseal")

    def read_state(self) -> LogState:
        """Return the state of the coordinator's log."""
        with closing(Storage(self.settings.database, "acme")) as storage, storage.reading() as transaction:
            if (head := load_tip(transaction)) is None:
                raise RuntimeError("the organization has not been created")
            return head.state

    def read_samples(self) -> list[Sample]:
        """Return the sizes and warnings at the end of each month."""
        file = self.team.directory / _SIZES_FILE
        return json.loads(file.read_text())["samples"] if file.exists() else []

    def request_next(self) -> str:
        """Submit the next release to the running coordinator, with every approval except carol's.

        Returns:
            The release's name. Its file is on the veteran's computer.
        """
        with closing(Storage(self.settings.database, "acme")) as storage, storage.reading() as transaction:
            version = f"{transaction.size}.0"  # This is higher than every earlier version.
        policy = self.read_state().policy
        at = truncate_to_milliseconds(datetime.now(UTC))
        with closing(
            connect(self.team.address, self.certificate, "acme", secret(agent_label("dan")))
        ) as link:
            for statement in sign_ceremony(policy, f"widget@{version}", ("dan", "alice", "bob"), at):
                link.submit(*statement)
        (self.team.computer(VETERAN) / f"widget-{version}.txt").write_text(f"widget {version}\n")
        return f"widget@{version}"

    def _record_sizes(self, batch: Batch) -> None:
        log_key = self.settings.open_log_key(self.settings.log_key[0])
        sample = take_sample(state_of(batch), batch.transaction, log_key, batch.state_machine.at)
        samples = [*(earlier for earlier in self.read_samples() if earlier["at"] < sample["at"]), sample]
        unfinished = self.team.directory / f"{_SIZES_FILE}.new"
        unfinished.write_text(json.dumps({"limits": LIMITS, "samples": samples}, indent=1))
        unfinished.replace(self.team.directory / _SIZES_FILE)
        sizes = sample["sizes"]
        warnings = " ".join(sample["warnings"])
        progress = f"{sample['at'][:10]}: log {sizes['logs']}, {sizes['all_entries']:,} entries in all"
        print(f"{progress}, {time.process_time():.0f} CPU seconds. {warnings}", file=sys.stderr, flush=True)

    def _write_homes(self) -> None:
        """Write what ``join`` would have written. The newcomer trusts the last root, the others the first."""
        roots = [digest_of(envelope.payload) for envelope in self.read_state().signed.roots]
        for name in _WITH_HOMES:
            home = self.home(name)
            home.make_directory()
            for file in home.directory.glob("*.key"):
                file.unlink()
            (certificate := home.directory / "coordinator.pem").write_bytes(self.certificate)
            settings = AgentSettings(
                name=name,
                organization="acme",
                coordinator=self.team.address,
                certificate=certificate,
                key=str(write_key(home.directory / "signing.key", signing_label(name))),
                agent_key=write_key(home.directory / "agent.key", agent_label(name)),
            )
            home.write_settings(settings)
            trust = TrustFile(
                organization="acme",
                root=roots[-1 if name == NEWCOMER else 0],
                status_required=False,
                max_signed_age=7 * DAY,
                max_witnessed_age=30 * DAY,
            )
            home.write_trust(trust)
        self.team.copy_trust("consumer", by=ADMINISTRATORS[0])


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="benchmarks/run ten_years",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("directory", type=Path, metavar="DIR", help="needs 10 GB at the default size")
    parser.add_argument("--years", type=float, default=10, help="the organization's age (default: 10)")
    parser.add_argument("--per-day", type=float, default=30, help="releases a day, such as 0.1 (default: 30)")
    parser.add_argument("--people", type=int, default=100, help=f"at least {MIN_PEOPLE} (default: 100)")
    parser.add_argument(
        "--keep-years", type=float, default=2.5, help="a new log retires older releases (default: 2.5)"
    )
    arguments = parser.parse_args()
    if arguments.people < MIN_PEOPLE:
        parser.error(f"--people must be at least {MIN_PEOPLE}")
    samples: list[Sample] = []
    for name, days in ("young", 7), ("old", round(arguments.years * DAYS_PER_YEAR)):
        plan = Plan(
            end=datetime.now(UTC).replace(microsecond=0),
            days=days,
            per_day=arguments.per_day,
            people=arguments.people,
            keep_days=round(arguments.keep_years * DAYS_PER_YEAR),
        )
        (directory := arguments.directory.absolute() / name).mkdir(parents=True, exist_ok=True)
        with open_process_org(directory) as team:
            samples = GeneratedHistory.generate(team, plan).read_samples()
    _print_sizes(samples)


def _print_sizes(samples: list[Sample]) -> None:
    print("The largest sizes at the end of a month, and their limits")
    for name in samples[-1]["sizes"]:
        largest = max(sample["sizes"][name] for sample in samples)
        limit = f"{largest / LIMITS[name]:6.0%} of {LIMITS[name]:,}" if name in LIMITS else ""
        print(f"  {name:24}{largest:15,}{limit}")
    for code in sorted({code for sample in samples for code in sample["warnings"]}):
        months = [month for month, sample in enumerate(samples, 1) if code in sample["warnings"]]
        print(f"The warning {code} was on in {len(months)} months, first in month {months[0]}.")
    print(f"{len(samples)} months were measured.")


if __name__ == "__main__":
    main()
