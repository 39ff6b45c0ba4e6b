# SPDX-License-Identifier: Apache-2.0
"""Remembers each request that this agent has sent until it is logged, so that ``cancel`` cannot miss one.

A malicious coordinator can pretend to refuse a request, show its signer a decoy, and log the real request
after the decoy is canceled. No response from the coordinator therefore removes a request from this directory.
"""

from datetime import datetime
from pathlib import Path

from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay import index_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.system.files import list_directory, reading_stored, replace_file
from signer_agent.home.home import AgentHome


def remember_request(home: AgentHome, payload: bytes) -> None:
    """Record a signed request before it is sent."""
    home.requests_directory.mkdir(exist_ok=True)
    replace_file(str(request_file(home, digest_of(payload))), payload)


def forget_logged_request(home: AgentHome, request: Request) -> None:
    """Delete the record of a request that the log now contains."""
    request_file(home, request.digest).unlink(missing_ok=True)


def list_unlogged_requests(
    home: AgentHome, state: LogState, history: LogHistory, *, at: datetime
) -> list[Request]:
    """Return the sent requests that the log lacks, and that the coordinator could still add to it."""
    requests = []
    for name in list_directory(home.requests_directory, "[!.]*"):
        request = read_own_request(home, f"sha256:{name}")
        could_be_logged = request.policy == state.policy.digest and at < request.expires
        if could_be_logged and not history.find(index_keys.statement(request.digest)):
            requests.append(request)
    return requests


def read_own_request(home: AgentHome, digest: str) -> Request:
    """Return a sent request that is still remembered."""
    file = request_file(home, digest)
    with reading_stored(file):
        return read_payload(file.read_bytes(), Request)


def request_file(home: AgentHome, digest: str) -> Path:
    return home.requests_directory / digest.removeprefix("sha256:")
