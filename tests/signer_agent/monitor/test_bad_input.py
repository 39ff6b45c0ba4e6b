# SPDX-License-Identifier: Apache-2.0
"""Tests that a broken or hostile registry gives "cannot tell", hides nothing, and obtains no token."""

import gzip
import json
import socket
import threading
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from pathlib import Path
from urllib.parse import quote

import pytest

from quorumseal.statements.shipped_list import read_shipped
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.items import Location
from signer_agent.monitor.readers import read_location
from tests.signer_agent.monitor.fake_world import (
    KINDS,
    LISTING_PATHS,
    MonitorHarness,
    Page,
    Registry,
    sha256,
)

each_kind = pytest.mark.parametrize("kind", KINDS)
each_kind_but_oci = pytest.mark.parametrize("kind", [kind for kind in KINDS if kind != "oci"])
JSON = {"Content-Type": "application/json"}
GZIP = {"Content-Encoding": "gzip"}
LIMIT = 1 << 16
LOGIN = b'<html><a href="/login">Log in</a><form></form></html>'
BAD_PAGES: dict[str, Callable[[Registry], Page]] = {
    "401": lambda _: Page(status=401),
    "404": lambda _: Page(status=404),
    "429": lambda _: Page(status=429, headers={"Retry-After": "60"}),
    "500 with a listing": lambda registry: Page(registry.listing().body, 500, JSON),
    "unrequested 304": lambda _: Page(status=304),
    "login page": lambda _: Page(LOGIN, headers={"Content-Type": "text/html"}),
    "empty body": lambda _: Page(),
    "empty list": lambda registry: Registry(registry.kind).listing(),
    "other JSON": lambda _: Page(b'{"versions": 1, "files": [1], "tags": [1]}', headers=JSON),
    "deep JSON": lambda _: Page(b"[" * 50_000, headers=JSON),
    "binary": lambda _: Page(bytes(range(256))),
    "cut off": lambda registry: Page(registry.listing().body[:-3], headers=JSON),
    "false length": lambda registry: Page(
        registry.listing().body, headers={"Content-Length": "9999", **JSON}
    ),
    "huge": lambda registry: Page(
        registry.listing().body + b" " * ((16 << 20) if registry.kind == "oci" else LIMIT), headers=JSON
    ),
    "gzip bomb": lambda registry: Page(
        gzip.compress(registry.listing().body + b" " * LIMIT), 200, GZIP | JSON
    ),
    "false gzip": lambda _: Page(b"plain", headers=GZIP),
    "redirect loop": lambda registry: Page(status=302, headers={"Location": LISTING_PATHS[registry.kind]}),
    "redirect to a file": lambda _: Page(status=302, headers={"Location": "file:///etc/passwd"}),
}


def read(registry: Registry, fetcher: Fetcher) -> tuple[list[str], str]:
    listing = read_location(Location.parse(registry.location), fetcher)
    return [item.name for item in listing.items], listing.error


def give_token(world: MonitorHarness, registry: Registry, token: str) -> None:
    (world.directory / "token").write_text(token)
    host = registry.url.removeprefix("http://")
    world.settings_file.write_text(f'[monitor.token_files]\n"{host}" = "token"\n')


def assert_fails_alone(world: MonitorHarness, broken: str, healthy: Registry) -> None:
    """Assert that a location gives exit code 7, and that malware at a healthy location is still found."""
    world.watch(healthy.target(), healthy.target(name="broken", location=broken))
    world.ship(healthy, "1.0.0")
    assert "Cannot tell" in world.run(exit_code=7).out.splitlines()[0]
    healthy.publish("6.6.6")
    world.expect("critical: *6.6.6*", "unknown: Cannot tell what *")


@each_kind
@pytest.mark.parametrize("make_page", BAD_PAGES.values(), ids=[*BAD_PAGES])
@pytest.mark.slow
def test_a_bad_response_makes_the_check_incomplete_and_does_not_stop_other_locations(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch, kind: str, make_page: Callable[[Registry], Page]
) -> None:
    monkeypatch.setattr("signer_agent.monitor.fetcher.MAX_LISTING_BYTES", LIMIT)
    broken = world.add_registry(kind)
    broken.publish("1.0.0")
    broken.break_listing(make_page(broken))
    assert_fails_alone(world, broken.location, world.add_registry("pypi"))


@each_kind
def test_an_unreachable_registry_makes_the_check_incomplete(world: MonitorHarness, kind: str) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        broken = Registry(kind)
        broken.url = f"http://127.0.0.1:{closed.getsockname()[1]}"
        world.allowed_registries += [broken.url, broken.url.replace("http:", "oci:")]
        assert_fails_alone(world, broken.location, world.add_registry("pypi"))


