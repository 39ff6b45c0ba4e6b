# SPDX-License-Identifier: Apache-2.0
"""The side of the product of format 0.  Its arguments are an empty folder and a database.

It runs as a file in that product's environment: all that it imports but ``driver`` is that checkout's.
"""

import asyncio
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import grpc
from driver import OPTIONS, REQUESTER, SIGNERS, WITNESS, Release, obey
from quorumseal.proofs.signatures.key_files import write_key_file
from quorumseal.rules.policy.log import witness_name
from quorumseal.rules.statements.statements import Subject
from quorumseal.verifier.policy_chain import write_trust
from quorumseal.wire.client.calls import make_calls
from scripts.measurements.speed.site import Bench, crowd, decision_message, start_message
from tests.stage.copying import trust_in
from tests.stage.running_coordinator import Site

from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.note import open_checkpoint
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.value import replace
from quorumseal.wire.v1 import coordinator_pb2 as wire

_AGENT = """\
format = 0
organisation = "{organisation}"
name = "{name}"
coordinator = "{address}"
certificate = "server.crt"
agent_key = "{agent_key}"
trust = "trust.json"
[key]
file = "signing.key"
"""


class OldSide:
    """A ``Side``."""

    service = wire.DESCRIPTOR.services_by_name["CoordinatorService"].full_name

    def __init__(self, bench: Bench) -> None:
        self._site, self._organisation = bench.site, bench.site.organisation
        self.channel, self.token = bench.channel, bench.metadata
        credentials = grpc.ssl_channel_credentials(bench.site.certificate)
        self._witness = make_calls(grpc.secure_channel(bench.server.address, credentials, OPTIONS))

    def sign(self, number: int) -> Release:
        acme, version = self._organisation, f"1.{number}"
        asked = acme.request(
            number=number,
            requester=REQUESTER,
            version=version,
            subjects=(Subject(name="widget.tar.gz", digest=digest_of(version.encode())),),
            at=datetime.now(UTC).replace(microsecond=0),
            deadline=timedelta(hours=12),
        )
        signed = acme.sign_request(asked)
        self._token = self.token(WITNESS)
        return Release(
            start_message(signed).SerializeToString(),
            {name: decision_message(acme, name, signed).SerializeToString() for name in SIGNERS},
            self._site.folder / "published" / f"widget@{version}.quorumseal.json",
        )

    def cosign(self) -> None:
        acme = self._organisation
        note = self._witness.GetConsistency(wire.GetConsistencyRequest(), metadata=self._token).checkpoint
        checkpoint = open_checkpoint(note, acme.origin, [acme.log_key.public])
        line = cosign(
            checkpoint, acme.witness_key(WITNESS), witness_name(acme.name, WITNESS), at=datetime.now(UTC)
        )
        self._witness.Cosign(wire.CosignRequest(checkpoint=note + line.encode()), metadata=self._token)


def main(folder: Path, database: str) -> None:
    acme = replace(crowd(len(SIGNERS), needed=len(SIGNERS)), witnessing=frozenset({WITNESS}), cosignatures=1)
    site = Site(folder, acme, database, limits={"requests_per_requester": 1 << 20})
    (folder / "published").mkdir()
    with site.subprocess() as server:
        home, pack = ("--home", str(folder)), str(folder / "pack")
        agent = _AGENT.format(
            organisation=acme.name, name=REQUESTER, address=server.address, agent_key=site.key_file(REQUESTER)
        )
        site.write("agent.toml", agent.encode())
        site.write("signing.key", write_key_file(acme.key(REQUESTER), None))
        trust = site.write("trust.json", write_trust(trust_in(acme)))
        commands = {
            "list": ("list", *home),
            "export": ("audit", "export", "--out", pack, *home),
            "audit": ("audit", "verify", pack, "--trust", str(trust)),
        }
        asyncio.run(obey(OldSide(Bench(site, server)), commands))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
