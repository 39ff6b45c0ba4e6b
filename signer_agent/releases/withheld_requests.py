# SPDX-License-Identifier: Apache-2.0
"""Keeps a cancellation from being confirmed while the coordinator withholds a request that it was meant for.

The coordinator can show a signer a decoy, and log their real request once the decoy has ended. A veto is
immune, because it names the version. Any other objection ends only one request.
"""

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId, describe_request, request_option
from signer_agent.replica.own_requests import list_unlogged_requests
from signer_agent.replica.own_stops import StopKind, read_stops
from signer_agent.signing.statements import now


def find_withheld_request(agent: Agent, release: ReleaseId | None = None) -> Request | None:
    """Return an unlogged request of this agent for something that its owner has objected to."""
    for request in list_unlogged_requests(agent.home, agent.state, agent.history, at=now()):
        if release not in (None, ReleaseId.of(request)):
            continue

        stops = (stop for _, stop in read_stops(agent.home))
        if any(stop.kind is not StopKind.VETO and stop.opposes(request) for stop in stops):
            return request
    return None


def withheld_request_error(agent: Agent, request: Request) -> UserFacingError:
    """Return the error that names a withheld request, with the command that cancels it."""
    return UserFacingError(
        "log.withheld",
        f"You also signed a request for {describe_request(request)} that is not in the log",
        "The coordinator can still have it approved. To cancel it, run:",
        command=agent.home.command(f"cancel {ReleaseId.of(request).argument} {request_option(request)}"),
    )
