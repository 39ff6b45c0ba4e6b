# SPDX-License-Identifier: Apache-2.0
"""Types for the RPCs that agents and CI jobs send to a service in the coordinator."""

from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, Final

from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.transport import ReleaseKeyStatus
from quorumseal.rpc.v1 import coordinator_pb2 as wire

POLL_SECONDS: Final = 2.0
"""The duration of a holder's poll. It is short, because the next poll reports a new acceptance."""


class ReleaseKeyCalls(Frozen):
    """The functions with which the release key service answers its RPCs. Neither may block for long."""

    poll: Callable[[str, wire.PollSigningTaskRequest], Future[wire.SigningTask]]
    """Takes the ID of the caller's agent key. The future is canceled when the caller stops waiting."""
    find_status: Callable[[str], ReleaseKeyStatus]
    """Takes a release in the form ``PRODUCT@VERSION``, or an empty string."""


class AdmittedJob(Frozen):
    """A CI job whose OIDC token has been verified."""

    person: str
    key: PublicKey
    """The key with which the coordinator signs requests on behalf of CI jobs."""
    start: Callable[[Any], str | None]
    """Handles the job's ``RequestReleaseForJobRequest``. The coordinator calls it in a worker thread.

    The result is the digest of the request whose files the job may upload, or None if it may upload nothing.
    """


type JobAdmission = Callable[[str, LogState], Awaitable[AdmittedJob]]
"""A function that authenticates a CI job from the untrusted authorization header of its RPC.

The function runs on the event loop that serves all RPCs, so it must not block.
"""
