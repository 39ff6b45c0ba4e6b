# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal release-key sign --script``, which adds platform signatures to approved files.

The caller may be an attacker, so the names and hashes of the files to sign come only from the verified
release request.

Each file is passed to the operator's signing script, which calls a platform's signing tool, such as jsign or
rpmsign.
"""

import fcntl
import hashlib
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from signal import SIGKILL
from subprocess import DEVNULL, Popen, TimeoutExpired
from tempfile import TemporaryDirectory
from typing import IO, Final

from quorumseal.artifacts.digests import find_files, hash_files
from quorumseal.errors import QuorumsealError, UserFacingError, require
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.release_key.platform_statement import write_statement
from quorumseal.release_key.signing_protocol import SignRequest
from quorumseal.statements.file_names import check_names
from quorumseal.statements.image_file_split import digest_text, files_in
from quorumseal.statements.policy_settings import published_images
from quorumseal.system.files import is_present, replace_file
from quorumseal.terminal.screen import no_progress
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote
from quorumseal.verification.bundle_discovery import COPIES_SUFFIX, SUFFIX
from signer_agent.release_key.platform_signing.archive import (
    MAX_FILE_BYTES,
    ArchiveReader,
    invalid_archive_error,
    unpacking,
    write_archive,
)
from signer_agent.release_key.signing_host import open_sign_request

MAX_ATTEMPTS_PER_RELEASE: Final = 10
"""This allows retries, but stops a caller from collecting signatures or filling the script's log forever."""


