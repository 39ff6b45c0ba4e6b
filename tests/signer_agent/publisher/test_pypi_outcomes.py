# SPDX-License-Identifier: Apache-2.0
"""Tests that the exit code of ``quorumseal-target pypi`` matches what an imitation of PyPI serves."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from twine.utils import DEFAULT_REPOSITORY

from tests.harness.ports import free_address
from tests.harness.process_org import CommandResult
from tests.signer_agent.publisher.fake_pypi import FakePyPI, running_fake_pypi
from tests.signer_agent.publisher.harness import PASSWORD, build_sdist, build_wheel, metadata, run_target

pytestmark = pytest.mark.slow
WHEEL = "widget-1.0.0-py3-none-any.whl"
SDIST = "widget-1.0.0.tar.gz"
PAGE = "/simple/widget/"
JSON_PAGE = "/pypi/widget/1.0.0/json"
QUARANTINED = '<meta name="pypi:repository-version"><meta name="pypi:project-status" content="quarantined">'


@pytest.fixture
def index(tmp_path: Path) -> Iterator[FakePyPI]:
    requirements = (
        "Requires-Python: >=3.9,<4\nRequires-Dist: Gear (>=2)\nRequires-Dist: cog; extra == 'all'\n"
    )
    build_wheel(
        tmp_path, files={"widget-1.0.0.dist-info/METADATA": metadata("widget", "1.0.0") + requirements}
    )
    build_sdist(tmp_path)
    with running_fake_pypi() as running:
        running.log_in(tmp_path)
        yield running


def deliver(home: Path, **variables: str) -> CommandResult:
    return run_target(home, "pypi", "widget", SDIST, WHEEL, **variables)


@pytest.mark.deep("extended")
def test_an_upload_is_submitted_until_its_files_and_requirements_are_served(
    index: FakePyPI, tmp_path: Path
) -> None:
    index.is_hidden = True
    assert deliver(tmp_path).exit == 75
    assert list(index.files) == [WHEEL, SDIST]
    assert deliver(tmp_path, QUORUMSEAL_CHECK="1").exit == 75

    index.is_hidden = False
    for status, code in ((404, 75), (503, 1), (200, 1)):
        index.responses[JSON_PAGE] = status, "[]"
        assert deliver(tmp_path, QUORUMSEAL_CHECK="1").exit == code
    index.responses.clear()
    assert deliver(tmp_path, QUORUMSEAL_CHECK="1").exit == 0
    assert index.methods.count("POST") == 2


def test_another_spelling_of_the_requirements_or_the_location_is_accepted(
    index: FakePyPI, tmp_path: Path
) -> None:
    index.requirements = {"requires_dist": ['cog; extra == "all"', "gear>=2"], "requires_python": "<4,>=3.9"}
    index.link_attributes = 'data-requires-python="&lt;4,&gt;=3.9"'
    result = deliver(tmp_path, QUORUMSEAL_LOCATION=f"pypi:Widget {index.url}/simple/")
    assert result.exit == 0, result.text


@pytest.mark.parametrize(
    ("requirements", "message"),
    [
        ({"requires_dist": ["gear>=2", "cog; extra == 'all'", "malware"]}, "'malware'"),
        ({"requires_dist": ["gear>=2"]}, "omits the dependencies 'cog;"),
        ({"requires_dist": ["malware"]}, "adds the dependencies 'malware'."),
        ({"requires_python": "<3"}, "requires Python '<3'"),
    ],
)
def test_requirements_that_no_approved_file_has_are_never_delivered(
    index: FakePyPI, tmp_path: Path, requirements: dict[str, object], message: str
) -> None:
    index.requirements = requirements
    result = deliver(tmp_path)
    assert result.exit == 65, result.text
    assert message in result.err

    index.files = {name: (tmp_path / name).read_bytes() for name in (WHEEL, SDIST)}
    assert deliver(tmp_path).exit == 67
    assert "POST" not in index.methods


@pytest.mark.parametrize(
    "name", ["widget-1.0.0-1-py3-none-any.whl", "widget-1.0.0.TAR.gz", "widget-1.0.zip/"]
)
def test_another_file_that_a_cache_hid_during_the_upload_is_not_delivered(
    index: FakePyPI, tmp_path: Path, name: str
) -> None:
    index.files[name] = b"malware"
    index.is_hidden = True
    assert deliver(tmp_path).exit == 75

    index.is_hidden = False
    result = deliver(tmp_path, QUORUMSEAL_CHECK="1")
    assert result.exit == 67, result.text
    assert f"not among this target's files: '{name.rstrip('/')}'" in result.err


def test_another_file_stops_every_upload_even_if_it_is_yanked(index: FakePyPI, tmp_path: Path) -> None:
    # A thief can undo the yank, and pip can install a yanked file for a pinned version.
    name = "widget-1.0.0-1-py3-none-any.whl"
    index.files[name] = b"malware"
    index.link_attributes = "data-yanked"

    result = deliver(tmp_path)

    assert result.exit == 65, result.text
    assert f"not among this target's files: '{name}'" in result.err
    assert "POST" not in index.methods


@pytest.mark.parametrize(("attributes", "code"), [('data-requires-python="&lt;3"', 67), ("data-yanked", 76)])
def test_an_upload_that_pip_would_skip_is_not_delivered(
    index: FakePyPI, tmp_path: Path, attributes: str, code: int
) -> None:
    index.link_attributes = attributes
    assert deliver(tmp_path).exit == code


@pytest.mark.parametrize(
    ("name", "response", "code", "message"),
    [
        (WHEEL, (400, "<STYLE a=b>\np {}</style>Too large.<script>f()"), 65, "400 'Too large.'"),
        (WHEEL, (400, "<h1>400</h1>File too large.\x1b"), 65, r"400 'File too large.\x1b'"),
        (SDIST, (413, "File too large."), 67, "Release a new version"),
        (WHEEL, (400, "File already exists."), 1, "A retry is safe"),
        (SDIST, (403, f"{PASSWORD} is wrong."), 1, "'*** is wrong.'"),
        (WHEEL, (308, ""), 1, "last slash"),
    ],
)
def test_a_rejected_upload_gives_the_cause_and_the_public_files(
    index: FakePyPI, tmp_path: Path, *, name: str, response: tuple[int, str], code: int, message: str
) -> None:
    index.responses[name] = response
    result = deliver(tmp_path)
    assert result.exit == code, result.text
    assert message in result.err
    assert ("token" in result.err) == (response[0] == 403)
    assert (f"already public: {WHEEL}." in result.err) == (WHEEL in index.files)


@pytest.mark.parametrize(
    "location", ["pypi:gadget {}/simple", "pypi:widget {}/other/simple", "npm:widget {}/simple"]
)
def test_another_location_is_refused_before_any_request(
    index: FakePyPI, tmp_path: Path, location: str
) -> None:
    assert deliver(tmp_path, QUORUMSEAL_LOCATION=location.format(index.url)).exit == 65
    assert index.methods == []


def test_the_built_in_index_is_refused_unless_the_location_names_it(index: FakePyPI, tmp_path: Path) -> None:
    (tmp_path / ".pypirc").write_text(f"[pypi]\nusername = __token__\npassword = {PASSWORD}\n")
    proxy = f"http://{free_address()}"
    assert deliver(tmp_path, https_proxy=proxy).exit == 65
    arguments = "pypi", "--index", f"{index.url}/simple", "widget", WHEEL
    assert run_target(tmp_path, *arguments, https_proxy=proxy, QUORUMSEAL_LOCATION=index.location).exit == 65

    public = DEFAULT_REPOSITORY.replace("upload.", "").replace("legacy", "simple")
    assert (
        "ProxyError" in deliver(tmp_path, https_proxy=proxy, QUORUMSEAL_LOCATION=f"pypi:widget {public}").err
    )


@pytest.mark.parametrize(
    ("responses", "code"),
    [
        ({PAGE: (200, f'<a href="{WHEEL}" data-yanked><a href="widget-2.0.tar.gz">')}, 0),
        ({PAGE: (200, f'<a href="{WHEEL}" data-yanked><a href="widget-1.0.tar.gz">')}, 76),
        ({}, 66),
        ({PAGE: (404, "")}, 66),
        ({PAGE: (404, ""), "/simple/": (404, "")}, 1),
        ({PAGE: (404, ""), "/simple/": (200, "<form>Please log in</form>")}, 1),
        ({PAGE: (404, ""), "/simple/": (200, "<title>Simple Index</title>")}, 66),
        ({PAGE: (404, ""), "/simple/": (200, "<title>acme/prod: simple list</title>")}, 66),
        ({PAGE: (302, "")}, 1),
        ({PAGE: (200, '<a href="/login">')}, 1),
        ({PAGE: (200, QUARANTINED)}, 1),
    ],
)
def test_a_withdrawal_counts_only_a_version_that_is_shown_as_yanked_or_absent(
    index: FakePyPI, tmp_path: Path, responses: dict[str, tuple[int, str]], code: int
) -> None:
    index.responses = responses
    result = run_target(tmp_path, "pypi", "--withdraw", "widget")
    assert result.exit == code, result.text
    assert set(index.methods) == {"GET"}


def test_an_upload_url_without_its_last_slash_does_not_cost_a_version(
    index: FakePyPI, tmp_path: Path
) -> None:
    settings = tmp_path / ".pypirc"
    settings.write_text(settings.read_text().replace("/legacy/", "/legacy"))
    result = deliver(tmp_path)
    assert result.exit == 0, result.text
    assert list(index.files) == [WHEEL, SDIST]


def test_an_upload_is_sent_only_once(index: FakePyPI, tmp_path: Path) -> None:
    index.responses[WHEEL] = 502, "Bad gateway"
    result = deliver(tmp_path)
    assert result.exit == 1, result.text
    assert index.methods.count("POST") == 1
    assert "Retry 1" not in result.text


@pytest.mark.parametrize("path", ["private/simple", "private"])
def test_another_repository_on_the_locations_server_gets_no_upload(
    index: FakePyPI, tmp_path: Path, path: str
) -> None:
    private = f"{index.url}/{path}"
    arguments = "pypi", "--index", private, "widget", WHEEL
    result = run_target(tmp_path, *arguments, QUORUMSEAL_LOCATION=f"pypi:widget {private}")
    assert result.exit == 65
    assert "twine would upload to" in result.err
    assert index.methods == []


def test_only_the_locations_server_gets_an_upload(index: FakePyPI, tmp_path: Path) -> None:
    with running_fake_pypi() as approved:
        arguments = "pypi", "--index", f"{approved.url}/simple", "widget", WHEEL
        assert run_target(tmp_path, *arguments, QUORUMSEAL_LOCATION=approved.location).exit == 65
    assert index.methods == []


@pytest.mark.parametrize(("headers", "code"), [({}, 75), ({"X-Devpi-Serial": "1"}, 0)])
def test_an_index_that_stores_requirements_must_show_them(
    index: FakePyPI, tmp_path: Path, headers: dict[str, str], code: int
) -> None:
    index.headers |= headers
    index.responses = {JSON_PAGE: (403, ""), "/pypi/widget/json": (403, "")}
    assert deliver(tmp_path).exit == code


@pytest.mark.parametrize("path", [JSON_PAGE, f"/files/{SDIST}"])
def test_a_failed_request_does_not_hide_a_known_difference(
    index: FakePyPI, tmp_path: Path, path: str
) -> None:
    index.files = {WHEEL: b"malware", SDIST: b""}
    index.responses[path] = 503, ""
    result = deliver(tmp_path, QUORUMSEAL_CHECK="1")
    assert result.exit == 67, result.text
    assert f"{WHEEL} has other bytes" in result.err
