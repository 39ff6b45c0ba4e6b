# SPDX-License-Identifier: Apache-2.0
"""Builds packages, runs real registries on the loopback interface, and runs target commands."""

import json
import os
import shutil
import socket
import subprocess
import sys
import zipfile
from base64 import b64encode
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from hashlib import sha1, sha512
from pathlib import Path
from typing import Any, Final
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from tests.harness.ports import free_address
from tests.harness.process_org import CommandResult, ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.archives import entry, tgz

PROGRAMS: Final = Path(sys.executable).parent
PASSWORD: Final = "the-secret-of-the-publisher"
REFUSED: Final = 65


def require(program: str) -> str:
    return shutil.which(program) or pytest.skip(f"delivery to npm, for lack of {program}")


def path_with_old(program: str, directory: Path) -> str:
    """Return a ``PATH`` on which ``program`` is the version that ``.ci/run`` installs as ``old-PROGRAM``."""
    old = shutil.which(f"old-{program}") or pytest.skip(f"an outdated {program}, for lack of old-{program}")
    (directory / "old").mkdir()
    (directory / "old" / program).symlink_to(old)
    return f"{directory / 'old'}:{os.environ['PATH']}"


def run_program(home: Path, *words: str | Path, **variables: str) -> CommandResult:
    """Run a program in a home directory, without this computer's registry and proxy settings."""
    path = f"{PROGRAMS}:{os.environ['PATH']}"
    environment = {"PATH": path, "HOME": str(home), "PIP_CONFIG_FILE": os.devnull} | variables
    ran = subprocess.run(words, cwd=home, env=environment, capture_output=True, text=True, check=False)
    return CommandResult(ran.returncode, ran.stdout, ran.stderr)


def shell(team: ProcessOrg, machine: str, script: str) -> CommandResult:
    return run_program(team.computer(machine), "sh", "-ec", script)


def check(team: ProcessOrg, machine: str, script: str) -> str:
    result = shell(team, machine, script)
    assert result.exit == 0, result.text
    return result.out.strip()


def run_target(
    home: Path, *arguments: str | Path, version: str = "1.0.0", latest: str = "1", **variables: str
) -> CommandResult:
    """Run ``quorumseal-target`` for a release of widget, and check that its output contains no secret."""
    (home / "bundle").write_text("the bundle")
    release = {"PRODUCT": "widget", "VERSION": version, "LATEST": latest, "BUNDLE": str(home / "bundle")}
    variables |= {f"QUORUMSEAL_{name}": value for name, value in release.items()}
    result = run_program(home, PROGRAMS / "quorumseal-target", *arguments, **variables)
    assert PASSWORD not in result.text
    assert "Traceback" not in result.text, result.err
    return result


def metadata(name: str, version: str) -> str:
    return f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"


def build_wheel(
    directory: Path, version: str = "1.0.0", name: str = "widget", files: Mapping[str, str] | None = None
) -> Path:
    """Write a wheel that pip can install. ``files`` adds or replaces members."""
    info = f"{name}-{version}.dist-info"
    members = {
        "widget.py": f"VERSION = {version!r}\n",
        f"{info}/METADATA": metadata(name, version),
        f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{info}/RECORD": "",
        **(files or {}),
    }
    path = directory / f"{name}-{version}-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for member, text in members.items():
            wheel.writestr(member, text)
    return path


def build_sdist(directory: Path, version: str = "1.0.0", pkg_info: str = "") -> Path:
    root = f"widget-{version}"
    path = directory / f"widget-{version}.tar.gz"
    info = entry(f"{root}/PKG-INFO", pkg_info or metadata("widget", version))
    path.write_bytes(tgz(info, entry(f"{root}/widget.py", f"VERSION = {version!r}\n")))
    return path


def npm_manifest(directory: str = "package", /, **fields: object) -> bytes:
    """Return a tar member with the package.json of @acme/widget 1.0.0. ``fields`` adds or replaces keys."""
    content = {"name": "@acme/widget", "version": "1.0.0"} | fields
    return entry(f"{directory}/package.json", json.dumps(content))


def build_tarball(directory: Path, version: str = "1.0.0", **fields: object) -> Path:
    path = directory / f"acme-widget-{version}.tgz"
    code = f"module.exports = {version!r}\n"
    path.write_bytes(tgz(npm_manifest(version=version, **fields), entry("package/index.js", code)))
    return path


@contextmanager
def serving(address: str, directory: Path, *words: str | Path) -> Iterator[None]:
    """Run a server until the block ends, starting the block once the server accepts connections."""
    host, port = address.split(":")
    log = directory / "server.log"
    with log.open("w") as output, subprocess.Popen(words, stdout=output, stderr=output) as server:

        def is_listening() -> bool:
            assert server.poll() is None, log.read_text()
            with socket.socket() as probe:
                return probe.connect_ex((host, int(port))) == 0

        try:
            eventually(is_listening)
            yield
        finally:
            server.kill()


@dataclass(frozen=True)
class PythonIndex:
    """A pypiserver, which stores its files in the directory ``packages``."""

    url: str
    packages: Path

    def log_in(self, home: Path, password: str = PASSWORD) -> None:
        login = f"username = publisher\npassword = {password}\n"
        (home / ".pypirc").write_text(f"[pypi]\nrepository = {self.url}\n{login}")

    def files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.packages.iterdir()}