def sign_platform_files(
    source: IO[bytes],
    output: IO[bytes],
    directory: Path,
    key: PrivateKey,
    script: Path,
    clock: Callable[[], datetime],
    *,
    since: datetime,
) -> tuple[Request, list[Subject], list[str]]:
    """Verify the release in a tar archive, run the signing script, and write an archive of the results.

    Nothing is written to ``output`` unless verification and every run of the script succeed.

    Args:
        source: A tar stream that contains the bundle, the status file, and all files of the release.
        output: Receives a tar stream with the signed files, the bundle, and the derivation statement.
        directory: The signing host's state directory.
        since: When the script was set up. The approvers of an earlier release did not know that a file named
            ``Release`` or ``test.exe`` would get a platform's signature, so such a release is refused.

    Returns:
        The release request, the names and hashes of the files that the script produced or left unchanged, and
        the references of the images that the script received.
    """
    with TemporaryDirectory() as scratch, unpacking(source) as incoming, open_log(directory) as log:
        bundle = incoming.read_document()
        status = incoming.read_document()
        sign_request = SignRequest(bundle=bundle, status=status)
        ceremony = open_sign_request(sign_request, directory, key.public, at=clock())
        request = ceremony.request
        require(request.signed_at >= since, "release_key.outdated", cause="too_old")

        release = f"{request.product}@{request.version}"
        bundle_name = release + SUFFIX
        statement_name = release + COPIES_SUFFIX
        check_names([bundle_name, statement_name, *(subject.name for subject in files_in(request.artifacts))])
        images = [image.pinned for image in published_images(request, ceremony.policy)]
        are_pinned = all(re.fullmatch(r"\w[\w.:/-]*@sha256:\w+", image, re.ASCII) for image in images)
        require(are_pinned, "sign.input", cause="image")
        copies = _extract_approved_files(incoming, request, Path(scratch))

        # The lock covers only the script, so that a caller who stalls a transfer cannot block the others.
        with (directory / "script-lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            # Verify again, because the release may have been revoked during the upload or the wait.
            open_sign_request(sign_request, directory, key.public, at=clock())
            _count_attempt(directory, request)
            log.write(f"{clock():%FT%TZ} {release} {request.digest}\n")
            variables = {
                "QUORUMSEAL_PRODUCT": request.product,
                "QUORUMSEAL_VERSION": request.version,
                "QUORUMSEAL_FILES": scratch,
            }
            for name, copy in copies.items():
                run_script(script, str(copy), name, variables, log)
            for image in images:
                run_script(script, image, image, variables, log)

        try:
            results = [result for name, copy in copies.items() for result in _find_results(name, copy)]
            shipped = [subject for subject, _ in results]
            check_names([bundle_name, statement_name, *(subject.name for subject in shipped)])
        except QuorumsealError as error:
            log.write(f"{error} {error.facts}\n")
            raise script_failure("deleted its input file, or created a link or an invalid name") from None
        log.writelines(f"made {digest_text(subject)} {subject.name}\n" for subject in shipped)

        # Verify a third time, because the release could also have been revoked while the script was running.
        open_sign_request(sign_request, directory, key.public, at=clock())

        output_files = {subject.name: path for subject, path in results}
        output_files |= {name: Path(scratch, name) for name in (bundle_name, statement_name)}
        output_files[bundle_name].write_bytes(bundle)
        signed_statement = write_statement(request, shipped, key)
        output_files[statement_name].write_bytes(signed_statement)
        write_archive(output_files, output)

    return request, shipped, images


def _count_attempt(directory: Path, request: Request) -> None:
    """Count an attempt before the script runs, because a script that fails may already have signed a file."""
    counter = directory / "attempts" / request.digest.partition(":")[2]
    attempts = counter.stat().st_size if is_present(counter) else 0
    if attempts >= MAX_ATTEMPTS_PER_RELEASE:
        reason = f"Nothing was signed: the signing script has already run {attempts} times for this release"
        next_step = f"Ask the signing host's operator to check {LOG_NAME}. To allow more attempts, they run:"
        command = f"rm {shell_quote(str(counter.absolute()))}"
        raise UserFacingError("sign.script", reason, next_step, cause="attempts", command=command)

    counter.parent.mkdir(exist_ok=True)
    replace_file(str(counter), b"." * (attempts + 1))


def _extract_approved_files(incoming: ArchiveReader, request: Request, scratch: Path) -> Mapping[str, Path]:
    """Extract each approved file into its own directory, and return the paths by artifact name.

    Raises:
        UserFacingError: The archive does not contain exactly the approved files.
    """
    approved = {subject.name: subject.digest.sha256 for subject in files_in(request.artifacts)}
    release = f"{request.product} {request.version}"

    copies = dict[str, Path]()
    while file := incoming.find_next(MAX_FILE_BYTES):
        name, chunks = file
        if name not in approved or name in copies:
            raise invalid_archive_error(
                f"{quote_untrusted_name(name)} is not part of {release}, or is in the archive twice"
            )

        safe_name = re.sub(r"[^A-Za-z0-9._+-]", "_", name.rpartition("/")[2])
        path = scratch / str(len(copies)) / safe_name
        path.parent.mkdir()
        with path.open("x+b") as copy:
            copy.writelines(chunks)
            copy.seek(0)
            if hashlib.file_digest(copy, "sha256").digest() != approved[name]:
                raise invalid_archive_error(
                    f"{quote_untrusted_name(name)} does not match the approved file", "artifact.other"
                )
        copies[name] = path

    if missing := approved.keys() - copies.keys():
        raise invalid_archive_error(
            f"{quote_untrusted_name(min(missing))} of {release} is missing from the archive"
        )
    return copies


def _find_results(name: str, copy: Path) -> Iterator[tuple[Subject, Path]]:
    """Yield the signed file and any other files that the script created in the same directory.

    The signing script received the file under a sanitized name. The results are named as if the script had
    received the approved ``name``.
    """
    require(copy.is_file(), "sign.script", removed=name)

    parent, slash, base_name = name.rpartition("/")
    for file in hash_files(find_files([str(copy.parent)]), no_progress):
        if file.path.startswith(copy.name):
            result_name = base_name + file.path.removeprefix(copy.name)
        else:
            result_name = file.path
        result = Subject(name=parent + slash + result_name, digest=Sha256(sha256=file.sha256))
        yield result, copy.parent / file.path


LOG_NAME: Final = "signed.log"
MAX_SECONDS: Final = 600.0


def open_log(directory: Path) -> IO[str]:
    """Open the script's log file for appending, and create it readable only by the current user.

    A signing tool may print its PIN, so the script's output goes to this file and never to the caller.
    """
    return open(directory / LOG_NAME, "a", 1, "utf-8", opener=lambda path, flags: os.open(path, flags, 0o600))


def run_script(script: Path, argument: str, name: str, variables: Mapping[str, str], log: IO[str]) -> None:
    """Run the signing script once, and raise ``UserFacingError`` if it fails or times out.

    Args:
        argument: The path of the file to sign, or the reference of the image to sign.
        name: The artifact's name, for use in the log and in error messages.
        variables: The environment variables that describe the release.
    """
    environment = {**os.environ, **variables}
    command = [str(script.absolute()), argument]

    log.write(f"signing {name}\n")
    try:
        child = Popen(command, env=environment, stdin=DEVNULL, stdout=log, stderr=log, start_new_session=True)  # noqa: S603 - The operator configures this script.
    except OSError as error:
        raise script_failure(f"could not be started: {error.strerror}") from None

    try:
        exit_code = child.wait(MAX_SECONDS)
        if exit_code != 0:
            raise script_failure(f"failed with exit code {exit_code} for {quote_untrusted_name(name)}")
    except TimeoutExpired:
        problem = f"took over {MAX_SECONDS:.0f} seconds for {quote_untrusted_name(name)}"
        raise script_failure(problem) from None
    finally:
        # Kill any remaining child processes, so that nothing continues to sign or to modify the files.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(child.pid, SIGKILL)
        child.wait()


def script_failure(what: str) -> UserFacingError:
    """Return the error for a failed script. ``what`` continues the phrase "the signing script"."""
    next_step = f"Ask the signing host's operator to check {LOG_NAME} in the key's directory. You can retry."
    return UserFacingError("sign.script", f"No files were returned: the signing script {what}", next_step)
