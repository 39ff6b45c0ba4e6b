# SPDX-License-Identifier: Apache-2.0
"""Describes the key share holders that, according to the coordinator, signatures are waiting for."""

from quorumseal.messages.holders import HoldersAwaitedError, describe_waits
from signer_agent.agent import Agent


def fetch_waits(agent: Agent, release: str = "") -> list[HoldersAwaitedError]:
    """Return what ``PRODUCT@VERSION``, or else every key and signature, is waiting for."""
    reported = agent.signing_report(release).waiting
    waiting = {subject: holders for subject, holders in reported.items() if release in ("", subject)}
    return describe_waits(waiting, "The coordinator reports that the")