@each_kind
@pytest.mark.slow
def test_a_registry_timeout_makes_the_check_incomplete(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.setattr("signer_agent.monitor.fetcher.MAX_LOCATION_SECONDS", 0.2)
    registry = world.start(kind, "1.0.0")
    finished = threading.Event()
    registry.break_listing(lambda: Page() if finished.wait(30) else registry.listing())
    world.run(exit_code=7)
    finished.set()


def test_endless_pagination_makes_the_check_incomplete(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.monitor.fetcher.MAX_LOCATION_SECONDS", 0.2)
    registry = world.start("oci", "1.0.0")
    registry.break_listing(
        Page(registry.listing().body, headers={"Link": f'<{LISTING_PATHS["oci"]}>; rel="next"'})
    )
    world.run(exit_code=7)


def test_ignored_tags_cannot_push_malware_out_of_the_list(world: MonitorHarness) -> None:
    registry = world.start("oci", "1.0.0")
    for number in range(1000):
        registry.publish(f"sha256-{number:064x}.sig")
    registry.publish("1.0.1")
    world.expect("critical: *1.0.1*")


def test_malware_on_a_later_page_is_found(world: MonitorHarness) -> None:
    registry = world.start("oci", "1.0.0")
    registry.break_listing(Page(registry.listing().body, headers={"Link": '</page2>; rel="next"'}))
    registry.publish("1.0.1")
    registry.overrides["/page2"] = registry.listing()
    world.expect("critical: *1.0.1*")


@each_kind
@pytest.mark.parametrize("name", ["2\x1b[2J", "2\r", "2\x7f", "2\ud800", "3\udc80"], ids=ascii)
@pytest.mark.slow
def test_a_name_with_control_characters_makes_the_check_incomplete_and_hides_no_finding(
    world: MonitorHarness, kind: str, name: str
) -> None:
    registry = world.start(kind, "1.0.0")
    registry.builds = {name: "malware", **registry.builds}
    registry.dist_tags["latest"] = name
    result = world.run(exit_code=7)
    assert result.out.replace("\n", "").isprintable()
    registry.publish("6.6.6")
    assert "6.6.6" in world.run(exit_code=3).out


@each_kind
@pytest.mark.parametrize(
    "name", ["2\u202e1", "2" * 5000, "2$(id)'", "--2"], ids=["bidi", "long", "shell", "dash"]
)
@pytest.mark.slow
def test_a_misleading_version_name_is_printed_safely_and_can_be_added_to_the_shipped_list(
    world: MonitorHarness, kind: str, name: str
) -> None:
    registry = world.start(kind, "1.0.0")
    registry.publish(name, "malware")
    digest = {"Docker-Content-Digest": f"sha256:{sha256(b'')}"}
    registry.overrides[f"/v2/widget/manifests/{quote(name, safe='')}"] = Page(headers=digest)
    assert world.run(exit_code=3).out.replace("\n", "").isprintable()
    assert len(world.findings()[0]) < 400
    world.run("--accept --yes", exit_code=0)
    assert len(read_shipped((world.directory / "shipped.txt").read_bytes())) == 1


@each_kind
@pytest.mark.parametrize("is_date", [False, True])
def test_a_rate_limiting_host_is_not_contacted_before_its_retry_after_time(
    world: MonitorHarness, kind: str, is_date: bool
) -> None:
    registry = world.start(kind, "1.0.0")
    later = datetime.now(UTC) + timedelta(minutes=5)
    registry.break_listing(
        Page(status=429, headers={"Retry-After": format_datetime(later) if is_date else "300"})
    )
    fetcher = Fetcher(world.allowed_registries, {})
    assert "429" in read(registry, fetcher)[1]
    assert read(registry, fetcher) == ([], "the server is limiting the rate of requests")
    assert len(registry.requests) == 1


@pytest.mark.parametrize("text", ["0", "soon", "-1", "\xb2", "Mon, 01 Jan 2001 00:00:00 GMT"])
def test_a_past_or_invalid_retry_time_does_not_block_the_next_check(world: MonitorHarness, text: str) -> None:
    registry = world.start("npm", "1.0.0")
    fetcher = Fetcher(world.allowed_registries, {})
    registry.break_listing(Page(status=429, headers={"Retry-After": text}))
    assert "429" in read(registry, fetcher)[1]
    registry.overrides.clear()
    assert read(registry, fetcher) == (["1.0.0"], "")


@each_kind_but_oci
def test_an_unchanged_listing_is_not_sent_again(world: MonitorHarness, kind: str) -> None:
    registry = world.start(kind, "1.0.0")
    fetcher = Fetcher(world.allowed_registries, {})
    assert read(registry, fetcher) == read(registry, fetcher)
    registry.publish("1.0.1")
    assert len(read(registry, fetcher)[0]) == 2
    assert [status for _, _, status in registry.requests] == [200, 304, 200]


@each_kind_but_oci
def test_a_compressed_listing_is_read(world: MonitorHarness, kind: str) -> None:
    registry = world.start(kind, "1.0.0")
    registry.break_listing(Page(gzip.compress(registry.listing().body), headers=GZIP | JSON))
    world.expect()


@each_kind
@pytest.mark.parametrize("is_same_host", [False, True])
@pytest.mark.slow
def test_no_token_follows_a_redirect(
    world: MonitorHarness, tmp_path: Path, kind: str, is_same_host: bool
) -> None:
    registry = world.start(kind, "1.0.0")
    other = registry if is_same_host else world.add_registry(kind)
    host = registry.url.removeprefix("http://")
    other.overrides["/moved"] = registry.listing()
    redirect = Page(status=302, headers={"Location": f"{other.url}/moved"})
    challenge = [Page(status=401, headers={"WWW-Authenticate": 'Basic realm="x"'})] * (kind == "oci")
    registry.break_listing(lambda: challenge.pop() if challenge else redirect)
    give_token(world, registry, "alice:secret\n")
    (tmp_path / "config.json").write_text(json.dumps({"auths": {host: {"auth": "YWxpY2U6c2VjcmV0"}}}))
    world.run(exit_code=0)
    sent = {path: headers.get("Authorization") for path, headers, _ in registry.requests + other.requests}
    assert sent[LISTING_PATHS[kind]] == "Basic YWxpY2U6c2VjcmV0"
    # The image client keeps its login within the registry's own origin, as Docker does.
    assert sent["/moved"] is None or (kind, is_same_host) == ("oci", True)


@pytest.mark.slow
def test_a_token_is_not_sent_to_a_tarball_on_another_host(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    other = world.add_registry("npm")
    other.publish("1.0.0")
    registry.break_listing(other.listing())
    give_token(world, registry, "secret")
    world.run(exit_code=3)
    assert [headers.get("Authorization") for _, headers, _ in other.requests] == [None]


@each_kind
def test_a_private_ip_address_is_refused_unless_the_registries_setting_allows_it(
    world: MonitorHarness, kind: str
) -> None:
    registry = world.start(kind, "1.0.0")
    world.allowed_registries.clear()
    world.run(exit_code=7)
    assert registry.requests == []
    if kind != "oci":
        world.watch(registry.target(location=registry.location.replace("http:", "https:")))
        world.expect("unknown: *inside your network*")


@each_kind
def test_a_redirect_to_a_private_address_is_refused(world: MonitorHarness, kind: str) -> None:
    registry = world.start(kind, "1.0.0")
    private = world.new_registry(kind)
    private.publish("1.0.0")
    registry.break_listing(Page(status=302, headers={"Location": private.url + LISTING_PATHS[kind]}))
    world.run(exit_code=7)
    assert private.requests == []


def test_a_tarball_at_a_private_address_is_refused(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    private = world.new_registry("npm")
    private.publish("1.0.0")
    registry.break_listing(private.listing())
    world.run(exit_code=7)
    assert private.requests == []


def test_an_html_index_page_is_read(world: MonitorHarness) -> None:
    registry = world.start("pypi", "1.0+cpu")
    digest = registry.artifact("1.0+cpu").digest.sha256.hex()
    link = f'<a href="../widget-1.0%2Bcpu-py3-none-any.whl#sha256={digest}">harmless.whl</a>'
    registry.break_listing(Page(link.encode()))
    world.expect()
    registry.break_listing(Page(f'{link}<a href="widget-2.0.tar.gz">no digest</a>'.encode()))
    world.expect("unknown: *")


@pytest.mark.parametrize(
    "page",
    [
        Page(b'{"files": [], "project-status": {"status": "quarantined"}}', headers=JSON),
        Page(b'<meta name="pypi:project-status" content="quarantined">'),
    ],
    ids=["json", "html"],
)
def test_a_quarantined_project_is_called_that(world: MonitorHarness, page: Page) -> None:
    world.start("pypi", "1.0").break_listing(page)
    assert "the index has quarantined the project" in world.run(exit_code=7).text


def test_an_oversized_tarball_makes_the_check_incomplete(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.monitor.downloads.MAX_DOWNLOAD_BYTES", 10)
    world.start("npm", "1.0.0")
    world.expect("unknown: *a download failed*")


def test_an_unreadable_image_tag_makes_the_check_incomplete_and_hides_no_other(world: MonitorHarness) -> None:
    registry = world.start("oci", "1.0.0")
    registry.publish("6.6.6")
    registry.overrides["/v2/widget/manifests/1.0.0"] = Page(status=500)
    world.expect("critical: *6.6.6*", "unknown: *")
