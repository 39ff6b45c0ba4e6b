# SPDX-License-Identifier: Apache-2.0
"""One person approves a release with secrets, and another vetoes it. No secret may enter the record."""

import base64
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest

from tests.coordinator.notifications.harness import mail_receiver
from tests.deploy.month import text_of
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg
from tests.harness.waiting import eventually
from tests.oci.fake_registry import small_registry
from tests.oci.small_image import small_image
from tests.signer_agent.inspection.archives import entry, tgz

pytestmark = pytest.mark.slow

SECRET = re.compile(rb"hunter2-[a-z]+")
PACKED = {
    ".env": "PASSWORD=hunter2-env\n",
    ".pypirc": "[pypi]\npassword = hunter2-pypirc\n",
    "id_ed25519": "-----BEGIN EXAMPLE KEY-----\nhunter2-key\n-----END EXAMPLE KEY-----\n",
    "requirements.txt": "-i https://alice:hunter2-url@index.acme.example/simple\n",
}
IMAGE_SETTINGS = {"Env": ["TOKEN=hunter2-variable"], "Labels": {"token": "hunter2-label"}}


def build(team: ProcessOrg, version: str, files: dict[str, str]) -> str:
    name = f"widget-{version}.tar.gz"
    contents = {"PKG-INFO": "Name: widget\n", **files}
    entries = [entry(f"widget-{version}/{path}", text) for path, text in contents.items()]
    (team.computer("alice") / name).write_bytes(tgz(*entries))
    return name


def with_base64_decoded(data: bytes, depth: int = 3) -> Iterator[bytes]:
    """Yield the data, and whatever its base64 strings contain. A signed document can contain another one."""
    yield data
    if depth:
        for encoded in re.findall(rb"[A-Za-z0-9+/_-]{16,}", data):
            standard = encoded.replace(b"-", b"+").replace(b"_", b"/")
            with suppress(ValueError):
                yield from with_base64_decoded(base64.b64decode(standard + b"=="), depth - 1)


def decode(file: Path, data: bytes) -> bytes:
    """Return a file's bytes and what it encodes. SQLite can split a value, so its rows are read too."""
    parts = [data]
    if data.startswith(b"SQLite format"):
        with closing(sqlite3.connect(file)) as database:
            for (table,) in database.execute(
                "SELECT name FROM sqlite_master WHERE type = 'table'"
            ).fetchall():
                for row in database.execute(f'SELECT * FROM "{table}"'):  # noqa: S608
                    parts += [value if isinstance(value, bytes) else str(value).encode() for value in row]
    return b"\n".join(with_base64_decoded(b"\n".join(parts)))


def secrets_in(data: bytes) -> set[str]:
    return {secret.decode() for secret in SECRET.findall(data)}


def test_the_secrets_of_a_vetoed_release_are_only_in_its_files_and_in_local_diffs(team: ProcessOrg) -> None:
    with mail_receiver() as mail_server, small_registry() as registry:
        emails = " ".join(f"--email {name}={name}@acme.example" for name in THREE)
        team.create_organization(options=f"--smtp localhost:{mail_server.port} {emails}")
        team.allow_registry(registry.host, *THREE)
        small_image("1.0").place(registry, "1.0")
        small_image("1.1", config={"config": IMAGE_SETTINGS}).place(registry, "1.1")
        image = f"--image {registry.host}/widget"
        team.run("alice", f"request widget@1.0 {build(team, '1.0', {})} {image}:1.0 --yes")
        for name in "bob", "carol":
            team.run(name, "approve widget@1.0 --yes")

        accept = "--yes --accept-warnings controlling-file,changed-settings,secret-name"
        requested = team.run("alice", f"request widget@1.1 {build(team, '1.1', PACKED)} {image}:1.1 {accept}")
        reviewed = team.run("carol", "review widget@1.1")
        diff = team.run("carol", "review widget@1.1 --diff")
        vetoed = team.run("bob", "reject widget@1.1 --reason 'It contains secrets.' --yes")
        assert "You vetoed widget 1.1" in vetoed.text
        eventually(lambda: any("rejected by bob" in mail["Subject"] for mail in mail_server.mails))

    invitation = team.run(OPERATOR, "coordinator invite olga --auditor --json").json["invitation"]
    team.join("olga", invitation, "")
    team.run("olga", "audit export pack", exit_code=None)
    team.run("olga", "audit check --html report.html", exit_code=None)
    team.run(OPERATOR, "coordinator backup first.backup")
    team.stop()

    # The release files, and the agents' caches of their contents, are compressed, so the search passes them.
    files = [file for file in team.directory.rglob("*") if file.is_file()]
    stored = {str(file.relative_to(team.directory)): file.read_bytes() for file in files}
    contents = {name: decode(team.directory / name, data) for name, data in stored.items()}
    assert {name: secrets_in(data) for name, data in contents.items() if secrets_in(data)} == {}

    # The search does read the findings in each kind of record.
    with_findings = [name for name, data in contents.items() if b"https://MASKED@index.acme.example" in data]
    for place in "coordinator.db", "first.backup", "olga/.quorumseal/replica", "olga/pack/":
        assert any(place in name for name in with_findings), place
    assert b"widget" in contents["olga/report.html"]

    assert not secrets_in(requested.text.encode())
    assert secrets_in(reviewed.text.encode()) == {"hunter2-variable", "hunter2-label"}
    assert secrets_in(diff.text.encode()) >= {"hunter2-env", "hunter2-pypirc", "hunter2-key", "hunter2-url"}
    assert not secrets_in(" ".join(map(text_of, mail_server.mails)).encode())
