# SPDX-License-Identifier: Apache-2.0
"""This product's side.  Its arguments are an empty folder and a database."""

import asyncio
import os
import sys
from contextlib import closing
from pathlib import Path

import grpc

from coordinator.operator.new_folder import Layout, making_folder, open_unused_database
from coordinator.process.clock import LogClock
from coordinator.server.settings import DEFAULT_FOLDER, CoordinatorSettings, Folder
from coordinator.writer.writer import Writer
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.statements import Request
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.note import open_checkpoint
from quorumseal.record.findings import Finding, write_findings
from quorumseal.record.marks import Mark
from quorumseal.rules.attachments import SALT_BYTES, Attachment
from quorumseal.rules.notes import DecisionNotes, RequestNotes
from quorumseal.rules.terms import AgentKey, Terms
from quorumseal.value import replace
from quorumseal.wire.connection import connect
from quorumseal.wire.invitations import SERVER_NAME
from quorumseal.wire.messages import SERVICE, write_envelope
from quorumseal.wire.v1 import coordinator_pb2 as wire
from scripts.measurements.sides.driver import OPTIONS, REQUESTER, SIGNERS, WITNESS, Release, obey
from signer_agent.home.home import AgentSettings, Home
from tests.stage.acme import FIRST
from tests.stage.agents import write_key
from tests.stage.documents import HOUR, approval, need, request, rule, sign, signer, subject
from tests.stage.keys import key, secret
from tests.stage.office import ROOT, founding, witnessed_log
from tests.stage.served import now, token_of
from tests.stage.team import OPERATOR, gather


class NewSide:
    """A ``Side``."""

    service = SERVICE

    def __init__(self, settings: CoordinatorSettings, policy: Policy) -> None:
        self._settings, self._policy, self._read = settings, policy, 0
        self._certificate = settings.tls_certificate.read_bytes()
        self._witness = connect(settings.address, self._certificate, "acme", secret(f"{WITNESS}/witness"))

    def channel(self, _name: str, /) -> grpc.aio.Channel:
        options = (*OPTIONS, ("grpc.ssl_target_name_override", SERVER_NAME))
        credentials = grpc.ssl_channel_credentials(self._certificate)
        return grpc.aio.secure_channel(self._settings.address, credentials, options)

    def token(self, name: str) -> tuple[tuple[str, str], ...]:
        return token_of(name)

    def sign(self, number: int) -> Release:
        at, version = now(), f"1.{number}"
        notes, built = RequestNotes(deadline=at + 12 * HOUR).to_json(), subject(content=version.encode())
        asked = request(REQUESTER, self._policy, at, version=version, notes=notes, artifacts=(built,))
        return Release(
            wire.StartRequest(statement=write_envelope(sign(asked, REQUESTER))).SerializeToString(),
            {name: _approve(name, asked) for name in SIGNERS},
            self._settings.publish_to[0] / f"widget@{version}.quorumseal.json",
        )

    def cosign(self) -> None:
        origin, note = self._policy.log.origin, b""
        while not note:
            page = self._witness.read_log(origin, self._read)
            self._read, note = page.start + len(page.entries), page.checkpoint
        checkpoint = open_checkpoint(note, origin, [secret("log").public])
        line = cosign(checkpoint, secret(f"{WITNESS}/witness"), f"acme/{WITNESS}", at=now())
        self._witness.cosign(note + line.encode())

    def close(self) -> None:
        self._witness.close()


def _approve(name: str, asked: Request) -> bytes:
    """Return the message, with findings as each real approval has them: the audit asks for them."""
    found = Finding(code="artifacts", mark=Mark.PROVED, says="Your copy of widget.tar.gz has the same bytes")
    findings = Attachment.of(write_findings([found]), salt=os.urandom(SALT_BYTES))
    notes = DecisionNotes(findings=findings.digest).to_json()
    statement = write_envelope(approval(name, asked, now(), "engineering", notes=notes))
    return wire.DecideRequest(statement=statement, attachments=[findings.data]).SerializeToString()


def main(folder: Path, database: str) -> None:
    with gather(folder) as team:
        layout = Layout(
            address=team.address, listen=None, database=database, publish_to=None, passphrase_file=None
        )
        with making_folder(Folder(path=team.machine(OPERATOR) / DEFAULT_FOLDER), "acme", layout) as settings:
            policy = _found(settings)
        team.serve()
        home = _make_home(folder / "home", settings, policy)
        at_home, pack = ("--home", str(home.folder)), str(folder / "pack")
        commands = {
            "list": ("list", *at_home),
            "export": ("audit", "export", pack, *at_home),
            "audit": ("audit", "check", pack, "--trust", str(home.trust_file)),
        }
        with closing(NewSide(settings, policy)) as side:
            asyncio.run(obey(side, commands))


def _found(settings: CoordinatorSettings) -> Policy:
    """Write the first policy straight into the database, with keys that the stage knows."""
    log_key = Path(settings.source_of(settings.log_key[0]))
    log_key.unlink()
    write_key(log_key, "log")
    agents = tuple(AgentKey(name=each, key=key(f"{each}/witness")) for each in (*SIGNERS, REQUESTER))
    proposal = founding(
        replace(ROOT, signers=tuple(signer(each, "root") for each in SIGNERS)),
        " ".join(SIGNERS),
        at=now(),
        signers=(*(signer(each, "engineering") for each in SIGNERS), signer(REQUESTER, "managers")),
        rules=tuple(
            rule(action, [need("engineering", len(SIGNERS))], "managers", veto=frozenset({"engineering"}))
            for action in ("release", "revoke")
        ),
        log=witnessed_log(WITNESS),
        notes=Terms(agents=agents).to_json(),
    )
    with (
        closing(open_unused_database(settings)) as storage,
        closing(Writer(storage, lambda: [secret("log")], clock=LogClock())) as writer,
    ):
        writer.start()
        writer.clock.record_agreement()
        writer.run(lambda batch: batch.step.adopt(proposal)).result()
    return proposal.policy


def _make_home(folder: Path, settings: CoordinatorSettings, policy: Policy) -> Home:
    home = Home(folder)
    home.make_folder()
    home.write_settings(
        AgentSettings(
            name=REQUESTER,
            organisation="acme",
            coordinator=settings.address,
            certificate=settings.tls_certificate,
            key=str(write_key(folder / "signing.key", REQUESTER)),
            agent_key=write_key(folder / "agent.key", f"{REQUESTER}/witness"),
        )
    )
    home.write_trust(replace(FIRST.trust(), organisation="acme", root=policy.root))
    return home


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
