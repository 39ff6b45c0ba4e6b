# SPDX-License-Identifier: Apache-2.0
"""Create a three-person organization with many releases, by writing directly to the database."""

import os
import re
import sys
from contextlib import ExitStack, closing
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from coordinator.process.clock import LogClock
from coordinator.server.settings import DataDirectory, read_settings
from coordinator.storage.storage import Storage
from coordinator.writer.writer import Batch, Writer
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.statements import Approval
from quorumseal.keys.key_loader import open_unencrypted_key
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.signed_note import sign_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.record.finding_types import Finding, write_findings
from quorumseal.record.severity import Severity
from quorumseal.rules.attachments import SALT_BYTES, Attachment
from quorumseal.rules.ceremony_state import newest_releases
from quorumseal.rules.log_state import LogState
from quorumseal.rules.state_machine import CoordinatorStateMachine
from quorumseal.rules.statement_notes import DecisionNotes, RequestNotes
from quorumseal.wire.grpc_client import connect
from tests.harness.documents import DAY, names, request, subject
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg

_RELEASES_PER_BATCH: Final = 100
_FINDINGS: Final = write_findings([Finding(code="files", mark=Severity.PROVED, says="The files match")])


class LongLog:
    """A log with the releases 1.0, 2.0, and so on. An existing log in the directory is extended."""

    def __init__(self, team: ProcessOrg, releases: int) -> None:
        self.team = team
        self.directory = directory = DataDirectory(path=team.computer(OPERATOR) / "quorumseal-coordinator")
        if not (team.computer("consumer") / "trust.json").exists():
            team.create_organization().stop()
        for file in directory.settings_file, *(self.home(name) / "agent.toml" for name in THREE):
            # The previous run's port may be in use. The benchmark needs metrics, but no published bundles.
            text = re.sub(r"127\.0\.0\.1:\d\d+", team.address, file.read_text())
            file.write_text(re.sub(r"(?m)^publish_to = .*", 'metrics = "127.0.0.1:0"', text))
        self._settings = read_settings(directory)
        self.certificate = self._settings.tls_certificate.read_bytes()
        self._log_key = self._settings.open_log_key(self._settings.log_key[0])
        self._keys = {name: open_unencrypted_key(self.home(name) / "signing.key") for name in THREE}
        self.agent_keys = {name: open_unencrypted_key(self.home(name) / "agent.key") for name in THREE}
        self._grow(releases)

    def home(self, name: str) -> Path:
        return self.team.computer(name) / ".quorumseal"

    def request_next(self) -> str:
        """Submit the next release with every approval except carol's, and return its name."""
        with closing(connect(self.team.address, self.certificate, "acme", self.agent_keys["alice"])) as link:
            for envelope, attachments in self._sign_next(truncate_to_milliseconds(datetime.now(UTC)))[:-1]:
                link.submit(envelope, attachments)
        self.team.build(f"{self.releases}.0")
        return f"widget@{self.releases}.0"

    def _grow(self, releases: int) -> None:
        with ExitStack() as stack:
            storage = stack.enter_context(closing(Storage(self._settings.database, "acme")))
            mark = self._settings.high_water_mark
            writer = Writer(storage, lambda: [self._log_key], clock=LogClock(), high_water_mark=mark)
            writer.start()
            stack.callback(writer.close)
            writer.clock.record_agreement()
            self.policy = writer.run(lambda batch: _state_of(batch.state_machine)).result().policy
            newest = writer.run(lambda batch: newest_releases(batch.transaction, 1)).result()
            self.releases = int(newest[0][-1].partition(".")[0]) if newest else 0
            while self.releases < releases:
                writer.run(partial(self._write, min(_RELEASES_PER_BATCH, releases - self.releases))).result()
                print(f"{self.releases:,} of {releases:,} releases written", end="\r", file=sys.stderr)

    def _write(self, count: int, batch: Batch) -> None:
        state_machine, witness = batch.state_machine, self.agent_keys["carol"]
        for _ in range(count):
            for envelope, attachments in self._sign_next(state_machine.at):
                state_machine.submit(envelope)
                for attachment in attachments:
                    batch.transaction.put_attachment(attachment)
            checkpoint = _state_of(state_machine).checkpoint
            line = cosign(checkpoint, witness, "acme/carol", at=state_machine.at)
            state_machine.add_cosignature(sign_checkpoint(checkpoint, self._log_key) + line.encode())
        if _state_of(state_machine).open_ceremonies or _state_of(state_machine).cosignatures.is_waiting:
            raise RuntimeError("a release was not approved, or not witnessed")

    def _sign_next(self, at: datetime) -> list[tuple[Envelope, list[Attachment]]]:
        """Sign the next release's request and all three approvals, and return them with their attachments."""
        self.releases += 1
        version = f"{self.releases}.0"
        artifact = subject(f"widget-{version}.tar.gz", f"widget {version}\n".encode())
        notes = RequestNotes(deadline=at + 3 * DAY).to_json()
        sent_request = request("alice", self.policy, at, version=version, artifacts=(artifact,), notes=notes)
        signed = [(sign_payload(write_payload(sent_request), self._keys["alice"]), list[Attachment]())]
        for name, role in THREE.items():
            findings = Attachment.of(_FINDINGS, salt=os.urandom(SALT_BYTES))
            approval = Approval(
                signer=name,
                signed_at=at,
                request=sent_request.digest,
                roles=names(role),
                checks=frozenset(),
                notes=DecisionNotes(findings=findings.digest).to_json(),
            )
            payload = write_payload(approval, sent_request.approval_subjects)
            signed.append((sign_payload(payload, self._keys[name]), [findings]))
        return signed


def _state_of(state_machine: CoordinatorStateMachine) -> LogState:
    if state_machine.state is None:
        raise RuntimeError("the organization has not been created")
    return state_machine.state
