# SPDX-License-Identifier: Apache-2.0
"""A subprocess that approves releases and prints each acknowledged release until it is killed."""

import os
import sys
import time
from functools import partial
from itertools import count
from pathlib import Path

from coordinator.process.clock import LogClock
from coordinator.storage.storage import Storage
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.signed_note import sign_checkpoint
from quorumseal.statements.notes import RequestNotes
from tests.harness.documents import DAY, approval, request, sign, subject
from tests.harness.in_memory_org import ROLES, first_proposal
from tests.harness.keys import secret
from tests.harness.waiting import MAX_WAIT_SECONDS


def ask(version: str, batch: Batch) -> str:
    state_machine = batch.state_machine
    if state_machine.state is None:
        state_machine.adopt_policy(first_proposal(at=state_machine.at))
    assert state_machine.state is not None
    notes = RequestNotes(deadline=state_machine.at + DAY).to_json()
    artifacts = (subject(content=version.encode()),)
    asked = request(
        "rita",
        state_machine.state.policy,
        state_machine.at,
        version=version,
        notes=notes,
        artifacts=artifacts,
    )
    state_machine.submit(sign(asked, "rita"))
    for name in ("alice", "carol"):
        state_machine.submit(approval(name, asked, state_machine.at, ROLES))
    # Without a cosignature, the coordinator would refuse new requests after a thousand releases.
    checkpoint = state_machine.state.checkpoint
    cosignature = cosign(checkpoint, secret("alice/witness"), "acme/alice", at=state_machine.at)
    state_machine.add_cosignature(sign_checkpoint(checkpoint, secret("log")) + cosignature.encode())
    return asked.digest


def main(database: str, directory: str) -> None:
    clock = LogClock()
    storage = Storage(database, "acme", create=True)
    clock.record_agreement()
    writer = Writer(storage, lambda: [secret("log")], clock=clock, high_water_mark=Path(directory, "mark"))
    writer.start()
    for number in count():
        for answer in [writer.run(partial(ask, f"{os.getpid()}.{number}.{index}")) for index in range(4)]:
            if (error := answer.exception(MAX_WAIT_SECONDS)) is None:
                os.write(1, f"{answer.result(MAX_WAIT_SECONDS)}\n".encode())
            else:
                assert getattr(error, "code", "").startswith("coordinator."), error
                time.sleep(0.01)


if __name__ == "__main__":
    main(*sys.argv[1:])
