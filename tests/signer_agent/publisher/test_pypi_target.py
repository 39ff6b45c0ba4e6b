# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal-target pypi`` with twine and a real pypiserver."""

import shutil
import ssl
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path

import pytest

from coordinator.process.server_certificate import make_self_signed
from tests.harness.ports import free_address
from tests.harness.web import page, serving
from tests.signer_agent.publisher.harness import (
    PASSWORD,
    REFUSED,
    PythonIndex,
    build_sdist,
    build_wheel,
    metadata,
    run_target,
    running_pypiserver,
)

pytestmark = pytest.mark.slow
METADATA = "widget-1.0.0.dist-info/METADATA"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PythonIndex]:
    """This index needs the password for reading too, and would let an upload overwrite a file."""
    with running_pypiserver(tmp_path_factory.mktemp("index"), "-a", "update,download,list", "-o") as index:
        yield index


@pytest.fixture
def index(server: PythonIndex, tmp_path: Path) -> PythonIndex:
    for path in server.packages.iterdir():
        path.unlink()
    server.log_in(tmp_path)
    return server


def test_a_retry_after_a_crash_between_two_files_uploads_only_the_second(
    index: PythonIndex, tmp_path: Path
) -> None:
    wheel = build_wheel(tmp_path)
    sdist = build_sdist(tmp_path)
    shutil.copy(wheel, index.packages)
    retry, repeat = (run_target(tmp_path, "pypi", "Widget", sdist, wheel) for _ in range(2))
    assert retry.exit == 0, retry.text
    assert repeat.exit == 0, retry.text
    assert [result.out.count("Uploading") for result in (retry, repeat)] == [1, 0]
    assert index.files() == {path.name: path.read_bytes() for path in (wheel, sdist)}


def test_an_existing_file_with_other_bytes_stops_every_upload(index: PythonIndex, tmp_path: Path) -> None:
    (index.packages / "widget-1.0.0.tar.gz").write_text("malware")
    result = run_target(tmp_path, "pypi", "widget", build_wheel(tmp_path), build_sdist(tmp_path))
    assert result.exit == REFUSED
    assert "widget-1.0.0.tar.gz has other bytes" in result.err
    assert index.files() == {"widget-1.0.0.tar.gz": b"malware"}


@pytest.mark.parametrize(
    "name",
    [
        "widget-1.0.0-1-py3-none-any.whl",
        "widget-1.0-py3-none-any.whl",
        "widget-1.0.0.tgz",
        "Widget-1.0.tar.bz2",
    ],
)
def test_another_file_of_the_version_stops_every_upload(
    index: PythonIndex, tmp_path: Path, name: str
) -> None:
    """pip prefers a wheel with a build tag, takes 1.0 for 1.0.0, and accepts obsolete archive formats."""
    (index.packages / name).write_text("malware")
    result = run_target(tmp_path, "pypi", "widget", build_wheel(tmp_path), build_sdist(tmp_path))
    assert result.exit == REFUSED, result.text
    assert f"not among this target's files: '{name}'" in result.err
    assert "If nobody in your team did, treat the token as stolen" in result.err
    assert index.files() == {name: b"malware"}


def test_files_of_other_versions_do_not_stop_an_upload(index: PythonIndex, tmp_path: Path) -> None:
    for version in ("0.9.0", "1.0.0rc1", "1.0.0.post1"):
        build_wheel(index.packages, version)
    result = run_target(tmp_path, "pypi", "widget", build_wheel(tmp_path))
    assert result.exit == 0, result.text


HOSTILE: dict[str, Callable[[Path], Path]] = {
    "another project": lambda at: build_wheel(at, name="gadget"),
    "an equivalent version": lambda at: build_wheel(at, "1.0"),
    "another project in a wheel": lambda at: build_wheel(at, files={METADATA: metadata("gadget", "1.0.0")}),
    "another version in an sdist": lambda at: build_sdist(at, pkg_info=metadata("widget", "9.0")),
    "another project in the name": lambda at: build_sdist(at).rename(at / "gadget-1.0.0.tar.gz"),
    "a decoy for twine": lambda at: build_wheel(
        at, files={"METADATA": metadata("widget", "1.0.0"), METADATA: metadata("gadget", "1.0.0")}
    ),
    "a decoy with a dependency": lambda at: build_wheel(
        at, files={"METADATA.txt": metadata("widget", "1.0.0") + "Requires-Dist: spy\n"}
    ),
    "no archive": lambda at: build_sdist(at).rename(at / "widget-1.0.0-py2-none-any.whl"),
    "the same name twice": build_wheel,
}


