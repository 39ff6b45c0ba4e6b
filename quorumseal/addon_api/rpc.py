# SPDX-License-Identifier: Apache-2.0
"""Calls from an add-on in an agent to its service in the coordinator.  Neither believes the other's bytes."""

from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, TypeAlias

from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules.state import LogState


class AddOnCall(Frozen):
    """Only the key is proved: a newcomer or an auditor may have any name that no policy lists for it."""

    caller: str
    key: PublicKey
    message: bytes
    """At most a MiB."""


CallHandler: TypeAlias = Callable[[AddOnCall], "bytes | Future[bytes]"]
"""It runs at its caller's expense, and must not wait: for that it returns a future, which is cancelled when
the caller stops waiting.  It may raise a ``QuorumsealError`` of the family ``add_on``."""


class AdmittedJob(Frozen):
    """A pipeline's job whose token is good.  ``start`` takes its ``StartForJobRequest``, in a thread."""

    person: str
    key: PublicKey
    """The coordinator's own for jobs."""
    start: Callable[[Any], None]


JobAdmission: TypeAlias = Callable[[str, LogState], Awaitable[AdmittedJob]]
"""It gets a stranger's header, in the thread that serves all calls."""
