# SPDX-License-Identifier: Apache-2.0
"""Which releases are built, from which commit, and when again."""

import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from shutil import rmtree
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.marks import Mark
from quorumseal.refusal import Refusal
from quorumseal.rules.notes import request_notes
from quorumseal.rules.turns import whose_turn
from quorumseal.seams.host import AgentHost, reporting
from quorumseal.seams.inspectors import LocalFile, Sample, inspect
from quorumseal_addons.inspect.rebuilds.build import build

MIN_PAUSE_SECONDS: Final = 60.0
MAX_PAUSE_SECONDS: Final = 3600.0
_WAIT_SECONDS: Final = 3.0
"""Less than ``agent run`` gives a service to end."""


class Rebuilder:
    """Builds one release after the other, and removes a build once its request has ended."""

    def __init__(
        self, host: AgentHost, command: Sequence[str], artifacts: Path, stop: threading.Event
    ) -> None:
        self._host, self._command, self._artifacts, self._stop = host, command, artifacts, stop
        self._built: dict[str, Path] = {}
        self._put_off: dict[str, tuple[float, float]] = {}
        """By a request's digest: when to try again, after which pause."""

    def run(self) -> None:
        while not self._stop.is_set():
            with suppress(Refusal):  # the agent itself says what is wrong with the log
                self.look()
            self._stop.wait(_WAIT_SECONDS)

    def look(self) -> None:
        with self._host.log() as (state, _):
            cases, terms = dict(state.open), state.terms
            awaited = [
                case.request
                for case in cases.values()
                if case.request.action is Action.RELEASE
                and self._host.name not in state.policy.persons
                and any(self._host.name in names for names in whose_turn(case, state).values())
            ]
        for ended in self._built.keys() - cases.keys():
            if (folder := self._built.pop(ended)) not in self._built.values():
                rmtree(folder, ignore_errors=True)
        self._put_off = {request: each for request, each in self._put_off.items() if request in cases}
        for request in awaited:
            due, pause = self._put_off.get(request.digest, (0, 0))
            if request.digest in self._built or time.monotonic() < due or self._stop.is_set():
                continue
            release = f"{request.product}@{request.version}"
            with reporting(self._host, "rebuild", release):
                commit = self._find_commit(request, terms.source_of(request.product))
                build(self._command, request, commit, self._artifacts / release, self._stop)
                self._built[request.digest] = self._artifacts / release
            pause = min(max(2 * pause, MIN_PAUSE_SECONDS), MAX_PAUSE_SECONDS)
            self._put_off[request.digest] = time.monotonic() + pause, pause

    def _find_commit(self, request: Request, source: str | None) -> str:
        """Return the commit that verified provenance names, if any.  This process reads no evidence."""
        named = request_notes(request).evidence
        if source is None or not named:
            return ""
        found = self._host.attachments({each.attachment for each in named})
        if any(each.attachment not in found for each in named):  # a build of another commit would differ
            raise ExplainedError("rebuild.failed", "its evidence is erased or withheld", "Ask the operator.")
        with TemporaryDirectory() as folder:
            evidence = [
                LocalFile(name=each.name, sha256="", path=f"{folder}/{number}")
                for number, each in enumerate(named)
            ]
            for number, each in enumerate(named):
                Path(folder, str(number)).write_bytes(found[each.attachment].content)
            sample = Sample(
                product=request.product,
                version=request.version,
                requester=request.signer,
                at=datetime.now(UTC).replace(microsecond=0),
                artifacts=tuple(
                    LocalFile(name=each.name, sha256=each.digest.sha256.hex()) for each in request.artifacts
                ),
                evidence=tuple(evidence),
                source=source,
            )
            proofs = [each for each in inspect(sample).findings if each.mark is Mark.PROVED]
        return next((each.quotes[0] for each in proofs if each.code == "provenance"), "")
