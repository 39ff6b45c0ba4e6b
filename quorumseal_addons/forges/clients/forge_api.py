# SPDX-License-Identifier: Apache-2.0
"""What the APIs of all forges have in common."""

import json
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Final

from quorumseal.cli.http_client import HttpAddress, HttpAnswer, HttpClient, NoAnswerError, read_http_address
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import quoted
from quorumseal_addons.forges.held_job import GuardedJob, HeldError, HeldJob, HeldJobs
from quorumseal_addons.forges.pipeline_job import PipelineJob

CLIENT: Final = HttpClient(seconds=30.0)
MAX_ANSWER_BYTES: Final = 16 << 20
PAGE_JOBS: Final = 100
MAX_LISTED_JOBS: Final = 1000
"""GitHub lists no more."""
_SEEN_SECONDS: Final = 120.0
"""Until the gate looks again at a job that its forge lists unchanged."""
_MIN_PAUSE_SECONDS: Final = 60.0
_MAX_SHOWN_CHARS: Final = 200


class ListedJobs:
    """What a forge lists for each guarded job, and what the gate has found out about it.

    An attacker can let hundreds of jobs wait: to hide one, or to use up the calls that a forge allows. So the
    gate reads all pages, and the more jobs there are, the less often it looks at each.
    """

    def __init__(self) -> None:
        self._seen = dict[GuardedJob, dict[str, tuple[float, HeldJob | None]]]()
        """By all that a forge lists of a job: until when this is known, and the job if it waits."""

    def find_held_jobs(
        self,
        guarded: GuardedJob,
        listed: Sequence[Fields],
        look: Callable[[Fields], HeldJob | None],
    ) -> HeldJobs:
        """Return what waits of a list; ``look`` returns a listed job if it waits for the gate."""
        seen, now = self._seen.setdefault(guarded, {}), time.monotonic()
        until = now + _SEEN_SECONDS * count_pages(len(listed))
        states = {str([each.value(name) for name in each.names()]): each for each in listed}
        for state in [state for state, (end, _) in seen.items() if state not in states or end <= now]:
            del seen[state]
        for state, each in states.items():
            if state not in seen:
                seen[state] = until, look(each)
        return HeldJobs(jobs=[held for _, held in seen.values() if held], listed_count=len(listed))

    def forget(self, guarded: GuardedJob) -> None:
        """Look at all of a guarded job's list again, such as after a tag has moved."""
        self._seen.pop(guarded, None)


def read_pages(read_page: Callable[[str], list[Fields]]) -> list[Fields]:
    """Return what a forge lists on all pages, up to ``MAX_LISTED_JOBS``."""
    listed = list[Fields]()
    while len(listed) < MAX_LISTED_JOBS:
        page = read_page(f"per_page={PAGE_JOBS}&page={len(listed) // PAGE_JOBS + 1}")
        listed += page
        if len(page) < PAGE_JOBS:
            break
    return listed


def count_pages(listed: int) -> int:
    return 1 + listed // PAGE_JOBS


def describe_job(
    guarded: GuardedJob,
    key: str,
    *,
    commit: str,
    about_commit: object,
    tag: str,
    user: object,
    started_at: str,
    workflow: bytes,
) -> HeldJob:
    """Return a held job from what its forge says; GitHub calls an account ``login``, GitLab ``username``."""
    user = user if isinstance(user, dict) else {}
    message = about_commit.get("message") if isinstance(about_commit, dict) else None
    return HeldJob(
        key=key,
        tag=tag,
        account=str(user.get("login") or user.get("username") or ""),
        title=str(message or "").strip().partition("\n")[0],
        started_at=read_time(started_at),
        runs=PipelineJob(
            repository=guarded.repository,
            commit=commit,
            workflow=guarded.workflow,
            workflow_digest=digest_of(workflow),
            environment=guarded.environment,
        ),
    )


def read_time(text: str) -> datetime:
    with suppress(ValueError):
        if (at := datetime.fromisoformat(text)).tzinfo:
            return at
    raise HeldError(f"The forge gives {quoted(text)} for a time.")


def call_forge(
    forge: str,
    method: str,
    address: str,
    headers: Mapping[str, str],
    body: object = None,
    *,
    max_bytes: int = MAX_ANSWER_BYTES,
) -> HttpAnswer:
    """Send JSON, or nothing, and return any answer; without one, the job stays held."""
    headers = {**headers, "User-Agent": "quorumseal-gate"}
    headers |= {} if body is None else {"Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    try:
        return CLIENT.call(method, read_http_address(address), headers, data, max_bytes=max_bytes)
    except NoAnswerError as reason:
        raise HeldError(f"{forge} gives no answer: {reason}.") from None


def read_redirect(answer: HttpAnswer, forge: str) -> HttpAddress:
    """Return where a forge keeps built files: that server must not see the gate's token."""
    try:
        return read_http_address(answer.headers.get("location", ""))
    except ValueError:
        raise HeldError(f"{forge} does not say where the built files are.") from None


def read_answer(answer: HttpAnswer, forge: str) -> Fields:
    """Read JSON leniently: a forge's answers hold what people wrote into commits."""
    try:
        # Written again, since no address or document can hold a lone surrogate.
        said = json.loads(json.dumps(json.loads(answer.body), ensure_ascii=False).encode(errors="replace"))
    except (ValueError, RecursionError):
        raise HeldError(f"{forge}'s answer is no JSON.") from None
    return Fields({"items": said} if isinstance(said, list) else said, f"{forge}'s answer")


def make_answer_error(answer: HttpAnswer, forge: str, repository: str) -> HeldError:
    """Return the error for an answer that says no, with the forge's reason."""
    said = answer.body.decode(errors="replace")
    why = f": {quoted(said, limit=_MAX_SHOWN_CHARS)}" if said else ""
    return HeldError(f"{forge} answers {answer.status} for {repository}{why}.")


def find_pause(headers: Mapping[str, str]) -> float:
    """Return how many seconds a forge wants to be left alone."""
    after, reset = headers.get("retry-after", ""), headers.get("x-ratelimit-reset", "")
    if after.isdecimal():
        return float(after)
    return max(float(reset) - time.time(), _MIN_PAUSE_SECONDS) if reset.isdecimal() else _MIN_PAUSE_SECONDS
