# SPDX-License-Identifier: Apache-2.0
"""Pairs each target command with an imitation of its registry, for the table of registry behaviors.

Every destination receives widget 1.0.0. Its ``fetch`` method reports what a client gets, without asking the
target command. Its other methods are the events that the table names.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Mapping
from contextlib import ExitStack
from enum import Enum, auto
from pathlib import Path

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.oci.image import inspect_image
from quorumseal.oci.referrers import fetch_attachments
from quorumseal.verification.images import BUNDLE_TYPE
from signer_agent.inspection.images.lookup import ImageQuery
from signer_agent.inspection.images.lookup_worker import describe_all
from signer_agent.signing.statements import now
from tests.oci.fake_registry import Reply, refusal, small_registry
from tests.oci.small_image import small_image
from tests.signer_agent.publisher.fake_github import COMMIT, REPOSITORY, running_github
from tests.signer_agent.publisher.fake_pypi import running_fake_pypi
from tests.signer_agent.publisher.harness import (
    PASSWORD,
    build_sdist,
    build_tarball,
    build_wheel,
    run_program,
)
from tests.signer_agent.publisher.in_memory_publisher import TARGET
from tests.signer_agent.publisher.scanning_registry import answer, scanning_registry

VERSION = "1.0.0"
BUNDLE = f"widget@{VERSION}.quorumseal.json"
PACKAGE = "@acme/widget"


class Served(Enum):
    """What a client gets when it asks for the version."""

    NOTHING = auto()
    PART = auto()
    APPROVED = auto()
    OTHER = auto()
    DEPRECATED = auto()
    """The version is deprecated and has no dist-tag, is yanked, or is an image without its bundle."""


class Destination(ABC):
    """A target, the words that follow ``quorumseal-target``, and the artifacts of the release."""

    kind: str
    arguments: tuple[str, ...]
    target = TARGET
    images: tuple[Subject, ...] = ()

    def __init__(self, home: Path, stack: ExitStack) -> None:
        self.home = home
        self.files = dict[str, bytes]()
        self.environment = {"HOME": str(home)}
        self.start(stack)

    @abstractmethod
    def start(self, stack: ExitStack) -> None: ...

    @abstractmethod
    def fetch(self) -> Served: ...

    def _compare(self, served: Mapping[str, bytes]) -> Served:
        files = {name: content for name, content in served.items() if name != BUNDLE}
        if not files:
            return Served.NOTHING
        if files == self.files:
            return Served.APPROVED
        if files.items() < self.files.items():
            return Served.PART
        return Served.OTHER


class Npm(Destination):
    kind = "npm"
    arguments: tuple[str, ...] = (PACKAGE,)

    def start(self, stack: ExitStack) -> None:
        self.registry = stack.enter_context(scanning_registry(PACKAGE, lambda: now().timestamp()))
        self.registry.client.log_in(self.home)
        self.target = replace(TARGET, location=f"npm:{PACKAGE} {self.registry.url}")
        self.files = {"widget.tgz": build_tarball(self.home).read_bytes()}
        self._upload_by_hand("0.9.0")

    def _upload_by_hand(self, version: str) -> None:
        tarball = build_tarball(self.home, version, description="Uploaded by hand")
        self.registry.client.upload({"name": PACKAGE, "version": version}, tarball.read_bytes())

    def fetch(self) -> Served:
        package = self.registry.served()
        manifest = package["versions"].get(VERSION)
        if manifest is None:
            return Served.NOTHING
        if manifest.get("deprecated") and VERSION not in package["dist-tags"].values():
            return Served.DEPRECATED
        path = manifest["dist"]["tarball"].removeprefix(f"{self.registry.url}/")
        return self._compare({"widget.tgz": self.registry.client.call(path)})

    def delay(self) -> None:
        self.registry.scan_seconds = 55 * 60

    def use_stages(self) -> None:
        self.arguments = ("--stage", PACKAGE)

    def approve_stage(self) -> None:
        self.registry.approve_stage()

    def refuse(self) -> None:
        self.registry.refusal = answer(413, {"error": "Too large"})

    def redirect(self) -> None:
        self.registry.refusal = answer(307, {}, f"Location: {self.registry.url}/elsewhere")

    def take(self) -> None:
        self._upload_by_hand(VERSION)


class PyPI(Destination):
    kind = "pypi"
    arguments: tuple[str, ...] = ("widget",)

    def start(self, stack: ExitStack) -> None:
        self.index = stack.enter_context(running_fake_pypi())
        self.index.log_in(self.home)
        self.target = replace(TARGET, location=self.index.location)
        self.files = {
            path.name: path.read_bytes() for path in (build_wheel(self.home), build_sdist(self.home))
        }
        self.wheel, self.sdist = self.files

    def fetch(self) -> Served:
        _, page = self.index.read("/simple/widget/")
        assert isinstance(page, str)
        if "data-yanked" in page:
            return Served.DEPRECATED
        names = re.findall(r'href="/files/([^"]+)"', page)
        return self._compare({name: self.index.files[name] for name in names})

    def delay(self) -> None:
        self.index.is_hidden = True

    def recover(self) -> None:
        self.index.is_hidden = False
        self.index.responses.clear()

    def accept_part(self) -> None:
        self.index.responses[self.sdist] = 400, "Too large"

    def refuse(self) -> None:
        self.index.responses = dict.fromkeys(self.files, (400, "Too large"))

    def redirect(self) -> None:
        self.index.responses = dict.fromkeys(self.files, (307, ""))

    def take(self) -> None:
        self.index.files[self.wheel] = b"other"

    def yank(self) -> None:
        self.index.link_attributes = "data-yanked"


class Relay(PyPI):
    kind = "relay pypi"

    def start(self, stack: ExitStack) -> None:
        super().start(stack)
        (self.home / ".pypirc").unlink()
        self._git("init relay")
        self._git("-C relay -c user.name=alice -c user.email=a@acme.example commit --allow-empty -m workflow")
        self.arguments = ("widget", (self.home / "relay").as_uri())

    def _git(self, line: str) -> None:
        result = run_program(self.home, "git", *line.split())
        assert result.exit == 0, result.text

    def run_workflow(self) -> None:
        self._git(f"-C relay checkout widget@{VERSION}")
        for path in (self.home / "relay/dist").iterdir():
            if path.name not in self.index.responses:
                self.index.files[path.name] = path.read_bytes()

    def delete_tag(self) -> None:
        self._git(f"-C relay tag --delete widget@{VERSION}")


class GitHub(Destination):
    kind = "github"
    arguments = (REPOSITORY,)
    target = replace(TARGET, location=f"github:{REPOSITORY}")

    def start(self, stack: ExitStack) -> None:
        self.github = stack.enter_context(running_github(self.home))
        self.environment |= self.github.environment | {"GH_TOKEN": PASSWORD}
        self.files = {"git-commit.txt": COMMIT.encode(), "widget.tar.gz": b"widget"}

    def fetch(self) -> Served:
        return self._compare(self.github.public_files() or {})

    def _reject(self, pattern: str) -> None:
        rejection = 422, {"message": "Validation Failed"}
        self.github.intercept = lambda request: rejection if re.match(pattern, request) else None

    def accept_part(self) -> None:
        self._reject("POST .*name=widget.tar.gz")

    def refuse(self) -> None:
        self._reject("POST .*/releases")

    def recover(self) -> None:
        self.github.intercept = lambda _: None

    def redirect(self) -> None:
        self.github.name = "mallory/widget"

    def take(self) -> None:
        self.github.add({"widget.tar.gz": b"other"})


class Image(Destination):
    kind = "image"

    def start(self, stack: ExitStack) -> None:
        self.registry = stack.enter_context(small_registry())
        self.image = small_image()
        self.image.push(self.registry.repository("staging"), "candidate")
        host = self.registry.host
        self.images = next(describe_all([ImageQuery(address=f"{host}/staging:candidate")])).artifacts
        self.target = replace(TARGET, files=(), staging=f"{host}/staging", location=f"oci:{host}/widget")
        self.arguments = (f"{host}/widget",)

    def fetch(self) -> Served:
        repository = self.registry.repository()
        tagged = repository.find_manifest(VERSION)
        if tagged is None:
            return Served.PART if repository.find_manifest(self.image.digest) else Served.NOTHING
        if inspect_image(repository, tagged.digest).digest != self.image.digest:
            return Served.OTHER
        bundles = list(fetch_attachments(repository, tagged.digest, BUNDLE_TYPE))
        return Served.APPROVED if bundles else Served.DEPRECATED

    def _answer_uploads(self, reply: Reply) -> None:
        for manifest in self.image.manifests:
            self.registry.lies[f"PUT /v2/widget/manifests/{manifest.digest}"] = reply

    def delay(self) -> None:
        self.registry.lies[f"GET /v2/widget/manifests/{VERSION}"] = refusal(
            "MANIFEST_UNKNOWN", "Unknown", 404
        )

    def accept_part(self) -> None:
        self.registry.lies[f"PUT /v2/widget/manifests/{VERSION}"] = refusal("DENIED", "Over quota", 403)

    def refuse(self) -> None:
        self._answer_uploads(refusal("DENIED", "Over quota", 403))

    def redirect(self) -> None:
        self._answer_uploads(Reply(307, headers={"Location": "/v2/elsewhere/manifests/latest"}))

    def recover(self) -> None:
        self.registry.lies.clear()

    def take(self) -> None:
        small_image("other").place(self.registry, VERSION)


class Directory(Destination):
    kind = "directory"

    def start(self, stack: ExitStack) -> None:  # noqa: ARG002 - A directory needs no server.
        self.arguments = (str(self.home),)
        self.release = self.home / "widget" / VERSION
        self.files = {"widget.tar.gz": b"widget"}

    def fetch(self) -> Served:
        return self._compare({path.name: path.read_bytes() for path in self.release.glob("*")})

    def refuse(self) -> None:
        self.release.parent.touch()  # Unlike a missing permission, a file in the way also stops root.

    def take(self) -> None:
        self.release.mkdir(parents=True)
        (self.release / "widget.tar.gz").write_bytes(b"other")
