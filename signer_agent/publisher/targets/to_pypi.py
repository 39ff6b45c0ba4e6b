# SPDX-License-Identifier: Apache-2.0
"""Uploads wheels and source distributions to PyPI, or to another Python package index, with twine.

The address and the token come from ``~/.pypirc``. A file counts as delivered only when the index serves its
exact bytes. twine's ``--skip-existing`` is no substitute, because it also accepts a file with other bytes.

One token can often upload several projects. The script therefore refuses a file that names another project or
version, so that the approvers of one product cannot be tricked into releasing another.
"""

import html
import logging
import os
import re
import sys
import time
import zipfile
from argparse import ArgumentParser
from base64 import b64encode
from collections.abc import Collection
from http import HTTPStatus
from typing import Final, NoReturn
from urllib.parse import urlsplit

from quorumseal.system.libraries import install_command

try:
    import requests
    from packaging.utils import canonicalize_name, parse_sdist_filename, parse_wheel_filename
    from twine.exceptions import TwineException
    from twine.package import PackageFile
    from twine.repository import Repository
    from twine.settings import Settings
    from twine.utils import DEFAULT_REPOSITORY, TEST_REPOSITORY
    from twine.wheel import Wheel

    from signer_agent.publisher.targets.python_index import Comparison, IndexReader, UnreadableIndexError
except ModuleNotFoundError:
    sys.exit(f"Failed: twine is not installed. To add it, run: {install_command('twine')}")

# common.sh explains these exit codes.
_FAILED: Final = 1
_REFUSED: Final = 65
_ABSENT: Final = 66
_GAVE_UP: Final = 67
_SUBMITTED: Final = 75
_AWAITS_PERSON: Final = 76

_WAITS_SECONDS: Final = (0, 1, 2)
"""The pauses before looking for uploaded files. If a cache hides them longer, the publisher checks later."""
_MAX_REASON_CHARS: Final = 300
_FINAL_STATUSES: Final = (400, 413, 422)
"""The HTTP statuses with which an index rejects the file itself."""
_NEW_VERSION: Final = "A retry cannot help, so revoke this version, and release a corrected one."
_WHEEL_METADATA: Final = re.compile(r"[^/]+-info/METADATA")
_ALREADY_EXISTS: Final = re.compile("already exist|already been taken|updating asset")


def _exit(code: int, message: str) -> NoReturn:
    sys.stdout.flush()  # The publisher quotes the last lines, so twine's buffered lines must come first.
    stream = sys.stderr if code else sys.stdout
    stream.write(f"{message}\n")
    sys.exit(code)


def _refuse(reason: str) -> NoReturn:
    _exit(_REFUSED, f"Refused: {reason} Nothing was changed.")


def _fail(reason: str, public: Collection[str], *, is_final: bool) -> NoReturn:
    """End a delivery after which the index has the approved files that ``public`` names."""
    if public:
        code = _GAVE_UP if is_final else _FAILED
        _exit(code, f"Failed: {reason}\nThese files are already public: {', '.join(sorted(public))}.")
    if is_final:
        _refuse(reason)
    _exit(_FAILED, f"Failed: {reason}\nThe index has not confirmed any file of this release.")


def _read_package(path: str, project: str, version: str) -> PackageFile:
    """Return a package whose file name and metadata both name this project and version, or refuse it."""
    name = path.rpartition("/")[2]
    try:
        package = PackageFile.from_filename(path, None)
        if name.endswith(".whl"):
            named = parse_wheel_filename(name)[:2]
            # twine uploads the fields of the first file with METADATA in its path, which can be a decoy.
            if _read_installed_metadata(path) != {Wheel(path).read()}:
                _refuse(f"twine would not upload the metadata that pip reads in {name}. {_NEW_VERSION}")
        else:
            named = parse_sdist_filename(name)
    except Exception as error:  # A hostile archive can make its reader raise almost any exception.
        _refuse(f"{name} is not a valid wheel or source distribution: {str(error)!a}. {_NEW_VERSION}")

    in_metadata = package.metadata.get("name", ""), package.metadata.get("version")
    for claimed_project, claimed_version in (named, in_metadata):
        if canonicalize_name(claimed_project) != project or str(claimed_version) != version:
            claim = f"{claimed_project} {claimed_version}"
            _refuse(f"{name} says that it is {claim!a}, and not {project} {version}.")
    return package


def _read_installed_metadata(path: str) -> set[bytes]:
    """Return the contents of each file that pip could take for a wheel's metadata."""
    with zipfile.ZipFile(path) as wheel:
        members = (member for member in wheel.infolist() if _WHEEL_METADATA.fullmatch(member.filename))
        return set(map(wheel.read, members))


def _index_for(upload_url: str) -> str:
    """Return the simple index that serves what is uploaded to a URL.

    PyPI accepts uploads at upload.HOST/legacy/. Other indexes accept them at the parent of their simple/, or
    at a legacy/ or upload/ beside it.
    """
    url = re.sub(r"//upload\.([^/]+/legacy)$", r"//\1", upload_url.rstrip("/"))
    site = re.sub(r"(?<!/)/(legacy|upload)$", "", url)
    return f"{site}/simple"


