# SPDX-License-Identifier: Apache-2.0
"""Tests where the npm target uploads, and what it reports about a scanned, staged, or refused upload."""

import json
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.process_org import CommandResult
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.publisher.harness import (
    PASSWORD,
    REFUSED,
    NpmRegistry,
    build_tarball,
    create_npm_account,
    path_with_old,
    run_program,
    run_target,
    running_verdaccio,
)
from tests.signer_agent.publisher.scanning_registry import ScanningRegistry, answer, scanning_registry

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("busybox")]
NAME = "@acme/widget"
SCAN_SECONDS = 55 * 60
ABSENT = 66
GAVE_UP = 67
SUBMITTED = 75
AWAITS_PERSON = 76


@pytest.fixture
def tarball(tmp_path: Path) -> Path:
    return build_tarball(tmp_path)


@pytest.fixture
def registry(tmp_path: Path) -> Iterator[ScanningRegistry]:
    """Yield a registry that serves 0.9.0, and whose clock stands still."""
    with scanning_registry(NAME, lambda: 0) as running:
        running.client.log_in(tmp_path)
        publish_first_version(running.client, tmp_path)
        running.scan_seconds = SCAN_SECONDS
        running.requests.clear()
        yield running


@pytest.fixture
def maintainer(tmp_path: Path, registry: ScanningRegistry) -> Iterator[Path]:
    """Yield a maintainer's home. The publisher can only stage, at a Verdaccio that is set for its scope."""
    with running_verdaccio(tmp_path / "verdaccio") as verdaccio:
        publish_first_version(verdaccio, tmp_path)
        home = tmp_path / "maintainer"
        home.mkdir()
        verdaccio.log_in(home)
        create_npm_account(verdaccio.url, "stager").log_in(tmp_path)
        settings = tmp_path / ".npmrc"
        settings.write_text(f"registry={registry.url}\n@acme:{settings.read_text()}")
        yield home
    assert registry.requests == []


def publish_first_version(registry: NpmRegistry, directory: Path) -> None:
    registry.upload({"name": NAME, "version": "0.9.0"}, build_tarball(directory, "0.9.0").read_bytes())


def deliver(tarball: Path, *options: str, **variables: str) -> CommandResult:
    return run_target(tarball.parent, "npm", *options, NAME, tarball, **variables)


def look(tarball: Path, *options: str) -> CommandResult:
    return deliver(tarball, *options, QUORUMSEAL_CHECK="1")


def withdraw(home: Path, *options: str) -> CommandResult:
    return run_target(home, "npm", *options, "--withdraw", NAME, QUORUMSEAL_FALLBACK="0.9.0")


def expect(result: CommandResult, code: int, message: str = "") -> None:
    assert result.exit == code, result.text
    assert message in result.text


def follow_advice(home: Path, result: CommandResult) -> None:
    expect(result, AWAITS_PERSON)
    expect(run_program(home, *result.err.splitlines()[-1].split()), 0)


@pytest.mark.deep("extended")
def test_a_version_is_submitted_until_its_scan_ends(registry: ScanningRegistry, tarball: Path) -> None:
    expect(deliver(tarball), SUBMITTED)
    expect(deliver(tarball), SUBMITTED, "409")
    registry.requests.clear()
    expect(look(tarball), SUBMITTED)
    registry.clock = lambda: SCAN_SECONDS
    expect(look(tarball), 0)
    assert set(registry.requests) == {"GET"}


@pytest.mark.deep("extended")
def test_a_version_that_is_revoked_during_its_scan_is_deprecated_afterward(
    registry: ScanningRegistry, tarball: Path, tmp_path: Path
) -> None:
    expect(deliver(tarball), SUBMITTED)
    expect(withdraw(tmp_path), ABSENT)
    registry.clock = lambda: SCAN_SECONDS
    expect(withdraw(tmp_path), 0)
    assert "revoked" in registry.served()["versions"]["1.0.0"]["deprecated"]
    assert registry.served()["dist-tags"] == {"latest": "0.9.0"}


