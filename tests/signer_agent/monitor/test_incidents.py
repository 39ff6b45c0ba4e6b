# SPDX-License-Identifier: Apache-2.0
"""Replays real supply chain incidents, harmlessly, against real registries and an auditor's real agent.

The tests share one organization. Each attack uses new names or new bytes, so their order does not matter.
"""

import json
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from tests.harness.ports import free_address
from tests.harness.process_org import ProcessOrg, open_process_org
from tests.signer_agent.inspection.archives import entry, tar
from tests.signer_agent.monitor.live_harness import (
    CRITICAL,
    Auditor,
    change_policy,
    receiving,
    release,
    shell,
)
from tests.signer_agent.publisher.harness import (
    PASSWORD,
    NpmRegistry,
    PythonIndex,
    build_tarball,
    build_wheel,
    running_pypiserver,
    running_verdaccio,
    serving,
)

pytestmark = pytest.mark.slow
VERSION = "1.4.0"
TARGETS = """\
[targets.widget-npm]
product = "widget"
location = "npm:@acme/widget {npm}"
files = ["acme-widget-{{version}}.tgz"]

[targets.widget-pypi]
product = "widget"
location = "pypi:widget {pypi}/simple"
files = ["widget-{{version}}-*.whl"]

[targets.widget-image]
product = "widget"
location = "oci:{images}/widget"
staging = "{images}/staging"
"""


@dataclass
class AttackedRegistries:
    """An organization with one approved release in three registries, and an attacker who can write to them.

    Each attack returns the start of the sentence that must report it.
    """

    team: ProcessOrg
    auditor: Auditor
    coordinator: subprocess.Popen[str]
    npm: NpmRegistry
    packument: Path
    """The file in which Verdaccio stores the package's metadata."""
    pypi: PythonIndex
    images: str
    home: Path
    """A directory with the registries' credentials."""
    numbers: Iterator[int] = field(default_factory=lambda: count(1))

    def run(self, script: str) -> str:
        return shell(self.home, script)

    def upload(self, wheel: Path) -> None:
        self.run(
            f"curl -fsS -u publisher:{PASSWORD} -F :action=file_upload -F content=@{wheel} {self.pypi.url}"
        )

    def push_image(self, reference: str) -> None:
        (self.home / "layer.tar").write_bytes(tar(entry("data.txt", str(next(self.numbers)))))
        self.run(f"crane append --oci-empty-base -f layer.tar -t {reference}")

    def publish_new_version(self) -> str:
        """Publish with a stolen token, as in the chalk incident."""
        version = f"1.4.{next(self.numbers)}"
        self.run(f"npm publish --tag latest {build_tarball(self.home, version)}")
        return f"The version {version} of npm:@acme/widget"

    def publish_older_line(self) -> str:
        """Publish below the latest version, as in the axios incident."""
        version = f"0.30.{next(self.numbers)}"
        self.run(f"npm publish --tag legacy {build_tarball(self.home, version)}")
        return f"The version {version} of npm:@acme/widget"

    def add_wheel(self) -> str:
        """Add a wheel with a build number to the approved version, which pip then prefers."""
        name = f"widget-{VERSION}-{next(self.numbers)}-py3-none-any.whl"
        self.upload(
            build_wheel(self.home, VERSION, files={"widget.pth": "# harmless"}).rename(self.home / name)
        )
        return f"The file {name} of pypi:widget"

    def replace_image_tag(self) -> str:
        """Push another image under a released tag, as in the Trivy incident."""
        self.push_image(f"{self.images}/widget:{VERSION}")
        return f"The tag {VERSION} of oci:{self.images}/widget"

    def assert_reported(self, *attacks: Callable[[AttackedRegistries], str]) -> None:
        """Run attacks while the monitor runs, and assert that it announces them within two checks."""
        start = len(self.auditor.receiver.events)
        subjects = [attack(self) for attack in attacks]
        self.assert_announced(subjects, start, self.auditor.wait_for_checks(2))

    def assert_announced(self, subjects: list[str], start: int, end: int) -> None:
        text = " ".join(self.auditor.receiver.texts(CRITICAL, start, end))
        assert [subject for subject in subjects if f"{subject} was " not in text] == [], text

    def findings_about(self, subject: str) -> list[Any]:
        found = self.auditor.findings(exit_code=3)
        return [finding for finding in found if finding["text"].startswith(f"{subject} ")]


