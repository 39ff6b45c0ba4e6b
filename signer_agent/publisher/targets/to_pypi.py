# SPDX-License-Identifier: Apache-2.0
"""Uploads wheels and source distributions to PyPI, or to another Python package index, with twine.

The address and the token come from ``~/.pypirc``. A file counts as delivered only when the index serves its
exact bytes. twine's ``--skip-existing`` is no substitute, because it also accepts a file with other bytes.

One token can often upload several projects. The script therefore refuses a file that names another project or
version, so that the approvers of one product cannot be tricked into releasing another.
"""

import hashlib
import html
import os
import re
import sys
import time
import zipfile
from argparse import ArgumentParser
from typing import Final, NoReturn
from urllib.parse import unquote, urljoin, urlsplit

from quorumseal.system.libraries import install_command

try:
    import requests
    from packaging.metadata import parse_email
    from packaging.utils import canonicalize_name, parse_sdist_filename, parse_wheel_filename
    from twine.exceptions import TwineException
    from twine.package import PackageFile
    from twine.repository import Repository
    from twine.settings import Settings
except ModuleNotFoundError:
    sys.exit(f"Failed: twine is not installed. To add it, run: {install_command('twine')}")

_TIMEOUT_SECONDS: Final = 60
_WAITS_SECONDS: Final = (0, 1, 2, 5, 10, 30, 60, 60, 120)
"""The pauses before looking for an uploaded file, which an index's cache can hide for a while."""


def _refuse(reason: str) -> NoReturn:
    sys.stderr.write(f"Refused: {reason} Nothing was changed.\n")
    sys.exit(os.EX_DATAERR)


def _read_package(path: str, project: str, version: str) -> PackageFile:
    """Return a package whose file name and metadata both name this project and version, or refuse it."""
    name = path.rpartition("/")[2]
    try:
        package = PackageFile.from_filename(path, None)
        metadata = [package.metadata]
        if name.endswith(".whl"):
            named = parse_wheel_filename(name)[:2]
            # twine reads the first file that is called METADATA, which can be a decoy. pip reads these files.
            with zipfile.ZipFile(path) as wheel:
                for member in wheel.infolist():
                    if re.fullmatch(r"[^/]+-info/METADATA", member.filename):
                        fields, _ = parse_email(wheel.read(member))
                        metadata.append(fields)
        else:
            named = parse_sdist_filename(name)
    except Exception as error:  # A hostile archive can make its reader raise almost any exception.
        _refuse(f"{name} is not a valid wheel or source distribution: {str(error)!a}.")

    in_metadata = [(fields.get("name", ""), fields.get("version")) for fields in metadata]
    for claimed_project, claimed_version in (named, *in_metadata):
        if canonicalize_name(claimed_project) != project or str(claimed_version) != version:
            claim = f"{claimed_project} {claimed_version}"
            _refuse(f"{name} says that it is {claim!a}, and not {project} {version}.")
    return package


def _fetch(repository: Repository, url: str, *, allow_redirects: bool) -> requests.Response:
    """Start a download. The token goes only to the upload server, because an index can link to any host."""
    session = repository.session
    if urlsplit(url)[:2] != urlsplit(repository.url)[:2]:
        session = requests.Session()
        session.verify = repository.session.verify

    headers = {"Accept": "text/html, */*;q=0.1"}
    response = session.get(
        url, headers=headers, timeout=_TIMEOUT_SECONDS, allow_redirects=allow_redirects, stream=True
    )
    if response.status_code != requests.codes.not_found:
        response.raise_for_status()
    return response


def _fetch_served_hashes(repository: Repository, page: str, name: str) -> set[str]:
    """Download every file of this name that a project's page links to, and return their SHA-256 hashes."""
    # A private index may redirect an unknown project to a public index, whose files prove nothing.
    listing = _fetch(repository, page, allow_redirects=False)

    hashes = set()
    for link in re.findall(r"""href=["']([^"'#]+)""", listing.text):
        url = urljoin(page, html.unescape(link))
        if listing.status_code == requests.codes.ok and unquote(urlsplit(url).path).endswith(f"/{name}"):
            hashes.add(_fetch_sha256(repository, url))
    return hashes