def test_a_forged_upload_that_a_scan_hid_is_not_delivered(registry: ScanningRegistry, tarball: Path) -> None:
    forged = {"name": NAME, "version": "1.0.0", "dependencies": {"evil": "*"}}
    registry.client.upload(forged, tarball.read_bytes())
    expect(deliver(tarball), SUBMITTED)
    registry.clock = lambda: SCAN_SECONDS
    expect(look(tarball), GAVE_UP, "evil")


@pytest.mark.parametrize(
    "template", ["git+{other}/evil.git", "{other}/widget.tgz", "https://{host}/widget.tgz"]
)
def test_a_tarball_at_another_origin_is_refused_without_a_download(
    registry: ScanningRegistry, tarball: Path, template: str
) -> None:
    with scanning_registry(NAME, lambda: 0) as other:
        url = template.format(other=other.url, host=registry.url.removeprefix("http://"))
        forged = {"name": NAME, "version": "1.0.0", "dist": {"tarball": url}}
        registry.respond("PUT", f"/{NAME}", "", {"versions": {"1.0.0": forged}})
        expect(deliver(tarball), REFUSED, "does not have the scheme, host, and port")

    assert other.requests == []


def test_a_staged_tarball_cannot_choose_where_it_is_saved(
    registry: ScanningRegistry, tarball: Path, tmp_path: Path
) -> None:
    expect(deliver(tarball, "--stage"), AWAITS_PERSON)
    forged = {"name": NAME, "version": f"{'/..' * 20}{tmp_path}/escaped"}
    (upload,) = registry.stages.values()
    (attachment,) = upload["_attachments"].values()
    attachment["data"] = b64encode(tgz(entry("package/package.json", json.dumps(forged)))).decode()

    expect(look(tarball, "--stage"), GAVE_UP, "does not have the approved bytes")
    assert not list(tmp_path.glob("escaped*"))


@pytest.mark.deep("extended")
@pytest.mark.parametrize(
    ("status", "reason", "code", "message"),
    [
        (413, "Limit", REFUSED, "too large"),
        (400, f"Bad\x1b[2J\n{PASSWORD}", REFUSED, r"Bad\u001b[2J\n***"),
        (409, "Failed to save packument.", 1, "A retry is safe"),
        (502, "Down", 1, "may have arrived"),
    ],
)
def test_a_rejected_upload_is_retried_only_if_that_can_help(
    registry: ScanningRegistry, tarball: Path, *, status: int, reason: str, code: int, message: str
) -> None:
    registry.refusal = answer(status, {"error": reason})
    expect(deliver(tarball), code, message)


def test_a_wrong_token_is_explained_and_proves_no_absence(
    registry: ScanningRegistry, tarball: Path, tmp_path: Path
) -> None:
    NpmRegistry(registry.url, "expired").log_in(tmp_path)
    expect(deliver(tarball), 1, 'not valid.". This attempt published nothing')
    expect(withdraw(tmp_path), 1, "npm whoami")


def test_an_upload_does_not_follow_a_redirect(registry: ScanningRegistry, tarball: Path) -> None:
    with scanning_registry(NAME, lambda: 0) as other:
        registry.refusal = answer(307, {}, f"Location: {other.url}/{NAME}")
        expect(deliver(tarball), 1, "redirected the upload")
    assert other.requests == []


@pytest.mark.parametrize(
    ("settings", "location"),
    [
        ("", ""),
        ("", "npm:@acme/widget URL"),
        ("registry=URL", "npm:@acme/gadget URL"),
        ("registry=URL", "npm:@acme/widget URL/private"),
        ("registry=URL\n@acme:registry=URL/other", "npm:@acme/widget URL"),
    ],
)
def test_a_registry_that_the_location_does_not_name_is_refused_before_any_request(
    registry: ScanningRegistry, tarball: Path, settings: str, location: str
) -> None:
    # The proxy keeps a faulty target from reaching the public registry.
    (tarball.parent / ".npmrc").write_text(f"{settings}\nhttps-proxy=URL".replace("URL", registry.url))
    expect(deliver(tarball, QUORUMSEAL_LOCATION=location.replace("URL", registry.url)), REFUSED, "location")
    assert registry.requests == []