def _normalize_url(url: str) -> str:
    """Return a URL without any login, in a form that can be compared and printed."""
    parts = urlsplit(url)
    default_port = ":443" if parts.scheme == "https" else ":80"
    server = parts.netloc.rpartition("@")[2].lower().removesuffix(default_port)
    return f"{parts.scheme}://{server}{parts.path.rstrip('/')}"


def _check_location(index: IndexReader) -> None:
    """Refuse, before any request, unless the approvers were told about this project and index."""
    location = os.environ.get("QUORUMSEAL_LOCATION", "")
    package, _, url = location.partition(" ")
    approved = _normalize_url(url)

    # twine falls back on a public index, which would get a private package and its token.
    for built_in in (DEFAULT_REPOSITORY, TEST_REPOSITORY):
        is_used = index.repository and urlsplit(index.repository.url).hostname == urlsplit(built_in).hostname
        if is_used and approved != _index_for(built_in):
            _refuse(
                "twine would upload to a public index that the policy does not name. For a private index, "
                "set repository in ~/.pypirc. For the public one, set the target's location to "
                f'"pypi:{index.project} {_index_for(built_in)}".'
            )

    used = f"pypi:{index.project} {_normalize_url(index.url)}"
    if location and used != f"{canonicalize_name(package)} {approved}":
        _refuse(
            f'The policy names "{location}", but the command would use "{used}". '
            "Correct repository in ~/.pypirc, the command in agent.toml, or the policy."
        )

    # With --index, the URL that is read says nothing about where the files go.
    if location and index.repository:
        upload_url = _normalize_url(index.repository.url)
        if approved not in (_index_for(upload_url), f"{upload_url}/+simple"):  # The second is devpi's.
            _refuse(
                f'The policy names "{location}", but twine would upload to {upload_url}. '
                "Correct repository in ~/.pypirc, or the policy."
            )


def _quote_response(response: requests.Response, repository: Repository | None) -> str:
    """Return the status and the index's reason. PyPI's proxy leaves the reason only in the body."""
    try:
        body = next(response.iter_content(1 << 14), b"").decode(errors="replace")
    except requests.RequestException:
        body = ""
    # Only the start of the body was read, so the closing tag may be missing.
    body = re.sub(r"(?is)<(style|script)\b.*?(?:</\1\s*>|\Z)", " ", body)
    text = html.unescape(re.sub(r"<(title|h1)>[^<]*|</?[A-Za-z!][^<>]*>", " ", body))
    # PyPI starts with a general sentence about the status, which would crowd out the reason.
    text = re.sub(r"The server could not comply[^.]*\.", "", text).strip() or response.reason

    # An error page can repeat the request, and the publisher shows this text to others.
    if repository and isinstance(repository.session.auth, tuple):
        username, password = repository.session.auth
        for secret in (b64encode(f"{username}:{password}".encode()).decode(), password):
            if secret:
                text = text.replace(secret, "***")

    reason = " ".join(text.split())
    return f"{response.status_code} {reason[:_MAX_REASON_CHARS]!a}"


def _advise(response: requests.Response) -> str:
    if response.is_redirect:
        return "It redirects uploads, so check repository in ~/.pypirc, including its last slash."
    if response.status_code in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
        return "Check the token in ~/.pypirc."
    return "A retry is safe."


def _describe_error(error: requests.RequestException | UnreadableIndexError, index: IndexReader) -> str:
    if isinstance(error, UnreadableIndexError):
        return str(error)
    # The text of a network error can contain a URL with a password.
    if isinstance(error, requests.exceptions.SSLError) and index.repository:
        return "The TLS connection to the index failed. If it has a private CA, set ca_cert in ~/.pypirc."
    if error.response is None:
        return f"The index cannot be reached ({type(error).__name__}). A retry is safe."

    answer = _quote_response(error.response, index.repository)
    advice = _advise(error.response) if index.repository else "Check that the publisher can read it."
    return f"The index responded with {answer}. {advice}"


def _describe_differences(comparison: Comparison) -> str:
    lines = "".join(f"  {difference}\n" for difference in comparison.differences)
    return (
        f"The index has this version, and it differs from the approved release:\n{lines}"
        "Find out who uploaded it. If nobody in your team did, treat the token as stolen, and delete the "
        "version at the index. Then release a new version, with all of its files in this target."
    )


def _upload(repository: Repository, package: PackageFile, public: Collection[str]) -> None:
    """Upload one file, or exit with the cause."""
    name = package.basefilename
    # An index can store a file and still answer 502, and would then reject twine's retry as if it had
    # stored nothing. twine calls its attempts redirects, and announces a retry even after the last one.
    logging.getLogger("twine.repository").setLevel(logging.ERROR)
    try:
        response = repository.upload(package, max_redirects=1)
    except requests.RequestException as error:
        reason = f"The upload of {name} was interrupted ({type(error).__name__}). A retry is safe."
        _fail(reason, public, is_final=False)
    if HTTPStatus.OK <= response.status_code < HTTPStatus.MULTIPLE_CHOICES:
        return

    answer = _quote_response(response, repository)
    # An existing file can be an earlier attempt's upload that a cache still hides. A retry compares it.
    is_final = response.status_code in _FINAL_STATUSES and not _ALREADY_EXISTS.search(answer)
    if is_final:
        release = f"{os.environ['QUORUMSEAL_PRODUCT']}@{package.version}"
        advice = f'Release a new version, or have the index allow it and run "quorumseal publish {release}".'
    else:
        advice = _advise(response)
    _fail(f"The index did not accept {name}: {answer}.\n{advice}", public, is_final=is_final)


