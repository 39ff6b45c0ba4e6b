# SPDX-License-Identifier: Apache-2.0
"""Asks forges for held jobs, and the quorum for their release; answers a job only by a proof.

The gate opens no port and stores nothing that the coordinator and the forges don't know. A gate that starts
again finds its jobs and its requests. One thread decides, and never waits for a forge.
"""

import math
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from shutil import rmtree
from typing import Final

from quorumseal.refusal import Refusal
from quorumseal.seams.requests import MachineWish
from quorumseal_addons.forges.answer import (
    AnswerKind,
    JobAnswer,
    answer_job,
    find_requester,
    read_version,
)
from quorumseal_addons.forges.background_calls import BackgroundCalls
from quorumseal_addons.forges.build import Build, read_build, read_evidence, write_why
from quorumseal_addons.forges.clients.forge_api import MAX_LISTED_JOBS, count_pages
from quorumseal_addons.forges.held_job import (
    BuiltFiles,
    Forge,
    GuardedJob,
    HeldError,
    HeldJob,
    HeldJobs,
    Protection,
    RejectedError,
    SeenProtection,
)
from quorumseal_addons.forges.messages import GateEvent, GateMessage, trouble_text
from quorumseal_addons.forges.pipeline_job import JOB_FILE
from quorumseal_addons.forges.quorum import QuorumConnection
from quorumseal_addons.forges.settings import GateSettings

FORGE_SECONDS: Final = 10.0
"""Between two questions to a forge for held jobs; for a list of several pages, so many times as long."""
COORDINATOR_SECONDS: Final = 1.0
"""The coordinator may wait so long for news, while a job is held."""
MIN_ROUND_SECONDS: Final = 0.1
"""So that a coordinator that never waits cannot keep this machine busy."""
RECHECK_SECONDS: Final = 15.0
"""After this time the gate verifies all again, even if the log has nothing new."""
MAX_PAUSE_SECONDS: Final = 300.0
"""Between two attempts to reach a forge that fails."""
GUARDED_SECONDS: Final = 3600.0
"""Between two looks at an environment that holds its jobs for the gate."""
UNGUARDED_SECONDS: Final = 60.0
"""Between two looks at any other: its operator is mending it."""
KEPT_FOR_RATIFICATION: Final = timedelta(days=14)
"""No break-glass lasts longer (P4)."""
MAX_NEW_JOBS: Final = 8
"""Fetched or rejected at once: an attacker can let hundreds wait."""
_TROUBLE_NOTE: Final = "The gate cannot ask the quorum now, and tries again. Its operator can read why."
"""The reason may name what outsiders need not know, and everyone can read the notes of a public project."""
_FOLDER_PREFIX: Final = "held-"


@dataclass(slots=True, kw_only=True)
class _WaitingJob:
    """A held job, with what the gate has fetched and said about it."""

    guarded: GuardedJob
    held: HeldJob
    folder: Path
    build: Build | RejectedError | None = None
    log_size: int = 0
    """When the gate looked last."""
    looked_at: float = 0
    due_at: float = 0
    """When the gate tries again, after a failure."""
    explained: str = ""
    trouble: str = ""


@dataclass(slots=True)
class _Schedule:
    """When the gate may call a forge about a guarded job."""

    due_at: float = 0
    failures: int = 0
    trouble: str = ""
    is_flooded: bool = False


