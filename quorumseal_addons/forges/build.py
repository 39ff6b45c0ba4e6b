# SPDX-License-Identifier: Apache-2.0
"""What a run has built, as a release that a quorum can approve."""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from quorumseal.artifacts.digests import find_file, hash_files
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.refusal import quoted
from quorumseal.rules.admission import MAX_EVIDENCE_FILES
from quorumseal.rules.attachments import MAX_ATTACHED_BYTES, MAX_TEXT_BYTES
from quorumseal.seams.images import WantedImage, describe
from quorumseal.terminal.foreign_text import MAX_FOREIGN_CHARS
from quorumseal.terminal.screen import no_progress
from quorumseal.value import Value
from quorumseal_addons.forges.answer import JobRelease
from quorumseal_addons.forges.held_job import BuiltFiles, GuardedJob, HeldError, HeldJob, RejectedError
from quorumseal_addons.forges.pipeline_job import JOB_FILE, write_pipeline_job

IMAGES_FILE: Final = "images.txt"
_MAX_IMAGES_BYTES: Final = 64 << 10


class Build(Value):
    """What a held job would publish, and the files in which the gate keeps it."""

    files: BuiltFiles
    release: JobRelease


def read_build(guarded: GuardedJob, held: HeldJob, files: BuiltFiles, version: str) -> Build:
    if not files.artifacts:
        raise RejectedError("The build has left no file in dist.")
    _check_evidence(files.evidence)
    hashed = hash_files([find_file(str(each)) for each in files.artifacts.values()], no_progress)
    artifacts = {
        Subject(name=name, digest=Sha256(sha256=each.sha256))
        for name, each in zip(files.artifacts, hashed, strict=True)
    }
    release = JobRelease(
        product=guarded.product,
        version=version,
        artifacts=frozenset(artifacts | _find_images(files)),
        job=write_pipeline_job(held.runs),
        started_at=held.started_at,
        is_reversible=guarded.is_reversible,
    )
    return Build(files=files, release=release)


def read_evidence(build: Build) -> dict[str, bytes]:
    """Only when it is sent: hundreds of jobs may wait."""
    return {JOB_FILE: build.release.job} | {
        name: path.read_bytes() for name, path in build.files.evidence.items()
    }


def write_why(held: HeldJob, shared_folder: Path | None) -> str:
    """Return what approvers read.  The last line has the words of the commit's author, and no others."""
    place = f" Its files are in {shared_folder}." if shared_folder else ""
    title = "".join(each if each.isprintable() else "\ufffd" for each in held.title[:MAX_FOREIGN_CHARS])
    return f"{held.account} started the pipeline of {held.tag}.{place} Its commit says:\n{title}"


def _check_evidence(evidence: Mapping[str, Path]) -> None:
    if any(name.partition("/")[0].casefold() == JOB_FILE for name in evidence):
        raise RejectedError(f"The evidence has a {JOB_FILE}, and only the gate describes the job.")
    size = sum(each.stat().st_size for each in evidence.values())
    if len(evidence) >= MAX_EVIDENCE_FILES or size > MAX_ATTACHED_BYTES - MAX_TEXT_BYTES:
        limits = f"{MAX_EVIDENCE_FILES - 1} files, or {MAX_ATTACHED_BYTES >> 20} MiB"
        raise RejectedError(f"The evidence has more than {limits}.")


def _find_images(files: BuiltFiles) -> set[Subject]:
    """Return the images that a build names in ``images.txt``, one to a line and each with its digest."""
    if IMAGES_FILE not in files.artifacts:
        return set()
    if files.artifacts[IMAGES_FILE].stat().st_size > _MAX_IMAGES_BYTES:
        raise RejectedError(f"{IMAGES_FILE} has more than {_MAX_IMAGES_BYTES >> 10} KiB.")
    lines = files.artifacts[IMAGES_FILE].read_text(errors="replace").split()
    if wrong := next((line for line in lines if "@sha256:" not in line), ""):
        raise RejectedError(f"{IMAGES_FILE} names {quoted(wrong)} without its digest: its tag can move.")
    described = describe([WantedImage(address=line) for line in lines]) if lines else ()
    if trouble := next((each.trouble for each in described if each.trouble), None):
        error = HeldError if trouble.is_away else RejectedError
        raise error(f"An image of {IMAGES_FILE} cannot be asked for: {trouble.explain().reason}.")
    return {artifact for each in described for artifact in each.artifacts}
