# SPDX-License-Identifier: Apache-2.0
"""An organisation with as many signers as a measurement wants, and a coordinator process that serves it."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import grpc

from coordinator.log.policies import write_first_policy
from quorumseal.proofs.strict_json.document import write_json
from quorumseal.rules.statements.call_token import CALL_HEADER, CallToken
from quorumseal.rules.statements.signed import Signed
from quorumseal.rules.statements.statements import Request
from quorumseal.wire.client.calls import make_calls
from quorumseal.wire.v1 import coordinator_pb2 as wire
from tests.stage.organisation import Organisation
from tests.stage.running_coordinator import Site, Subprocess

REQUESTER = "rita"
_OPTIONS = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0)]


def crowd(size: int, *, needed: int, founded: datetime | None = None) -> Organisation:
    """Return an organisation whose only role asks for ``needed`` of ``size`` engineers."""
    engineers = tuple(f"engineer-{number:04}" for number in range(size))
    return Organisation(
        roles={"engineering": engineers, "managers": (REQUESTER,)},
        quorum={"engineering": needed},
        machines=frozenset(),
        p256=frozenset(),
        founders=engineers[:needed],
        founded=founded or datetime.now(UTC),
    )


def signed_request(
    organisation: Organisation,
    number: int,
    *,
    at: datetime | None = None,
    deadline: timedelta = timedelta(hours=12),
) -> Signed[Request]:
    """Return a request for a version of its own."""
    request = organisation.request(
        number=number,
        requester=REQUESTER,
        version=f"1.{number}",
        at=at or datetime.now(UTC).replace(microsecond=0),
        deadline=deadline,
    )
    return organisation.sign_request(request)


def start_message(request: Signed[Request]) -> wire.StartRequest:
    """Return the message that opens a ceremony."""
    return wire.StartRequest(envelope=write_json(request.envelope.to_json()))


def decision_message(organisation: Organisation, signer: str, request: Signed[Request]) -> wire.DecideRequest:
    """Return the message that carries a signer's approval."""
    envelope = organisation.seal(organisation.decision(signer, request))
    return wire.DecideRequest(envelope=write_json(envelope.to_json()))


@dataclass
class Bench:
    """A running coordinator, and channels to it as any signer."""

    site: Site
    server: Subprocess
    _channels: dict[str, grpc.aio.Channel] = field(default_factory=dict)

    def channel(self, signer: str) -> grpc.aio.Channel:
        """Return the signer's own connection."""
        if signer not in self._channels:
            credentials = grpc.ssl_channel_credentials(self.site.certificate)
            self._channels[signer] = grpc.aio.secure_channel(self.server.address, credentials, _OPTIONS)
        return self._channels[signer]

    def metadata(self, signer: str) -> tuple[tuple[str, str], ...]:
        """Return what says that this signer calls."""
        known = self.site.credentials(signer)
        return ((CALL_HEADER, str(CallToken.make(known.organisation, known.key, at=datetime.now(UTC)))),)

    def calls(self, signer: str) -> SimpleNamespace:
        """Return the coordinator's calls over the signer's connection."""
        return make_calls(self.channel(signer))

    async def close(self) -> None:
        """Close every connection."""
        await asyncio.gather(*(channel.close() for channel in self._channels.values()))


@contextmanager
def bench(folder: Path, organisation: Organisation, **limits: int) -> Iterator[Bench]:
    """Found the organisation in an embedded database and serve it, in a process of its own."""
    site = Site(folder, organisation, limits={"requests_per_requester": 1 << 20, **limits})
    write_first_policy(
        f"sqlite:///{folder / 'coordinator.db'}",
        organisation.log_key,
        organisation.policy,
        at=organisation.founded,
    )
    (folder / "published").mkdir()
    with site.subprocess() as server:
        yield Bench(site, server)