@dataclass(slots=True, kw_only=True)
class Gate:
    """One run of the gate."""

    quorum: QuorumConnection
    settings: GateSettings
    report: Callable[[GateMessage], None]
    _jobs: dict[tuple[GuardedJob, str], _WaitingJob] = field(default_factory=dict)
    _answered: dict[tuple[GuardedJob, str], float] = field(default_factory=dict)
    """Until when the forge may still list a job: a released run can have another one that waits later."""
    _schedules: dict[GuardedJob, _Schedule] = field(default_factory=dict)
    _protections: dict[GuardedJob, tuple[SeenProtection, float]] = field(default_factory=dict)
    """What the gate saw last of each environment, and when it looks again."""
    _searches: BackgroundCalls = field(default_factory=BackgroundCalls)
    """For held jobs, by guarded job."""
    _calls: BackgroundCalls = field(default_factory=BackgroundCalls)
    """By the folder of a held job: two downloads must not mix there."""
    _stopped: threading.Event = field(default_factory=threading.Event)

    def run(self) -> None:
        """Work until ``stop``."""
        while not self._stopped.is_set():
            began = time.monotonic()
            self.find_jobs()
            self.answer_jobs(wait_seconds=COORDINATOR_SECONDS)
            due_at = min(self._schedule_of(guarded).due_at for guarded in self.settings.jobs)
            if self._jobs or self._searches:
                due_at = began + (MIN_ROUND_SECONDS if self._has_due_jobs() else COORDINATOR_SECONDS)
            self._stopped.wait(min(max(due_at - time.monotonic(), 0), FORGE_SECONDS))

    def stop(self) -> None:
        """End ``run``, from any thread or signal handler."""
        self._stopped.set()

    def find_jobs(self) -> None:
        """Ask each forge whose turn it is for held jobs."""
        for guarded in self.settings.jobs:
            try:
                if self._searches.finish(guarded) and time.monotonic() >= self._schedule_of(guarded).due_at:
                    _, look_at = self._protections.get(guarded, (None, 0.0))
                    search = partial(_search, self._forge(guarded), guarded, time.monotonic() >= look_at)
                    self._searches.begin(guarded, search, partial(self._take_search, guarded))
            except (HeldError, Refusal) as reason:
                self._put_off(guarded, reason)
        schedules = map(self._schedule_of, self.settings.jobs)
        if all(each.due_at and not each.failures for each in schedules):  # else a held job may be unknown
            self._remove_old_folders()

    def answer_jobs(self, *, wait_seconds: float = 0) -> None:
        """Look at each held job, and answer those that are decided."""
        due = {key: job for key, job in self._jobs.items() if self._is_due(job)}
        unread = self._read_log([*due.values()], wait_seconds) if due else None
        for key, job in [*self._jobs.items()]:
            try:
                if not self._calls.finish(job.folder) or key not in self._jobs or key not in due:
                    continue
                if unread is not None:
                    raise unread
                if job.build is None and len(self._calls) >= MAX_NEW_JOBS:
                    continue
                answer = self._decide(job)
                if answer is not None:
                    self._carry_out(job, answer)
                if job.folder not in self._calls:
                    job.trouble = ""
            except (HeldError, Refusal, OSError) as reason:  # a build can fill the disk
                self._put_off_job(job, reason)

    def _is_due(self, job: _WaitingJob) -> bool:
        """Not while its forge fails: no answer would arrive."""
        return not self._schedule_of(job.guarded).failures and time.monotonic() >= job.due_at

    def _has_due_jobs(self) -> bool:
        return any(map(self._is_due, self._jobs.values()))

    def _read_log(self, due: list[_WaitingJob], wait_seconds: float) -> HeldError | None:
        """Return why nothing may be decided now.  Wait for news only if each job has seen all."""
        is_idle = all(job.log_size == self.quorum.state.size or job.folder in self._calls for job in due)
        try:
            self.quorum.read_log(wait_seconds=wait_seconds if is_idle else 0)
        except (Refusal, OSError) as reason:
            return HeldError(trouble_text(reason))
        return None

    def _put_off_job(self, job: _WaitingJob, reason: Exception) -> None:
        held = reason if isinstance(reason, HeldError) else HeldError(trouble_text(reason))
        job.due_at, job.log_size = time.monotonic() + max(held.pause_seconds, FORGE_SECONDS), 0
        if str(held) != job.trouble:
            job.trouble = str(held)
            self._report(GateEvent.TROUBLE, job.guarded, job.held, job.trouble)
        # Other troubles replace no note: one that comes and goes would use up the forge's notes.
        note = held.note or job.explained or _TROUBLE_NOTE
        if note != job.explained:
            job.explained = note
            self._tell_people(job, note)

    def _take_search(self, guarded: GuardedJob, result: tuple[HeldJobs, SeenProtection | None]) -> None:
        """Take over what a forge showed; report each change of the environment's protection."""
        found, seen = result
        if seen is not None:
            before, _ = self._protections.get(guarded, (None, 0.0))
            pause = GUARDED_SECONDS if seen.protection is Protection.GUARDING else UNGUARDED_SECONDS
            self._protections[guarded] = seen, time.monotonic() + pause
            if seen != before:
                self._report(seen.protection, guarded, text=seen.text)
        self._take_list(guarded, found)

    def _take_list(self, guarded: GuardedJob, found: HeldJobs) -> None:
        """Take over what a forge holds; say so if that is not all of it."""
        schedule = self._schedule_of(guarded)
        if schedule.trouble:
            self._report(GateEvent.BACK, guarded)
        is_flooded = found.listed_count >= MAX_LISTED_JOBS
        if is_flooded and not schedule.is_flooded:
            text = f"{MAX_LISTED_JOBS} jobs or more wait. The gate sees only the newest: cancel old ones."
            self._report(GateEvent.FLOODED, guarded, text=text)
        due_at = time.monotonic() + FORGE_SECONDS * count_pages(found.listed_count)
        self._schedules[guarded] = _Schedule(due_at=due_at, is_flooded=is_flooded)
        self._update_jobs(guarded, {(guarded, held.key): held for held in found.jobs})

    def _update_jobs(self, guarded: GuardedJob, found: Mapping[tuple[GuardedJob, str], HeldJob]) -> None:
        self._answered = {
            key: until
            for key, until in self._answered.items()
            if key[0] != guarded or (key in found and time.monotonic() < until)
        }
        for key, job in [*self._jobs.items()]:
            if key[0] == guarded and key not in found and job.folder not in self._calls:
                self._report(GateEvent.GONE, guarded, self._jobs.pop(key).held)
        for key, held in found.items():
            if key in self._answered:
                continue
            if key not in self._jobs:
                name = f"{_FOLDER_PREFIX}{guarded.product}-{held.key.replace('/', '-')}"
                self._jobs[key] = _WaitingJob(guarded=guarded, held=held, folder=self.settings.folder / name)
                self._report(GateEvent.HELD, guarded, held)
            elif self._jobs[key].held != held:  # its tag has moved
                self._jobs[key].held, self._jobs[key].build = held, None

    def _decide(self, job: _WaitingJob) -> JobAnswer | None:
        """Return the rule's answer, or None if nothing has happened since the last one."""
        state = self.quorum.state
        is_recent = time.monotonic() < job.looked_at + RECHECK_SECONDS
        if isinstance(job.build, Build) and job.log_size == state.size and is_recent:
            return None
        try:
            version = read_version(job.held)
            requester = find_requester(job.held, self.settings.people, state.policy)
        except RejectedError as reason:
            return JobAnswer(AnswerKind.REJECT, str(reason))
        if job.build is None:
            fetch = partial(
                _fetch_build, self._forge(job.guarded), job.guarded, job.held, job.folder, version
            )
            self._calls.begin(job.folder, fetch, partial(_keep_build, job, job.held))
        if not isinstance(job.build, Build):
            return JobAnswer(AnswerKind.REJECT, str(job.build)) if job.build else None
        release = job.build.release
        requests = self.quorum.see_requests(release, at=datetime.now(UTC))
        answer = answer_job(release, requests, gate=self.quorum.name)
        if answer.kind is AnswerKind.REQUEST:
            answer = self._request(job, job.build, answer, requester)
        job.log_size, job.looked_at = state.size, time.monotonic()
        return answer

    def _request(self, job: _WaitingJob, build: Build, answer: JobAnswer, requester: str) -> JobAnswer:
        release, download = build.release, self._download(job.folder)
        wish = MachineWish(
            product=release.product,
            version=release.version,
            artifacts=tuple(sorted(release.artifacts, key=lambda each: each.name)),
            on_behalf_of=requester,
            why=write_why(job.held, None if download else job.folder / "dist"),
            evidence=read_evidence(build),
            download=download,
            supersedes=answer.supersedes,
        )
        if refused := self.quorum.ask(wish, at=datetime.now(UTC)):
            return JobAnswer(AnswerKind.HOLD, f"The quorum cannot be asked for {release} yet: {refused}.")
        text = f"Asked the quorum for {release}. Its files, and {JOB_FILE}, are in {job.folder}"
        return JobAnswer(AnswerKind.REQUEST, text)

    def _carry_out(self, job: _WaitingJob, answer: JobAnswer) -> None:
        forge, text = self._forge(job.guarded), answer.text
        match answer.kind:
            case AnswerKind.REQUEST:
                self._report(GateEvent.REQUESTED, job.guarded, job.held, text)
            case AnswerKind.HOLD:
                self._explain(job, text)
            case AnswerKind.RELEASE:
                assert isinstance(job.build, Build)  # noqa: S101 - the rule compared its files
                release = partial(_release_unchanged, forge, job.guarded, job.held, job.build.files, text)
                self._calls.begin(job.folder, release, partial(self._finish_release, job, text))
            case AnswerKind.REJECT:
                reject = partial(forge.reject, job.guarded, job.held, text)
                finish = partial(self._finish, job, GateEvent.REJECTED, text)
                self._calls.begin(job.folder, reject, lambda _: finish())

    def _finish_release(self, job: _WaitingJob, text: str, is_released: bool) -> None:
        if is_released:
            job.folder.touch()
            self._finish(job, GateEvent.RELEASED, text)
        else:  # look at all of it again, beginning with the forge's list
            job.build, self._schedule_of(job.guarded).due_at = None, 0

    def _finish(self, job: _WaitingJob, event: GateEvent, text: str) -> None:
        key = job.guarded, job.held.key
        is_over = event is GateEvent.REJECTED  # GitLab lists it for ever
        self._answered[key] = math.inf if is_over else time.monotonic() + RECHECK_SECONDS
        del self._jobs[key]
        self._report(event, job.guarded, job.held, text)

    def _download(self, folder: Path) -> str | None:
        """Return where approvers get the files of a job, unless they share its folder."""
        return f"{self.settings.address}/{folder.name}/dist" if self.settings.address else None

    def _explain(self, job: _WaitingJob, text: str) -> None:
        """Tell the operator, and people at the forge, why a job waits: each reason once."""
        if text == job.explained:
            return
        job.explained = text
        self._report(GateEvent.WAITS, job.guarded, job.held, text)
        self._tell_people(job, text)

    def _tell_people(self, job: _WaitingJob, text: str) -> None:
        forge, held = self._forge(job.guarded), job.held

        def explain() -> None:
            with suppress(HeldError, Refusal):
                forge.explain(job.guarded, held, text)

        self._calls.begin(job.folder, explain, lambda _: None)

    def _forge(self, guarded: GuardedJob) -> Forge:
        return self.settings.forges[guarded.repository.partition("/")[0]]

    def _schedule_of(self, guarded: GuardedJob) -> _Schedule:
        return self._schedules.setdefault(guarded, _Schedule())

    def _put_off(self, guarded: GuardedJob, reason: HeldError | Refusal) -> None:
        """Leave a forge alone for a while, for longer after each failure; report each reason once."""
        schedule = self._schedule_of(guarded)
        pause = min(FORGE_SECONDS * 2**schedule.failures, MAX_PAUSE_SECONDS)
        asked_for = reason.pause_seconds if isinstance(reason, HeldError) else 0
        schedule.due_at, schedule.failures = time.monotonic() + max(pause, asked_for), schedule.failures + 1
        if (text := trouble_text(reason)) != schedule.trouble:
            schedule.trouble = text
            self._report(GateEvent.TROUBLE, guarded, text=text)

    def _remove_old_folders(self) -> None:
        """Remove the files of jobs that are held no more, also those of an earlier run of the gate."""
        current = {job.folder for job in self._jobs.values()}
        # A break-glass may have let a release out: people need its files to ratify it.
        kept = tuple(f"{_FOLDER_PREFIX}{job.product}-" for job in self.settings.jobs if job.is_reversible)
        oldest = time.time() - KEPT_FOR_RATIFICATION.total_seconds()
        for folder in self.settings.folder.glob(f"{_FOLDER_PREFIX}*"):
            # A request stays open when its job is run again.
            if (
                folder in current
                or folder in self._calls
                or self._download(folder) in self.quorum.open_downloads()
            ):
                continue
            if not folder.name.startswith(kept) or folder.stat().st_mtime < oldest:
                rmtree(folder, ignore_errors=True)

    def _report(
        self, event: GateEvent | Protection, guarded: GuardedJob, held: HeldJob | None = None, text: str = ""
    ) -> None:
        self.report(GateMessage(type=event, at=datetime.now(UTC), guarded=guarded, held=held, text=text))


