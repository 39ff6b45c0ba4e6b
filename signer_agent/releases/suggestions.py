# SPDX-License-Identifier: Apache-2.0
"""Suggests the product or version that the user probably meant, if a command names an unknown release."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.replay.ceremony_state import newest_releases
from quorumseal.statements.policy_settings import products_of
from quorumseal.suggestions import did_you_mean
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId
from signer_agent.replica.errors import explain

_MAX_COMPARED_VERSIONS: Final = 100


def suggest_release(agent: Agent, release: ReleaseId) -> str:
    """Return a "Did you mean" question if a release's product or version looks mistyped, or else ""."""
    if newest := newest_releases(agent.history, _MAX_COMPARED_VERSIONS, product=release.product):
        return did_you_mean(
            release.version, [version for *_, version in newest], prefix=f"{release.product}@"
        )
    return did_you_mean(release.product, products_of(agent.state.policy))


@contextmanager
def suggesting(agent: Agent, release: ReleaseId) -> Iterator[None]:
    """Add a suggestion to the error if the rules refuse a request for an unknown product or release."""
    try:
        yield
    except QuorumsealError as raised:
        is_product = release.product in products_of(agent.state.policy)
        if raised.code != ("release.unknown" if is_product else "request.no_rule"):
            raise
        error = explain(raised, agent.home.option)
        error.next_step = suggest_release(agent, release) + error.next_step
        raise error from None