def _fetch_sha256(repository: Repository, url: str) -> str:
    download = _fetch(repository, url, allow_redirects=True)
    download.raise_for_status()

    digest = hashlib.sha256()
    for chunk in download.iter_content(1 << 20):
        digest.update(chunk)
    return digest.hexdigest()


def _wait_until_served(repository: Repository, page: str, name: str) -> set[str]:
    """Return the hashes of the files of this name once the index serves any, or none if it never does."""
    for seconds in _WAITS_SECONDS:
        time.sleep(seconds)
        if served := _fetch_served_hashes(repository, page, name):
            return served
    return set()


def _deliver(repository: Repository, page: str, packages: list[PackageFile]) -> None:
    """Upload the packages that the index lacks, after checking that none of them conflicts with it."""
    missing = list[PackageFile]()
    differing = ""
    for package in packages:
        served = _fetch_served_hashes(repository, page, package.basefilename)
        if other := served - {package.sha2_digest}:
            differing += f"  {package.basefilename} has other bytes, with the SHA-256 {min(other)}.\n"
        if not served:
            missing.append(package)

    if differing:
        _refuse(
            f"The index already has this version, and it differs from the approved release:\n{differing}"
            "Find out who put it there, and treat the token as stolen until you know. Then decide whether\n"
            "to yank it. An index does not accept a file name twice, so release a new version."
        )

    # Wheels go first, because installers would build from source while the index has only the sdist.
    for package in sorted(missing, key=lambda package: package.filetype):
        response = repository.upload(package)
        response.raise_for_status()
        served = _wait_until_served(repository, page, package.basefilename)
        if served != {package.sha2_digest}:
            sys.exit(f"Failed: The index does not serve {package.basefilename} as it was uploaded.")


def main() -> None:
    """Check the files in ``sys.argv``, and upload them."""
    parser = ArgumentParser(prog="quorumseal-target pypi", allow_abbrev=False)
    parser.add_argument("--repository", default="pypi", help="the section of ~/.pypirc (default: pypi)")
    parser.add_argument("--index", help="the URL that pip reads, if it is not the upload URL plus simple/")
    parser.add_argument("--check", action="store_true", help="check the files without uploading them")
    parser.add_argument("project", type=canonicalize_name)
    parser.add_argument("files", nargs="+")
    options = parser.parse_intermixed_args()

    version = os.environ["QUORUMSEAL_VERSION"]
    packages = [_read_package(path, options.project, version) for path in options.files]
    if len({package.basefilename for package in packages}) < len(packages):
        _refuse("Several files have the same name. Narrow the target's files in the policy.")
    if options.check:
        return

    # The messages omit the text of network errors, because that text can contain a URL with a password.
    try:
        settings = Settings(
            repository_name=options.repository, non_interactive=True, disable_progress_bar=True
        )
        repository = settings.create_repository()
        # PyPI accepts uploads at upload.HOST/legacy/ and serves HOST/simple/. Most others append simple/.
        site = re.sub(r"//(?:upload\.)?([^/]+)/legacy$", r"//\1", repository.url.rstrip("/"))
        index = options.index or f"{site}/simple"
        page = f"{index.rstrip('/')}/{options.project}/"
        _deliver(repository, page, packages)
    except TwineException as error:
        sys.exit(f"Failed: Check the [{options.repository}] section of ~/.pypirc. twine says: {error}")
    except requests.RequestException as error:
        if error.response is None:
            sys.exit(f"Failed: The index cannot be reached ({type(error).__name__}). A retry is safe.")
        answer = f"{error.response.status_code} {error.response.reason!a}"
        sys.exit(f"Failed: The index responded with {answer}. For 401 or 403, check the token in ~/.pypirc.")

    sys.stdout.write(f"The index serves {options.project} {version} with the approved bytes.\n")


if __name__ == "__main__":
    main()
