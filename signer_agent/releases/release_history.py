# SPDX-License-Identifier: Apache-2.0
"""What the replica knows of a product's other releases."""

from collections.abc import Iterator
from typing import Final

from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState, labelled_cases, load_case
from quorumseal.rules.log_store import LogHistory, StoredEntry
from quorumseal.rules.validity import Validity, standing_of
from quorumseal.terminal.screen import count_meter
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId
from signer_agent.signing.statements import now

MAX_LAST_RELEASES: Final = 10
"""An approval must not get slower with the years."""


def last_releases(history: LogHistory, product: str) -> list[Request]:
    """Return the newest first."""
    commits = history.find(index_keys.released(product), newest=MAX_LAST_RELEASES)
    return [read_payload(_request_payload(history, stored), Request) for stored in reversed(commits)]


def find_baseline(agent: Agent, request: Request) -> CeremonyState | None:
    """Return the last release of another version that vouches for what it had: approved in full, and good."""
    for last in last_releases(agent.history, request.product):
        if last.version != request.version and last.action is Action.RELEASE:
            ceremony_state = load_case(agent.history, last.digest)
            if _condition_of(agent, ceremony_state) in (Validity.GOOD, Validity.AWAITS_WITNESS):
                return ceremony_state
    return None


def released_as(history: LogHistory, release: ReleaseId) -> list[CeremonyState]:
    """Return the approved releases and break-glass releases of a version, the oldest first."""
    return labelled_cases(history, index_keys.released(*release))


def find_sharing(agent: Agent, request: Request) -> dict[str, frozenset[bytes]]:
    """Return the other versions that may still be used, with those of their hashes that a request has too."""
    hashes, sharing = {subject.digest.sha256 for subject in request.artifacts}, {}
    for commit in _counting(list(agent.history.find(index_keys.released(request.product))) if hashes else []):
        other = read_payload(_request_payload(agent.history, commit), Request)
        shared = frozenset(subject.digest.sha256 for subject in other.artifacts) & hashes
        if shared and other.version != request.version:
            condition = _condition_of(agent, load_case(agent.history, other.digest))
            if condition not in (Validity.REVOKED, Validity.LAPSED):
                sharing[other.version] = shared
    return sharing


def find_void(agent: Agent, release: ReleaseId) -> CeremonyState | None:
    """Return a version's last release, if it counts no more because it needs a revoked key."""
    last = released_as(agent.history, release)[-1:]
    is_release = bool(last) and last[0].request.action is Action.RELEASE
    return last[0] if is_release and _condition_of(agent, last[0]) is Validity.REVOKED_KEY else None


def find_all_void(agent: Agent) -> list[CeremonyState]:
    history, revoked = agent.history, agent.state.policy.revoked_keys
    if not revoked:
        return []
    # A head that no commit has is the first, or an inherited one.
    good = [history.find(index_keys.head(key.good_until), newest=1) for key in revoked]
    since = min(found[0].position if found else -1 for found in good)
    commits = [stored for stored in history.find(index_keys.COMMITS) if stored.position > since]
    requests = (read_payload(_request_payload(history, stored), Request) for stored in _counting(commits))
    void = {release: find_void(agent, release) for release in map(ReleaseId.of, requests)}
    return [ceremony_state for ceremony_state in void.values() if ceremony_state is not None]


def _condition_of(agent: Agent, ceremony_state: CeremonyState) -> Validity:
    return standing_of(ceremony_state, agent.state, agent.history, at=now()).condition


def _request_payload(history: LogHistory, commit: StoredEntry) -> bytes:
    """The replica verified it when it came."""
    return read_body(
        history.find(index_keys.statement(commit.entry.ceremony or ""))[0].entry, Envelope
    ).payload


def _counting(commits: list[StoredEntry]) -> Iterator[StoredEntry]:
    progress = count_meter("Looking at other releases")
    for done, commit in enumerate(commits):
        progress(done, len(commits))
        yield commit
    progress(len(commits), len(commits))
