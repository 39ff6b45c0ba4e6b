# SPDX-License-Identifier: Apache-2.0
"""Runs real commands in this process, on the organization's clock, for people who confirm every prompt."""

import os
import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from datetime import datetime, timedelta
from hashlib import sha256
from importlib import import_module
from io import StringIO
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, get_type_hints

import pytest

from quorumseal.cli.main import main
from quorumseal.frozen import replace
from quorumseal.rpc.transport import PublishedRelease, ReleaseKeyStatus
from quorumseal.statements.image_file_split import images_in
from signer_agent.home.home import AgentHome, AgentSettings
from signer_agent.inspection.images.lookup import ImageDescription, ImageQuery
from signer_agent.inspection.inspector_runner import InspectionResult
from signer_agent.replica.own_signatures import SignatureRecord
from signer_agent.replica.own_stops import OwnStop
from tests.harness.agents import write_key
from tests.harness.cli_org import PublishingTransport
from tests.harness.documents import ARTIFACT
from tests.harness.keys import secret
from tests.harness.liveness_org import BUILDS, VERSIONS, Organization, content_of, image_of
from tests.harness.process_org import CommandResult
from tests.harness.signed_elsewhere import check_no_alarm

_CLOCK_READERS: Final = (
    "quorumseal.verification.verify",
    "signer_agent.agent",
    "signer_agent.replica.own_stops",
    "signer_agent.replica.replica",
    "signer_agent.replica.sync",
    "signer_agent.signing.statements",
    "tests.harness.agents",
    "tests.harness.cli_org",
)
_MAX_PROMPTS: Final = 10


class _Transport(PublishingTransport):
    """Also serves the files and attachments of the history, and the report on the release key."""

    org: Organization

    def __init__(self, org: Organization) -> None:
        super().__init__(org)
        self.page_entries = 1000
        self._writes_until_outage: int | None = None
        self.attachments = org.attachments
        for version, build in product(VERSIONS, BUILDS):
            content = content_of(version, build)
            self.artifacts[sha256(content).digest()] = content

    @contextmanager
    def outage(self, *, after_writes: int) -> Iterator[None]:
        """Stop after this many statements and upload calls, and start again at the end of the block."""
        self._writes_until_outage = after_writes
        yield
        self._writes_until_outage = None
        self.is_down = False

    def _count(self, call: str) -> None:
        if self._writes_until_outage is not None and call in ("submit", "upload"):
            self.is_down = self._writes_until_outage <= 0
            self._writes_until_outage -= 1
        super()._count(call)

    def get_published(self, request: str | None) -> PublishedRelease:
        published = super().get_published(request)
        if any(ceremony.request.digest == request for ceremony in self.org.list_unsigned()):
            return replace(published, signing_delay="the release key has not signed")
        return published

    def get_release_key_status(self, release: str = "") -> ReleaseKeyStatus:  # noqa: ARG002
        unsigned = tuple(ceremony.release for ceremony in self.org.list_unsigned())
        return replace(self.release_key_status, waiting=self.org.awaited_holders, unsigned=unsigned)


