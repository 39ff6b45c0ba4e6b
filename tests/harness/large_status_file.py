# SPDX-License-Identifier: Apache-2.0
"""Fills the status file of a ``ProcessOrg`` with synthetic releases, to test its size limits."""

import json
from contextlib import closing
from pathlib import Path

from coordinator.process.clock import LogClock
from coordinator.server.settings import DataDirectory, read_settings
from coordinator.storage.storage import Storage
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import Outcome, heads_of
from quorumseal.keys.key_loader import unlock_key
from quorumseal.replay import index_keys
from quorumseal.replay.log_state import outcomes_of
from quorumseal.rules.proposals import Proposal, sign_proposal
from quorumseal.statements.size_limits import RELEASE_BYTES, policy_bytes
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import MAX_WAIT_SECONDS


def data_directory(team: ProcessOrg) -> Path:
    return team.computer(OPERATOR) / "quorumseal-coordinator"


def create_with_required_status(team: ProcessOrg) -> str:
    """Create an organization whose consumer requires a status file.

    Returns:
        The address at which the coordinator serves metrics after its next restart.
    """
    team.create_organization()
    metrics = free_address()
    settings = data_directory(team) / "coordinator.toml"
    trust = team.computer("consumer") / "trust.json"
    settings.write_text(f'metrics = "{metrics}"\n{settings.read_text()}')
    trust.write_text(json.dumps({**json.loads(trust.read_text()), "status_required": True}))
    return metrics


def grow_status_file(team: ProcessOrg, status_bytes: int, repeated: str) -> None:
    """Start a log that inherits the release of one version as often as fits in a status file of this size."""

    def adopt(batch: Batch) -> None:
        state = batch.state_machine.state
        assert state is not None
        log = replace(state.policy.log, origin=f"acme/log/{status_bytes}")
        notes = {**(state.policy.notes or {}), "seal": state.seal}
        policy = replace(state.policy, history=state.policy.lineage, log=log, notes=notes)
        used = policy_bytes(state.signed.roots, state.root, write_payload(policy), policy)
        numbers = range((status_bytes - used - state.outcome_bytes) // RELEASE_BYTES)
        (commit,) = batch.transaction.find(index_keys.released("widget", repeated))
        added = (Outcome(commit=commit.entry.digest) for _ in numbers)
        inherited = (*outcomes_of(state, batch.transaction), *added)
        policy = replace(policy, seen=heads_of(inherited)[-1])
        proposal = Proposal(policy_payload=write_payload(policy), inherited=inherited)
        for name in ("alice", "bob"):
            key = unlock_key(str(team.computer(name) / ".quorumseal/signing.key"), None)
            proposal = sign_proposal(proposal, key, state)
        batch.state_machine.adopt_policy(proposal)

    team.stop()
    settings = read_settings(DataDirectory(path=data_directory(team)))
    log_key = settings.open_log_key(settings.log_key[0])
    with closing(Storage(settings.database, "acme")) as storage:
        writer = Writer(
            storage, lambda: [log_key], clock=LogClock(), high_water_mark=settings.high_water_mark
        )
        with closing(writer):
            writer.start()
            writer.clock.record_agreement()
            writer.run(adopt).result(MAX_WAIT_SECONDS)
    team.serve()
    for name in (
        "alice",
        "bob",
        "carol",
    ):  # Unlike other commands, this one has no time limit for reading.
        team.run(name, "agent run --once")
