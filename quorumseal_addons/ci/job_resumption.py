# SPDX-License-Identifier: Apache-2.0
"""Resumes, in the coordinator, the release requests of CI jobs that a policy change has interrupted.

A job has no key and has usually finished, so it cannot run ``request --reapprove``. The coordinator repeats
the request with the job's original token instead. Approvers do not need to trust the coordinator for this,
because each agent checks that token again under the new policy.
"""

import logging
import threading
from typing import Final

from quorumseal.addon_api.host import reporting
from quorumseal.addon_api.log_subscribers import WAIT_SECONDS, SubscriberHost
from quorumseal.error_messages import explain_to_member
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import EntryType
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.rules.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.rules.notes import attachments_of, require_readable
from quorumseal.rules.renewal import draft_resumed_request, find_interrupted, first_requested_at
from quorumseal.rules.state import LogState
from quorumseal_addons.ci.job_review import check_job

RETRY_SECONDS: Final = 15.0
_FINAL_CODES: Final = ("job.token", "request.", "release.", "attachment.missing")
"""Prefixes of the error codes that are permanent, because a retry under the same policy would fail again."""
_log = logging.getLogger("ci")


class JobResumer:
    """Follows the log, and repeats interrupted job requests once after each policy change or restart."""

    def __init__(self, host: SubscriberHost, key: PrivateKey) -> None:
        self._host, self._key = host, key
        self._position = 0

    def follow(self, stop: threading.Event) -> None:
        """Resume interrupted requests until ``stop`` is set. After a failure, report it and retry later."""
        while not stop.is_set():
            with reporting(self._host, "ci", "interrupted requests"):
                self.work(wait_seconds=WAIT_SECONDS)
                continue
            stop.wait(RETRY_SECONDS)

    def work(self, *, wait_seconds: float = 0) -> None:
        """Read new log entries and, if one of them is a policy, resume the interrupted job requests.

        Raises:
            UserFacingError: If a request could not be resumed, but a later retry might succeed.
        """
        entries = self._host.entries(self._position, wait_seconds=wait_seconds)
        # Every log starts with a policy entry, so a restarted coordinator also checks for requests once.
        if not any(logged.entry.type is EntryType.POLICY for logged in entries):
            self._position += len(entries)
            return
        with self._host.log() as (state, history):
            interrupted = find_interrupted(state, history, at=self._host.now())
        temporary_failure = None
        for ceremony, is_resumable in interrupted:
            if is_resumable and ceremony.ceremony.request_key == Key.of(self._key.public):
                try:
                    self._resume(ceremony, state)
                except QuorumsealError as error:
                    explained = explain_to_member(error)
                    if error.code.startswith(_FINAL_CODES):
                        _log.warning("The job for %s must run again: %s", ceremony.release, explained.reason)
                    else:  # An issuer that is down must not delay the jobs of another issuer.
                        temporary_failure = explained
        if temporary_failure is not None:
            raise temporary_failure
        self._position = state.size

    def _resume(self, ceremony: CeremonyState, state: LogState) -> None:
        now = truncate_to_milliseconds(self._host.now())
        request = draft_resumed_request(ceremony, state.policy.digest, at=now)
        with self._host.log() as (_, history):
            requested_at = first_requested_at(
                ceremony, ceremonies_of(history, request.product, request.version)
            )
        attachments = self._host.attachments(attachments_of(request))
        evidence = {
            file.name: attachments[file.attachment].content
            for file in require_readable(ceremony.notes).evidence
            if file.attachment in attachments
        }
        is_same_log = ceremony.ceremony.policy.log.origin == state.policy.log.origin
        # Agents make the same check, so a request that fails it could never be approved.
        check_job(
            request, evidence, require_readable(state.settings), at=requested_at if is_same_log else now
        )
        self._host.submit(sign_payload(write_payload(request), self._key), [*attachments.values()])