class _Keyboard:
    """Types what the prompt asks for. This accepts a review's warnings, but cannot get past a refusal."""

    def __init__(self, screen: StringIO, terminal: int) -> None:
        self._screen = screen
        self._terminal = terminal
        self._prompts = 0
        self._answered_until = 0

    def isatty(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._terminal

    def readline(self) -> str:
        self._prompts += 1
        assert self._prompts <= _MAX_PROMPTS, "The command keeps asking."

        prompt = self._screen.getvalue()[self._answered_until :]
        word = re.search(r'Type "([^"]+)"', prompt)
        answer = f"{word[1]}\n" if word else "I have checked this.\n"
        self._screen.write(answer)
        self._answered_until = self._screen.tell()
        return answer


class Laptops:
    """The members' computers. Each home is created on first use, with the member's current keys."""

    def __init__(self, org: Organization, transport: _Transport, terminal: int) -> None:
        self.transport = transport
        self._org = org
        self._terminal = terminal

    def run(self, name: str, command: str) -> CommandResult:
        """Run a command line that starts with ``quorumseal``."""
        self._org.wait(timedelta(seconds=1))
        out = StringIO()
        err = StringIO()
        with pytest.MonkeyPatch.context() as patch, redirect_stdout(out), redirect_stderr(err):
            patch.setenv("QUORUMSEAL_HOME", str(self._home(name).directory))
            patch.setattr("sys.stdin", _Keyboard(err, self._terminal))
            exit_code = main(shlex.split(command)[1:])
        check_no_alarm(err.getvalue())
        return CommandResult(exit_code, out.getvalue(), err.getvalue())

    def fill_in(self, command: str, version: str) -> str:
        """Replace a command's placeholders with a reason, and with a build of the version."""
        command = command.replace("TEXT", "Because.")
        build = self._org.build_of(version)
        if images := images_in(self._org.artifacts_of(version, build)):
            return command.replace("IMAGE", images[0].address)

        file = Path("builds", version, ARTIFACT)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content_of(version, build))
        return command.replace("FILE", str(file))

    def _home(self, name: str) -> AgentHome:
        home = AgentHome.find(str(Path.cwd() / name))
        if home.has_joined:
            return home

        label = self._org.label_of(name)
        home.make_directory()
        key = write_key(home.directory / "signing.key", label)
        agent_key = write_key(home.directory / "agent.key", f"{label}/witness")
        home.write_settings(
            AgentSettings(
                name=name, organization="acme", coordinator="127.0.0.1:1", key=str(key), agent_key=agent_key
            )
        )
        home.write_trust(self._org.trust)
        # The history has signed in memory for this member. From now on, only the laptop signs.
        record = SignatureRecord(home, name, pytest.fail)
        record.start_checking(secret(label).public.id, self._org.store)
        return home


@contextmanager
def open_laptops(org: Organization) -> Iterator[Laptops]:
    """Yield laptops that work in a temporary directory, and that reach only this organization."""
    transport = _Transport(org)
    issuer_keys = {name: key.public_key() for name, key in org.issuer.keys.items()}
    controller, terminal = os.openpty()

    with (
        os.fdopen(controller),
        os.fdopen(terminal),
        TemporaryDirectory() as directory,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.chdir(directory)
        patch.setenv("QUORUMSEAL_NO_WAIT_FOR_PEOPLE", "1")
        patch.setattr("quorumseal.rpc.grpc_client.connect", lambda *_, **__: transport)
        patch.setattr("quorumseal.interop.job_request_checks.fetch_keys", lambda _: issuer_keys)
        patch.setattr("signer_agent.releases.confirmations.MAX_WAIT_SECONDS", 0)
        patch.setattr("signer_agent.review.review.inspect_release", lambda *_: InspectionResult())
        patch.setattr("signer_agent.review.images.describe", _describe_images)
        _use_clock_of(org, patch)
        yield Laptops(org, transport, terminal)


def _describe_images(queries: Sequence[ImageQuery]) -> tuple[ImageDescription, ...]:
    """Answer for a staging repository that has every build."""
    tags = (query.address.rpartition(":")[2] for query in queries)
    return tuple(ImageDescription(artifacts=(image_of(tag),)) for tag in tags)


def _use_clock_of(org: Organization, patch: pytest.MonkeyPatch) -> None:
    class Clock(datetime):
        @classmethod
        def now(cls, tz: Any = None) -> Any:
            return org.now.astimezone(tz)

    # Python 3.14 evaluates annotations on first use, and keeps them. They must name the real datetime class.
    get_type_hints(OwnStop)
    for module in _CLOCK_READERS:
        patch.setattr(import_module(module), "datetime", Clock)
