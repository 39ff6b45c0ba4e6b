# SPDX-License-Identifier: Apache-2.0
"""Types for the RPCs that agents and CI jobs send to a service in the coordinator.

The API passes a service's messages on without interpreting them. Both sides must treat them as untrusted.
"""

from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, TypeAlias

from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.replay.log_state import LogState


class ServiceCall(Frozen):
    """An RPC from an agent to a service.

    Only ``key`` is authenticated. ``caller`` can be the name of a new signer or an auditor, which no policy
    associates with that key, so do not base authorization on the name.
    """

    caller: str
    key: PublicKey
    message: bytes
    """The service's own payload, which is at most 1 MiB."""


CallHandler: TypeAlias = Callable[[ServiceCall], "bytes | Future[bytes]"]
"""A function that answers a service's RPCs. Its running time is charged to the caller, and it must not block.

To answer later, the function returns a future, which is canceled when the caller stops waiting. The function
may raise a ``QuorumsealError`` whose code starts with ``service.``.
"""


class AdmittedJob(Frozen):
    """A CI job whose OIDC token has been verified."""

    person: str
    key: PublicKey
    """The key with which the coordinator signs requests on behalf of CI jobs."""
    start: Callable[[Any], str | None]
    """Handles the job's ``RequestReleaseForJobRequest``. The coordinator calls it in a worker thread.

    The result is the digest of the request whose files the job may upload, or None if it may upload nothing.
    """


JobAdmission: TypeAlias = Callable[[str, LogState], Awaitable[AdmittedJob]]
"""A function that authenticates a CI job from the untrusted authorization header of its RPC.

The function runs on the event loop that serves all RPCs, so it must not block.
"""