INCIDENTS = (
    AttackedRegistries.publish_new_version,
    AttackedRegistries.publish_older_line,
    AttackedRegistries.add_wheel,
    AttackedRegistries.replace_image_tag,
)


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AttackedRegistries]:
    if missing := [name for name in ("crane", "docker-registry", "curl") if not shutil.which(name)]:
        pytest.skip(f"replays of incidents, for lack of {', '.join(missing)}")
    directory = tmp_path_factory.mktemp("registries")
    images = free_address()
    storage = {"inmemory": {}, "delete": {"enabled": True}}
    settings = directory / "registry.yml"
    settings.write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": images}}))
    with ExitStack() as stack:
        npm = stack.enter_context(running_verdaccio(directory / "npm"))
        pypi = stack.enter_context(running_pypiserver(directory / "pypi"))
        stack.enter_context(serving(images, directory, "docker-registry", "serve", settings))
        receiver = stack.enter_context(receiving())
        team = stack.enter_context(open_process_org(tmp_path_factory.mktemp("team"))).create_organization()
        change_policy(team, TARGETS.format(npm=npm.url, pypi=pypi.url, images=images))
        team.allow_registry(images, "alice", "bob", "carol")
        auditor = Auditor(team, receiver, [npm.url, pypi.url, f"oci://{images}"])
        team.stop()
        packument = directory / "npm/storage/@acme/widget/package.json"
        world = AttackedRegistries(
            team, auditor, team.serve(), npm, packument, pypi, images, team.computer("alice")
        )
        npm.log_in(world.home)
        world.push_image(f"{images}/staging:1")
        world.run(f"crane mutate --user 1000 --set-platform linux/amd64 {images}/staging:1")
        wheel = build_wheel(world.home, VERSION)
        tarball = build_tarball(world.home, VERSION)
        release(team, VERSION, f"{wheel.name} {tarball.name} --image {images}/staging:1")
        world.upload(wheel)
        world.run(f"npm publish {tarball}; crane copy {images}/staging:1 {images}/widget:{VERSION}")
        assert auditor.findings(exit_code=0) == []
        auditor.start()
        auditor.wait_for_checks(1)
        assert receiver.texts(CRITICAL) == []
        yield world
        auditor.stop()


@pytest.mark.parametrize("incident", INCIDENTS)
def test_an_incident_is_announced_within_two_checks(
    world: AttackedRegistries, incident: Callable[[AttackedRegistries], str]
) -> None:
    world.assert_reported(incident)


def test_the_next_check_announces_all_incidents_after_the_coordinator_has_stopped(
    world: AttackedRegistries,
) -> None:
    with world.auditor.between_two_checks():
        world.team.stop()
        start = len(world.auditor.receiver.events)
        subjects = [attack(world) for attack in INCIDENTS]
    end = world.auditor.wait_for_checks(1, start)
    world.coordinator = world.team.serve()
    world.assert_announced(subjects, start, end)


def test_the_next_check_announces_all_incidents_while_the_coordinator_hangs(
    world: AttackedRegistries,
) -> None:
    with world.auditor.between_two_checks():
        world.coordinator.send_signal(signal.SIGSTOP)
        start = len(world.auditor.receiver.events)
        subjects = [attack(world) for attack in INCIDENTS]
    end = world.auditor.wait_for_checks(1, start)
    world.coordinator.send_signal(signal.SIGCONT)
    world.assert_announced(subjects, start, end)


def test_an_agent_that_starts_without_a_coordinator_announces_an_incident_in_its_first_check(
    world: AttackedRegistries,
) -> None:
    world.auditor.stop()
    world.team.stop()
    start = len(world.auditor.receiver.events)
    subject = world.publish_new_version()
    world.auditor.start()
    end = world.auditor.wait_for_checks(1, start)
    world.coordinator = world.team.serve()
    world.assert_announced([subject], start, end)


def test_a_version_that_is_removed_between_two_checks_is_found_only_if_the_registry_keeps_its_time(
    world: AttackedRegistries,
) -> None:
    """The public npm registry keeps the ``time`` entry of a removed version, but Verdaccio deletes it."""
    with world.auditor.between_two_checks():
        version = (subject := world.publish_new_version()).split()[2]
        published_at = json.loads(world.npm.call("@acme/widget"))["time"][version]
        world.run(f"npm unpublish @acme/widget@{version}")
        assert f'"{version}"'.encode() not in world.npm.call("@acme/widget?write=true")
    assert f"{subject} " not in str(world.auditor.findings())

    with world.auditor.between_two_checks():
        document = json.loads(world.packument.read_text())
        document["time"][version] = published_at
        world.packument.write_text(json.dumps(document))
        start = len(world.auditor.receiver.events)
    world.assert_announced([subject], start, world.auditor.wait_for_checks(1, start))
    assert "and then removed" in world.findings_about(subject)[0]["text"]


@pytest.mark.deep("extended")
def test_the_finding_stays_after_the_npm_tags_are_restored_and_the_version_is_deprecated(
    world: AttackedRegistries,
) -> None:
    world.publish_older_line()
    version = (subject := world.publish_new_version()).split()[2]
    assert world.findings_about(subject)
    world.run(f"npm deprecate @acme/widget@{version} 'Do not install this version'")
    world.run(f"npm dist-tag add @acme/widget@{VERSION} latest")
    world.run("npm dist-tag rm @acme/widget legacy")
    document = json.loads(world.npm.call("@acme/widget"))
    assert document["dist-tags"] == {"latest": VERSION}
    assert document["versions"][version]["deprecated"] == "Do not install this version"
    assert [finding["text"] for finding in world.findings_about(subject)] == [f"{subject} was not approved."]


def test_restoring_an_image_tag_ends_its_finding(world: AttackedRegistries) -> None:
    world.add_wheel()  # This finding remains, so the exit code does not depend on the other tests.
    subject = world.replace_image_tag()
    assert world.findings_about(subject)
    digest = world.run(f"crane digest {world.images}/staging:1")
    world.run(f"crane tag {world.images}/widget@{digest} {VERSION}")
    assert world.findings_about(subject) == []