@contextmanager
def running_pypiserver(directory: Path, *options: str) -> Iterator[PythonIndex]:
    """Yield an empty index that needs a password for uploads."""
    address = free_address()
    packages = directory / "packages"
    passwords = directory / "htpasswd"
    packages.mkdir(parents=True)
    digest = b64encode(sha1(PASSWORD.encode()).digest()).decode()  # noqa: S324 - the htpasswd format
    passwords.write_text(f"publisher:{{SHA}}{digest}\n")
    host, port = address.split(":")
    words = ["run", "-i", host, "-p", port, "-P", str(passwords), *(options or ("-a", "update"))]
    with serving(address, directory, PROGRAMS / "pypi-server", *words, "--disable-fallback", packages):
        yield PythonIndex(f"http://{address}", packages)


@dataclass(frozen=True)
class NpmRegistry:
    """An npm registry, and the token that can publish to it."""

    url: str
    token: str = PASSWORD

    def log_in(self, home: Path) -> None:
        login = f"{self.url.removeprefix('http:')}/:_authToken={self.token}\n"
        (home / ".npmrc").write_text(f"registry={self.url}\n{login}fetch-retries=0\nupdate-notifier=false\n")

    def call(self, path: str, body: object = None) -> bytes:
        """Send a GET request, or a PUT request if there is a body."""
        data, method = (json.dumps(body).encode(), "PUT") if body else (None, "GET")
        login = {"Authorization": f"Bearer {self.token}"} if self.token != PASSWORD else {}
        headers = {"Content-Type": "application/json"} | login
        request = Request(f"{self.url}/{path}", data, headers, method=method)  # noqa: S310
        with build_opener(ProxyHandler({})).open(request) as response:
            return bytes(response.read())

    def upload(self, manifest: Mapping[str, Any], tarball: bytes, /, **dist: str) -> None:
        """Publish a tarball with any metadata, as everybody who has the token can."""
        name = manifest["name"]
        version = manifest["version"]
        file = f"{name}-{version}.tgz"
        dist = {
            "integrity": f"sha512-{b64encode(sha512(tarball).digest()).decode()}",
            "shasum": sha1(tarball).hexdigest(),  # noqa: S324 - npm's format
            "tarball": f"{self.url}/{name}/-/{file}",
        } | dist
        body = {
            "name": name,
            "dist-tags": {"latest": version},
            "versions": {version: {**manifest, "dist": dist}},
        }
        self.call(
            name,
            body | {"_attachments": {file: {"data": b64encode(tarball).decode(), "length": len(tarball)}}},
        )

    def install(self, project: Path, installer: str, package: str) -> str:
        """Install a package in a new project without a login, and return what Node.js loads from it."""
        project.mkdir()
        (project / "package.json").write_text("{}")
        (project / ".npmrc").write_text(f"registry={self.url}\naudit=false\nupdate-notifier=false\n")
        (project / ".yarnrc").write_text(f'registry "{self.url}"\ndisable-self-update-check true\n')
        installed = run_program(project, require(installer), "add", package)
        assert installed.exit == 0, installed.text
        return run_program(project, "node", "-p", f"require({package.removesuffix('@latest')!r})").text


def create_npm_account(url: str, name: str) -> NpmRegistry:
    answer = NpmRegistry(url).call(f"-/user/org.couchdb.user:{name}", {"name": name, "password": PASSWORD})
    return NpmRegistry(url, json.loads(answer)["token"])


@contextmanager
def running_verdaccio(directory: Path) -> Iterator[NpmRegistry]:
    """Yield an empty registry without an upstream registry. Accounts that are added later can only stage."""
    require("npm")
    program = require("verdaccio")
    address = free_address()
    file = directory / "config.yaml"
    directory.mkdir(exist_ok=True)
    rights = {"access": "$all", "stage": "$authenticated", "publish": "publisher", "unpublish": "publisher"}
    settings = {
        "storage": "storage",
        "auth": {"htpasswd": {"file": "htpasswd"}},
        "flags": {"stage": True},
        "packages": {"**": rights},
        "web": {"enable": False},
    }
    file.write_text(json.dumps(settings))

    # Verdaccio 9 crashes if it reads a tarball before it learns the size. One thread keeps those in order.
    command = "env", "UV_THREADPOOL_SIZE=1", program, "--config", file, "--listen", address
    with serving(address, directory, *command):
        yield create_npm_account(f"http://{address}", "publisher")


class PublisherProcess:
    """The publisher's ``agent run``, with everything that it has printed."""

    def __init__(self, team: ProcessOrg) -> None:
        self._process = team.spawn("publisher", "agent run")
        self.output = ""

    def wait_for(self, *results: str) -> None:
        """Read the output until it has reported a result for every target, and check those results."""
        assert self._process.stdout is not None
        text = ""
        while not all(result.split()[-1] in text for result in results):
            line = self._process.stdout.readline()
            assert line, text
            text = " ".join(f"{text} {line}".split())
        self.output += text
        assert all(result in text for result in results), text