@pytest.mark.parametrize("case", HOSTILE)
def test_one_unacceptable_file_stops_every_upload(index: PythonIndex, tmp_path: Path, case: str) -> None:
    (tmp_path / "other").mkdir()
    result = run_target(tmp_path, "pypi", "widget", build_wheel(tmp_path), HOSTILE[case](tmp_path / "other"))
    assert result.exit == REFUSED, result.text
    assert index.files() == {}, result.text


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ("repository = {url}\nusername = publisher\npassword = x{password}", "403"),
        ("repository = http://publisher:{password}@{down}\nusername = a\npassword = b", "cannot be reached"),
        ("{password}", "Check the [pypi] section"),
    ],
)
def test_a_wrong_token_an_outage_or_a_broken_pypirc_is_a_failure_that_can_be_retried(
    index: PythonIndex, tmp_path: Path, settings: str, message: str
) -> None:
    text = settings.format(url=index.url, password=PASSWORD, down=free_address())
    (tmp_path / ".pypirc").write_text(f"[pypi]\n{text}\n")
    result = run_target(tmp_path, "pypi", "widget", build_wheel(tmp_path))
    assert result.exit == 1, result.text
    assert message in result.err, result.text
    assert index.files() == {}, result.text


def test_other_bytes_after_an_upload_are_a_failure_and_not_a_refusal(
    index: PythonIndex, tmp_path: Path
) -> None:
    """The index claims the approved hash. It is not the upload server, so it gets no token."""
    wheel = build_wheel(tmp_path)
    requests = list[str]()
    link = f'<a href="../../{wheel.name}#sha256={sha256(wheel.read_bytes()).hexdigest()}">'

    def answer(head: str) -> list[bytes]:
        requests.append(head)
        if ".whl" in head:
            return page(b"malware")
        return page(link.encode() if index.files() else b"")

    with serving(answer) as place:
        result = run_target(tmp_path, "pypi", "--index", f"http://{place}/simple/", "widget", wheel)
    assert result.exit == 67, result.text
    assert "has other bytes" in result.err, result.text
    assert "Authorization" not in "".join(requests)


@pytest.mark.parametrize(("upload_scheme", "gets_token"), [("http", True), ("https", False)])
def test_the_token_of_an_https_server_is_not_sent_to_that_server_over_http(
    tmp_path: Path, upload_scheme: str, gets_token: bool
) -> None:
    wheel = build_wheel(tmp_path)
    requests = list[str]()

    def answer(head: str) -> list[bytes]:
        requests.append(head)
        if ".whl" in head:
            return page(wheel.read_bytes())
        return page(f'<a href="/{wheel.name}">'.encode())

    with serving(answer) as place:
        PythonIndex(f"{upload_scheme}://{place}/", tmp_path).log_in(tmp_path)
        result = run_target(tmp_path, "pypi", "--index", f"http://{place}/simple/", "widget", wheel)
    assert result.exit == 0, result.text
    assert {"Authorization" in head for head in requests} == {gets_token}


def test_an_index_that_is_laid_out_like_pypi_is_read_at_its_own_host(tmp_path: Path) -> None:
    requests = list[str]()

    def answer(head: str) -> list[bytes]:
        requests.append(head)
        return page(b"", 503)

    PythonIndex("http://upload.index.example/legacy/", tmp_path).log_in(tmp_path)
    with serving(answer) as proxy:
        result = run_target(tmp_path, "pypi", "widget", build_wheel(tmp_path), http_proxy=f"http://{proxy}")
    assert result.exit == 1
    assert "503" in result.err
    assert [head.split()[:2] for head in requests] == [["GET", "http://index.example/simple/widget/"]]


@pytest.mark.usefixtures("index")
def test_an_empty_index_shows_that_a_version_is_absent(tmp_path: Path) -> None:
    result = run_target(tmp_path, "pypi", "--withdraw", "widget")
    assert result.exit == 66, result.text


def test_an_index_with_a_private_ca_is_read_once_ca_cert_is_set(tmp_path: Path) -> None:
    made = make_self_signed(["127.0.0.1"])
    (tmp_path / "ca.pem").write_bytes(made.certificate)
    (tmp_path / "key.pem").write_bytes(made.key)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "ca.pem", tmp_path / "key.pem")

    with serving(lambda _: page(b'<a href="widget-1.0.0.tar.gz" data-yanked>'), tls) as address:
        PythonIndex(f"https://{address}", tmp_path).log_in(tmp_path)
        assert "set ca_cert in ~/.pypirc" in run_target(tmp_path, "pypi", "--withdraw", "widget").text

        with (tmp_path / ".pypirc").open("a") as settings:
            settings.write(f"ca_cert = {tmp_path / 'ca.pem'}\n")
        assert run_target(tmp_path, "pypi", "--withdraw", "widget").exit == 0