def _deliver(repository: Repository, index: IndexReader, packages: list[PackageFile]) -> NoReturn:
    """Upload the packages that the index lacks, after checking that none of them conflicts with it."""
    comparison = index.compare(packages)
    public = set(comparison.served)
    if comparison.differences:
        _fail(_describe_differences(comparison), public, is_final=True)

    # Wheels go first, because installers would build from source while the index has only the sdist.
    for package in sorted(packages, key=lambda package: package.filetype):
        if package.basefilename not in public:
            _upload(repository, package, public)
            public.add(package.basefilename)

    for seconds in _WAITS_SECONDS:
        if comparison.is_complete or comparison.differences:
            break
        time.sleep(seconds)
        try:
            comparison = index.compare(packages)
        except (requests.RequestException, UnreadableIndexError) as error:
            cause = _describe_error(error, index)
            _exit(_SUBMITTED, f"Waiting: Every file was uploaded, but could not be compared yet. {cause}")
    _report_delivery(index, comparison)


def _report_delivery(index: IndexReader, comparison: Comparison) -> NoReturn:
    release = f"{index.project} {index.version}"
    if comparison.differences:
        _exit(_GAVE_UP, f"Failed: {_describe_differences(comparison)}")
    if not comparison.is_complete:
        _exit(_SUBMITTED, f"Waiting: The index does not serve all of {release} yet.")
    if comparison.is_yanked:
        _exit(
            _AWAITS_PERSON, f"Waiting: {release} is yanked. An owner must undo that on the index's website."
        )
    _exit(0, f"The index serves {release} with the approved bytes.")


def _report_withdrawal(index: IndexReader) -> NoReturn:
    """Report whether a person has yanked or deleted the version, which a token cannot do."""
    release = f"{index.project} {index.version}"
    files = index.fetch_files()
    if not files:
        _exit(_ABSENT, f"The index does not have {release}.")
    if all(file.is_yanked for file in files):
        _exit(0, f"The index shows {release} as yanked.")
    _exit(
        _AWAITS_PERSON, f"Waiting: The index still serves {release}. An owner must yank or delete it there."
    )


def _read_pypirc(section: str) -> Repository:
    try:
        settings = Settings(repository_name=section, non_interactive=True, disable_progress_bar=True)
        repository = settings.create_repository()
    except TwineException as error:
        _exit(_FAILED, f"Failed: Check the [{section}] section of ~/.pypirc. twine says: {error}")

    # Without the slash, PyPI answers most uploads with 400, as if it had rejected the file for good.
    if repository.url.endswith("/legacy"):
        repository.url += "/"
    return repository


def main() -> None:
    """Check the files in ``sys.argv`` and upload them, or only look at the index."""
    parser = ArgumentParser(prog="quorumseal-target pypi", allow_abbrev=False)
    parser.add_argument("--repository", default="pypi", help="the section of ~/.pypirc (default: pypi)")
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--index", help="the URL that pip reads, if it is not the upload URL plus simple/")
    source.add_argument("--read-only", metavar="URL", help="only look at this index, without ~/.pypirc")
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--check", action="store_true", help="check the files without uploading them")
    action.add_argument(
        "--withdraw", action="store_true", help="report whether the version is yanked or gone"
    )
    parser.add_argument("project", type=canonicalize_name)
    parser.add_argument("files", nargs="*")
    options = parser.parse_intermixed_args()
    if not options.files and not options.withdraw:
        parser.error("the following arguments are required: files")

    version = os.environ["QUORUMSEAL_VERSION"]
    packages = [_read_package(path, options.project, version) for path in options.files]
    if len({package.basefilename for package in packages}) < len(packages):
        _refuse("Several files have the same name. Narrow the target's files in the policy.")
    if options.check:
        return

    if options.read_only is None:
        repository = _read_pypirc(options.repository)
        url = options.index or _index_for(repository.url)
    else:
        repository = None
        url = options.read_only
    index = IndexReader(url.rstrip("/"), options.project, version, repository)
    _check_location(index)

    try:
        if options.withdraw:
            _report_withdrawal(index)
        if repository is None or os.environ.get("QUORUMSEAL_CHECK"):
            _report_delivery(index, index.compare(packages))
        _deliver(repository, index, packages)
    except (requests.RequestException, UnreadableIndexError) as error:
        _exit(_FAILED, f"Failed: {_describe_error(error, index)} This attempt uploaded nothing.")


if __name__ == "__main__":
    main()