def _search(forge: Forge, guarded: GuardedJob, is_look_due: bool) -> tuple[HeldJobs, SeenProtection | None]:
    """Return the held jobs, and the protection if that is due; a look that fails holds up no job."""
    found = forge.find_held_jobs(guarded)
    try:
        return found, forge.fetch_protection(guarded) if is_look_due else None
    except (HeldError, Refusal) as reason:
        return found, SeenProtection(Protection.UNSURE, trouble_text(reason))


def _fetch_build(
    forge: Forge, guarded: GuardedJob, held: HeldJob, folder: Path, version: str
) -> Build | RejectedError:
    try:
        build = read_build(guarded, held, forge.fetch_files(guarded, held, folder), version)
    except RejectedError as reason:
        return reason
    (folder / JOB_FILE).write_bytes(build.release.job)  # for whoever asks by hand
    return build


def _keep_build(job: _WaitingJob, held: HeldJob, build: Build | RejectedError) -> None:
    """Keep what was fetched, unless the job's tag has moved meanwhile."""
    if job.held == held:
        job.build, job.log_size = build, 0


def _release_unchanged(
    forge: Forge, guarded: GuardedJob, held: HeldJob, files: BuiltFiles, text: str
) -> bool:
    """Release a job if it is still the one that the quorum approved."""
    if not forge.is_unchanged(guarded, held, files):
        return False
    forge.release(guarded, held, text)
    return True
