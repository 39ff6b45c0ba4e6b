# SPDX-License-Identifier: Apache-2.0
"""Creates a real release and three forgeries, for third-party verification tools to check.

A real coordinator publishes to a directory, and the publisher's target command to a registry on loopback.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from gzip import compress
from pathlib import Path
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.oci import referrers
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.image import inspect_image
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import Repository
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.verification.images import BUNDLE_TYPE
from tests.harness.enforcement_policies import kyverno_policy, podman_policy
from tests.harness.expectations import wait_until
from tests.harness.process_org import OPERATOR, ProcessOrg, open_process_org
from tests.oci.small_image import described, small_image
from tests.signer_agent.inspection.archives import widget_archive

_SETUP: Final = """
cp trust.json $OWN
mkdir -p ~/.config/containers/registries.d
cd ~/.config/containers/registries.d
echo "docker: {'${REPOSITORY%%/*}': {use-sigstore-attachments: true}}" >acme.yaml
"""
"""The consumer's one-time setup, apart from the policies that come from the guide."""
_TARGET: Final = """
[targets.image]
product = "widget"
staging = "{repository}"
location = "oci:{repository}"
"""


class Offer(Frozen, kw_only=False):
    """A release as a consumer receives it: a directory with a file and its signatures, and an image."""

    directory: Path
    image: str
    digest: str

    @property
    def pinned(self) -> str:
        return f"{self.image.rpartition(':')[0]}@{self.digest}"

    @property
    def repository(self) -> Repository:
        return Repository(read_reference(self.image), allowlist=None, push=True)


class Consumer:
    """A consumer who trusts acme's release key, and has copied the guide's policies to ``home``."""

    def __init__(self, acme: ProcessOrg, host: str, offers: list[Offer]) -> None:
        self._acme = acme
        self.approved, *self.forgeries = offers
        self.home = acme.computer("keeper") / "quorumseal-release-key"
        repository = f"{host}/acme/widget"
        key = self.home / "acme.pem"
        (self.home / "signed.yaml").write_text(kyverno_policy(repository, key))
        (self.home / "policy.json").write_text(podman_policy(repository, key))
        done = self.run(_SETUP, self.approved)
        assert done.returncode == 0, done.stdout

    def run(self, command: str, offer: Offer) -> subprocess.CompletedProcess[str]:
        """Run a command in the directory of an offer, with variables that describe the offer."""
        environment = {
            **dict.fromkeys(("HOME", "OWN"), str(self.home)),
            "TRUST": f"--trust {self.home}/trust.json --status status.json",
            "IMAGE": offer.image,
            "PINNED": offer.pinned,
            "REPOSITORY": offer.image.rpartition(":")[0],
        }
        return run_shell(command, offer.directory, environment)

    def revoke(self) -> Offer:
        """Revoke and withdraw the approved release, and return what a new download contains.

        The directory of ``approved`` gets the new status file, and keeps its old signature files.
        """
        before = self.approved
        for name in ("alice", "bob"):
            self._acme.run(name, "revoke widget@1.0 --reason Backdoor. --yes")
        published = self._acme.computer(OPERATOR) / "web"
        wait_until("the directories are withdrawn", lambda: not any(published.glob("widget@1.0.*s")))
        _run_target(before, "1.0", "--withdraw")
        after = shutil.copytree(published, before.directory.with_name("revoked"))
        shutil.copy(before.directory / "widget.tar.gz", after)
        shutil.copy(after / "status.json", before.directory)
        return Offer(after, before.image, before.digest)


@contextmanager
def open_consumer(directory: Path, host: str) -> Iterator[Consumer]:
    """Publish the release and the forgeries to the registry at ``host``, and yield their consumer."""
    with ExitStack() as stack:
        acme, mallory = (_create_organization(stack, directory / name, host) for name in ("acme", "mallory"))
        yield Consumer(acme, host, _make_offers(acme, mallory, host, directory))


