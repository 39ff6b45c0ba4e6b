# SPDX-License-Identifier: Apache-2.0
"""Keeps a cancellation from being confirmed while the coordinator withholds a request that it was meant for.

The coordinator can show a signer a decoy, and log their real request once the decoy has ended. A veto is
immune, because it names the version. Any other objection ends only one request.

This module's tests are in ``tests/signer_agent/releases/test_veto.py``.
"""

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import release_name
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId, request_option
from signer_agent.replica.descriptions import describe_request
from signer_agent.replica.own_requests import list_unlogged_requests, request_file
from signer_agent.replica.own_stops import StopKind, read_stops
from signer_agent.signing.statements import now


def announce_withheld_requests(agent: Agent, release: ReleaseId) -> list[Request]:
    """Warn about the requests for a version that this agent has sent and the log lacks, and return them.

    Call this before objecting, because the coordinator can respond by logging them or with any error.
    """

    def warn(error: UserFacingError) -> None:
        """A damaged record must prevent neither a veto nor the cancellation of another request."""
        agent.warn("Your agent cannot check that all of your requests are in the log.")
        agent.warn_about_error(error)

    unlogged = list_unlogged_requests(agent.home, agent.state, agent.history, at=now(), on_error=warn)
    withheld = [request for request in unlogged if release_name(request).lower() == release.argument.lower()]
    for request in withheld:
        agent.warn(
            f"Your request for {describe_request(request)} ({request_option(request)}) is not in the log, "
            "and can still be approved. Cancel it, and tell your colleagues directly."
        )
    return withheld


def check_nothing_opposed_is_withheld(agent: Agent) -> None:
    """Raise an error if the log lacks a request of this agent for something that its owner objected to."""
    for request in list_unlogged_requests(agent.home, agent.state, agent.history, at=now()):
        stops_except_vetoes = (stop for _, stop in read_stops(agent.home) if stop.kind is not StopKind.VETO)
        if any(stop.opposes(request) for stop in stops_except_vetoes):
            file = shell_quote(str(request_file(agent.home, request.digest)))
            label = "To ignore the following request, if approving it would do no harm:"
            agent.warn(label, command=f"rm {file}")
            raise withheld_request_error(agent, request)


def withheld_request_error(agent: Agent, request: Request) -> UserFacingError:
    """Return the error that names a withheld request, with the command that cancels it."""
    return UserFacingError(
        "log.withheld",
        f"You also signed a request for {describe_request(request)} that is not in the log",
        "The coordinator can still have it approved. To cancel it, run:",
        command=agent.home.command(f"cancel {ReleaseId.of(request).argument} {request_option(request)}"),
    )
