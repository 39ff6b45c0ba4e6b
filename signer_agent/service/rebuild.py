# SPDX-License-Identifier: Apache-2.0
"""Builds releases again on a machine of its own, so that its agent approves only what the source gives."""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import count
from pathlib import Path
from queue import SimpleQueue
from shutil import rmtree
from signal import SIGKILL
from subprocess import DEVNULL, STDOUT, Popen, TimeoutExpired
from tempfile import TemporaryDirectory, TemporaryFile
from threading import Thread
from typing import IO, Final

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.contents.comparer import compare_inventories
from quorumseal.artifacts.contents.inventory import Inventory
from quorumseal.artifacts.contents.reader import read_inventories
from quorumseal.artifacts.finder import ArtifactFindings, Sources, find_files
from quorumseal.artifacts.locators import WaitBudget
from quorumseal.artifacts.private_copies import PrivateCopies
from quorumseal.evidence.provenance import select_builds, verify_provenance
from quorumseal.evidence.report import Topic
from quorumseal.refusal import Refusal
from quorumseal.rules.statements.statements import Request
from quorumseal.terminal.foreign_text import as_word, quoted
from quorumseal.terminal.times import duration_text
from quorumseal.value import Value, replace
from signer_agent.home.agent import Agent
from signer_agent.review.evidence_files import fetch_evidence
from signer_agent.review.review import Review

MAX_BUILD_SECONDS: Final = 2 * 60 * 60
_MAX_OUTPUT_BYTES: Final = 300


class Build(Value, kw_only=False):
    """A build that has ended."""

    ceremony: str
    folder: Path
    """What the build left."""
    refusal: Refusal | None
    """Why it failed; None if it did not."""


class Rebuilder:
    """Runs the operator's build command for one release after the other, beside the agent's other work."""

    def __init__(self, command: Sequence[str]) -> None:
        self.ended = SimpleQueue[Build]()
        self._command = command
        self._waiting = SimpleQueue[tuple[Request, str]]()
        self._folder = TemporaryDirectory(prefix="quorumseal-builds-", ignore_cleanup_errors=True)
        self._process: Popen[bytes] | None = None
        self._is_stopped = False

    def start(self, wake: Callable[[], None]) -> None:
        """Begin to build; call ``wake`` after each build."""
        Thread(target=self._build_all, args=(wake,), name="rebuild", daemon=True).start()

    def stop(self) -> None:
        """End the build that runs, and remove what all of them left."""
        self._is_stopped = True
        if process := self._process:
            _kill_group(process)
            process.wait()
        self._folder.cleanup()

    def build(self, request: Request, commit: str = "") -> None:
        self._waiting.put((request, commit))

    def _build_all(self, wake: Callable[[], None]) -> None:
        for number in count():
            request, commit = self._waiting.get()
            if self._is_stopped:
                return
            folder = Path(self._folder.name, str(number))
            # Variables: no text of a request can become part of a command. The agent's own could hold
            # passphrases, and lead to its home, to tokens and to other keys.
            variables = {
                "PATH": os.environ.get("PATH", os.defpath),
                "HOME": str(folder),
                "QUORUMSEAL_PRODUCT": request.product,
                "QUORUMSEAL_VERSION": request.version,
                "QUORUMSEAL_COMMIT": commit,
            }
            why = self._build(folder, variables)
            failure = f"{request.product} {request.version} was not built: {why}"
            refusal = Refusal("rebuild.failed", failure) if why else None
            self.ended.put(Build(ceremony=request.ceremony, folder=folder, refusal=refusal))
            wake()

    def _build(self, folder: Path, variables: Mapping[str, str]) -> str:
        """Run the command in an empty folder; return why it failed, or nothing."""
        try:
            folder.mkdir(mode=0o700)
            with TemporaryFile() as output:
                code = self._run(folder, variables, output)
                output.seek(max(output.seek(0, os.SEEK_END) - _MAX_OUTPUT_BYTES, 0))
                last = output.read().decode(errors="replace").strip()
        except OSError as reason:  # such as a full disk
            return f"{reason.filename or self._command[0]}: {reason.strerror}"
        except TimeoutExpired:
            return f"it took more than {duration_text(timedelta(seconds=MAX_BUILD_SECONDS))}"
        return f"the command ended with {code}: {quoted(last, limit=_MAX_OUTPUT_BYTES)}" if code else ""

    def _run(self, folder: Path, variables: Mapping[str, str], output: IO[bytes]) -> int:
        command = Popen(  # noqa: S603 - the operator's own
            self._command,
            cwd=folder,
            env=variables,
            stdin=DEVNULL,
            stdout=output,
            stderr=STDOUT,
            start_new_session=True,
        )
        with command as self._process:
            try:
                return command.wait(0 if self._is_stopped else MAX_BUILD_SECONDS)
            finally:
                self._process = None
                _kill_group(command)  # what a build leaves running could change its files later


def find_attested_commit(agent: Agent, review: Review) -> str:
    """Return the commit that verified provenance names; nothing without it.

    Raise if the coordinator does not send the provenance: a build of another commit would differ.
    """
    request = review.request.statement
    source = review.ceremony.policy.source_of(request.product)
    digests = [subject.digest for subject in request.subjects]
    for evidence in request.evidence:
        if source is not None and evidence.kind == Topic.PROVENANCE:
            try:
                data = fetch_evidence(agent, evidence)
            except Refusal as reason:
                raise Refusal("evidence.missing", f"there is no {as_word(evidence.name)}: {reason}") from None
            with suppress(Refusal):
                return select_builds(verify_provenance(data, digests, source), request.version)[0].commit
    return ""


def describe_differences(findings: ArtifactFindings) -> Iterator[str]:
    """Say which artifacts of a request a build did not make, or made with other bytes."""
    for name in findings.missing:
        yield f"the build left no {as_word(name)}"
    for name, found in findings.found.items():
        if not found.matches:
            yield f"{as_word(name)} has {found.digest}, and the request says {found.subject.digest}"


def compare_with_build(request: Request, built: ArtifactFindings, sources: Sources) -> tuple[Change, ...]:
    """Return what the released artifacts have and this build has not, if they can be had."""
    differing = [found.subject for found in built.found.values() if not found.matches]
    fresh = replace(sources, budget=WaitBudget(), copies=PrivateCopies())  # an agent runs for months
    try:
        released = find_files(differing, request.locators, fresh).found
    except Refusal:
        return ()
    changes = list[Change]()
    for name, each in released.items():
        old, new = built.found[name].path, each.path
        if old is not None and new is not None and each.matches:
            changes += compare_contents(*read_inventories(old, new))
    return tuple(changes)


def compare_contents(built: Inventory, released: Inventory) -> Iterator[Change]:
    """Yield which files inside differ, and what is dangerous or new about them."""
    names = sorted({*built.files, *released.files})
    differing = tuple(name for name in names if built.files.get(name) != released.files.get(name))
    if differing:
        yield Change(weight=Weight.DANGER, text="These files inside differ", names=differing)
    elif not built.incomplete and not released.incomplete:
        same = "The files inside are the same: only their order, dates or packing differ"
        yield Change(weight=Weight.QUESTION, text=same)
    (changes,) = compare_inventories([(built, released)])
    yield from (each for each in changes if each.weight is not Weight.RECORD)


def remove_build(folder: Path) -> None:
    """Remove what a build left, even in folders that nothing may write to, such as Go's cache."""
    for path, *_ in os.walk(folder):
        with suppress(OSError):
            Path(path).chmod(0o700)
    rmtree(folder, ignore_errors=True)


def _kill_group(process: Popen[bytes]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, SIGKILL)