def _create_organization(stack: ExitStack, directory: Path, host: str) -> ProcessOrg:
    """Create an organization called acme that has a release key."""
    directory.mkdir()
    team = stack.enter_context(open_process_org(directory)).create_organization(options="--publish-to web")
    team.allow_registry(host, "alice", "bob", "carol")
    team.copy_to("keeper", team.computer("consumer") / "trust.json")
    shown = team.run("keeper", "release-key create --product widget --trust trust.json").out
    _, settings, policy, *_ = (part.splitlines() for part in shown.split("\n\n"))
    tables = ["", *settings[-2:]]
    team.stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as file:
        file.write("\n".join(tables))
    team.serve()
    present = team.run("alice", "policy show --toml").out
    target = _TARGET.format(repository=f"{host}/acme/widget")
    (team.computer("alice") / "policy.toml").write_text("\n".join([present, *policy[-3:], target]))
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob")
    return team


def _make_offers(acme: ProcessOrg, mallory: ProcessOrg, host: str, directory: Path) -> list[Offer]:
    """Return the real release and three forgeries: a withdrawn release, another file, and other keys."""
    # Both organizations set the tag 1.0, so the real release comes second.
    forged = _release(mallory, "1.0", _push(host, "mallory", directory / "another key"))
    right = _release(acme, "1.0", _push(host, "1.0", directory / "released"))
    short = _release(acme, "1.1", _push(host, "1.1", directory / "withdrawn"))
    _run_target(short, "1.1", "--withdraw")
    other = _push(host, "other", directory / "another file")
    for offer in (short, other):
        shutil.copytree(
            right.directory, offer.directory, dirs_exist_ok=True, ignore=lambda *_: ["widget.tar.gz"]
        )
        for kind in (BUNDLE, BUNDLE_TYPE):
            for data in referrers.fetch_attachments(right.repository, right.digest, kind):
                referrers.push_attachment(offer.repository, offer.digest, kind, data)
    return [right, short, other, forged]


def _push(host: str, tag: str, directory: Path) -> Offer:
    """Build a file, and an image whose one layer is an empty archive."""
    directory.mkdir()
    (directory / "widget.tar.gz").write_bytes(widget_archive(f"the bytes of widget {tag}\n"))
    layer = compress(archive := bytes(10240), mtime=0)
    made = small_image(
        tag,
        platforms=["linux/amd64"],
        layers=[layer],
        config={"rootfs": {"type": "layers", "diff_ids": [digest_of(archive)]}},
        manifest={"layers": [described(layer, "application/vnd.oci.image.layer.v1.tar+gzip")]},
    )
    offer = Offer(directory, f"{host}/acme/widget:{tag}", made.digest)
    made.push(offer.repository, tag)
    return offer


def _release(team: ProcessOrg, version: str, offer: Offer) -> Offer:
    """Release, download, and deliver ``offer``, and return it."""
    file = f"'{offer.directory}/widget.tar.gz'"
    accept_warnings = "--accept-warnings unreadable,baseline-missing --reason Tested."
    line = f"request widget@{version} {file} --image {offer.image} {accept_warnings} --yes"
    team.run("alice", line)
    for name in ("bob", "carol"):
        team.run(name, f"approve widget@{version} {accept_warnings} --yes")
    fetch = f"fetch widget@{version} --to '{offer.directory}' --json"
    wait_until("all files are published", lambda: team.run("alice", fetch).json["signing_delay"] is None)
    shutil.copy(team.computer("consumer") / "trust.json", offer.directory)
    AttachmentRecord(
        offer.directory / "attachments.txt", f"oci:{offer.repository}", f"widget@{version}"
    ).begin()
    _run_target(offer, version)
    return offer


def _run_target(offer: Offer, version: str, option: str = "") -> None:
    """Run ``quorumseal-target image`` with the variables that a publisher would set."""
    platforms = inspect_image(offer.repository, offer.digest).platforms
    variables = {
        "PRODUCT": "widget",
        "VERSION": version,
        "BUNDLE": f"widget@{version}.quorumseal.json",
        "STATUS": "status.json",
        "TRUST": "trust.json",
        "ATTACHMENTS": "attachments.txt",
        "IMAGES": " ".join([offer.digest, *(platform.digest for platform in platforms)]),
    }
    environment = {f"QUORUMSEAL_{name}": value for name, value in variables.items()}
    done = run_shell(f"quorumseal-target image {option} {offer.repository}", offer.directory, environment)
    assert done.returncode == 0, done.stdout


def run_shell(
    command: str, directory: Path | None = None, environment: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a command with this virtual environment's programs. The result's ``stdout`` has all the output."""
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    return subprocess.run(
        ["sh", "-ec", command],
        cwd=directory,
        env={**os.environ, "PATH": path, **(environment or {})},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