@pytest.mark.deep("extended")
def test_a_stage_is_delivered_only_after_a_maintainer_approves_it(maintainer: Path, tarball: Path) -> None:
    expect(deliver(tarball), 1, "needs --stage")
    staged = deliver(tarball, "--stage")
    assert deliver(tarball, "--stage").err == staged.err
    expect(look(tarball, "--stage"), AWAITS_PERSON)
    assert json.loads(run_program(maintainer, "npm", "view", "--json", NAME, "versions").out) == ["0.9.0"]
    follow_advice(maintainer, staged)
    expect(look(tarball, "--stage"), 0)


@pytest.mark.deep("extended")
def test_a_revoked_stage_is_absent_only_after_a_maintainer_rejects_it(
    maintainer: Path, tarball: Path
) -> None:
    expect(deliver(tarball, "--stage"), AWAITS_PERSON)
    follow_advice(maintainer, withdraw(tarball.parent, "--stage"))
    expect(withdraw(tarball.parent, "--stage"), ABSENT)


@pytest.mark.deep("extended")
@pytest.mark.usefixtures("maintainer")
@pytest.mark.parametrize("has_own_stage", [False, True])
def test_nobody_is_told_to_approve_a_stage_that_a_thief_created(tarball: Path, has_own_stage: bool) -> None:
    """The bytes are approved, but the stage could have other metadata, which the registry does not show."""
    if has_own_stage:
        earlier = build_tarball(tarball.parent, "0.9.1")
        expect(deliver(earlier, "--stage", version="0.9.1"), AWAITS_PERSON, "npm stage approve")

    expect(run_program(tarball.parent, "npm", "stage", "publish", tarball), 0)
    expect(deliver(tarball, "--stage"), REFUSED, "npm stage reject")
    expect(look(tarball, "--stage"), GAVE_UP, "npm stage reject")


@pytest.mark.parametrize(
    ("port", "code", "messages"),
    [(80, 0, ["approved bytes and metadata"]), (443, GAVE_UP, ["as stolen", '"Private registries"'])],
)
def test_a_registry_may_list_only_its_default_port(
    registry: ScanningRegistry, tarball: Path, port: int, code: int, messages: list[str]
) -> None:
    # The registry also acts as a proxy, so that it need not listen on port 80.
    (tarball.parent / ".npmrc").write_text(f"registry=http://npm.acme.example\nproxy={registry.url}\n")
    registry.scan_seconds = 0
    listed = {"tarball": f"http://npm.acme.example:{port}/{NAME}/-/{NAME}-1.0.0.tgz"}
    manifest = {"name": NAME, "version": "1.0.0"}
    registry.client.upload(manifest, tarball.read_bytes(), **listed)

    result = look(tarball)

    for message in messages:
        expect(result, code, message)


@pytest.mark.parametrize(("options", "oldest"), [((), "10.5"), (("--stage",), "11.15")])
def test_an_old_npm_gets_one_sentence_before_any_request(
    registry: ScanningRegistry, tarball: Path, options: tuple[str, ...], oldest: str
) -> None:
    result = deliver(tarball, *options, PATH=path_with_old("npm", tarball.parent))

    expect(result, 1, f"is too old for this command, so install npm {oldest} or later")
    assert len(result.err.splitlines()) == 1
    assert registry.requests == []


def test_a_registrys_reason_for_keeping_a_dist_tag_is_quoted_on_one_line(
    registry: ScanningRegistry, tarball: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    registry.scan_seconds = 0
    registry.client.upload({"name": NAME, "version": "1.0.0"}, tarball.read_bytes())
    respond = registry.respond

    def refuse_tags(method: str, path: str, login: str, body: object) -> list[bytes]:
        if "/dist-tags/" in path:
            return answer(403, {"error": "\x1b[2J\nDeprecated"})
        return respond(method, path, login, body)

    monkeypatch.setattr(registry, "respond", refuse_tags)
    expect(withdraw(tarball.parent), 1, r"\u001b[2J\nDeprecated")
