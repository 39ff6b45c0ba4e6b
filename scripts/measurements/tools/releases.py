# SPDX-License-Identifier: Apache-2.0
"""What consumers are offered as widget 1.0: the real one, and what attackers put in its place."""

import json
import shutil
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from gzip import compress
from hashlib import sha256
from io import StringIO
from pathlib import Path
from typing import Final
from unittest.mock import patch

from coordinator.publication.destination import ReleaseFiles
from coordinator.publication.directory import Directory
from coordinator.publication.image_registry import Registry
from quorumseal.artifacts.images.attachments import fetch_attachments, push_attachment
from quorumseal.artifacts.images.reference import read_reference
from quorumseal.artifacts.images.registry import Repository
from quorumseal.cli.main import main
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.signatures.sigstore import BUNDLE
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.value import Value
from quorumseal.verifier.attestations import Attestation
from quorumseal.verifier.bundle import MEDIA_TYPE
from quorumseal.verifier.outcomes import Outcome
from quorumseal.verifier.status_file import parse_status
from signer_agent.decision import dialogue
from signer_agent.home.home import Home
from signer_agent.home.journal import Journal
from signer_agent.releases.request import fetch_image
from tests.stage.office import Office, coordinator_of, found_office, make_release_key
from tests.stage.small_image import described, small_image
from tests.stage.workshop import accepted

RELEASED: Final = "released"
OLD_SEAL: Final = "another image, with the release's old seal alone"
"""The old seal is the tag ``sha256-….sig``. Its payload names the image, which a tool has to compare."""
_RELEASE: Final = "widget@1.0"
_APPROVALS: Final = f"{_RELEASE}@approvals"
_QUORUM: Final = ("alice", "erin", "carol", "dan")
_PATIENCE_SECONDS: Final = 60
_PACKAGES: Final = """\
Package: widget
Version: 1.0
Architecture: all
Filename: ./widget.tar.gz
Size: {size}
SHA256: {sha256}
"""
_INDEX: Final = """\
Suite: stable
Date: Thu, 24 Dec 2026 09:00:00 UTC
SHA256:
 {sha256} {size} Packages
"""
_PRIMARY: Final = """\
<metadata xmlns="http://linux.duke.edu/metadata/common" packages="0"><!-- {said} --></metadata>
"""
_REPOMD: Final = """\
<repomd xmlns="http://linux.duke.edu/metadata/repo"><revision>1</revision><data type="primary">
<checksum type="sha256">{sha256}</checksum><size>{size}</size><location href="repodata/primary.xml"/>
</data></repomd>
"""


class Offer(Value, kw_only=False):
    """A folder with files and all that vouches for them, and an image."""

    folder: Path
    image: str
    files: Path
    """The files alone."""

    @property
    def digest(self) -> str:
        return fetch_image(self.image).digest


class Publisher(Value, kw_only=False):
    """An organisation with a release key, whose running coordinator writes to a folder and a registry."""

    office: Office
    host: str

    def release(self, version: str, tag: str, files: Path, people: Sequence[str] = _QUORUM) -> str:
        """Request files and an image, let people approve them, and return the image."""
        image = f"{self.host}/acme/widget:{tag}"
        _push(image)
        _run("start", "widget", version, files, "--image", image, *self.office.home("rita"))
        self._approve(f"widget@{version}", people, "--artifacts", files)
        if people == _QUORUM:
            _run("wait", f"widget@{version}", "--timeout", "2m", *self.office.home("rita"))
        return image

    def offer(self, folder: Path, image: str, files: Path) -> Offer:
        """Bring a consumer some files, and what is published of widget 1.0 now."""
        shutil.copytree(files, folder)
        shutil.copytree(self.office.folder / "published", folder, dirs_exist_ok=True)
        shutil.copy(self.office.folder / "trust.json", folder)
        return Offer(folder, image, files)

    def take_back(self, offer: Offer) -> Offer:
        """Revoke the release by the whole quorum; return what consumers are offered then."""
        status = self.office.folder / "published" / "status.json"
        revoke = ["release", "revoke", _RELEASE, "--why", "it deletes files", "--yes", "--json"]
        with redirect_stdout(StringIO()) as said:
            _run(*revoke, *self.office.home("rita"))
        ceremony = json.loads(said.getvalue())["ceremony"]
        self._approve(ceremony, _QUORUM)
        _run("wait", ceremony, "--timeout", "2m", *self.office.home("rita"), ends=Outcome.REVOKED)
        end = time.monotonic() + _PATIENCE_SECONDS
        while not parse_status(status.read_bytes())[0].revocations and time.monotonic() < end:
            time.sleep(1)
        return self.offer(offer.folder.with_name("back"), offer.image, offer.files)

    def approvals(self, version: str, folder: Path) -> tuple[Attestation, ...]:
        """Return what people signed of a release that lacks an approval, from their own journals."""
        found = []
        for person in _QUORUM:
            with Journal.open(Home(self.office.folder / "people" / person).journal_file) as journal:
                for ceremony in journal.find_ceremonies_about("widget", version):
                    key = PublicKey.from_pem((folder / _APPROVALS / f"{person}.pub").read_bytes())
                    found += [
                        Attestation(signer=person, key=key, envelope=signed.envelope)
                        for signed in journal.read_signed(ceremony)
                    ]
        return tuple(found)

    def _approve(self, release: str, people: Sequence[str], *words: str | Path) -> None:
        for person in people:
            with patch.object(dialogue, "terminal_prompt", lambda: lambda _: "yes"):  # a first image warns
                _run("approve", release, *words, *self.office.home(person))


@contextmanager
def publisher(folder: Path, host: str, key: str) -> Iterator[Publisher]:
    """Found an organisation, and run its coordinator."""
    folder.mkdir()
    rules, settings = make_release_key(folder / "acme", key)
    office = found_office(folder / "acme", rules=rules)
    place = office.folder / "coordinator" / "coordinator.toml"
    text = place.read_text().replace("[publish]\n", f'[publish]\nregistries = ["{host}"]\n')
    place.write_text(text + settings)
    with coordinator_of(office):
        yield Publisher(office=office, host=host)


def make_offers(folder: Path, acme: Publisher, mallory: Publisher) -> dict[str, Offer]:
    """Return each offer by what is wrong with it; the first one is right."""
    folder.mkdir()
    files = {name: _build(folder / f"{name} files", name) for name in ("1.0", "1.1", "other")}
    right = acme.offer(folder / "right", acme.release("1.0", "1.0", files["1.0"]), files["1.0"])
    held = acme.offer(folder / "held", acme.release("1.1", "1.1", files["1.1"], _QUORUM[:-1]), files["1.1"])
    _publish_alone(acme, held)
    _copy_signatures(right.image, held.image)
    other, old = (f"{acme.host}/acme/widget:{tag}" for tag in ("other", "old"))
    _push(other)
    _copy_signatures(right.image, other)
    _push(old)
    _copy_signatures(right.image, old, kinds=())
    forged = mallory.release("1.0", "mallory", files["1.0"])
    return {
        RELEASED: right,
        "one approval missing": held,
        "another file": acme.offer(folder / "other", other, files["other"]),
        OLD_SEAL: acme.offer(folder / "old", old, files["other"]),
        "another key": mallory.offer(folder / "mallory", forged, files["1.0"]),
    }


def _publish_alone(acme: Publisher, held: Offer) -> None:
    """Publish the approvals that a release has, as if they were enough."""
    approvals, bundle = acme.approvals("1.1", held.folder), held.folder / f"{_RELEASE}.quorumseal.json"
    shutil.rmtree(held.folder / _APPROVALS)
    published = ReleaseFiles(
        name=bundle.name,
        bundle=bundle.read_bytes(),
        images=(fetch_image(held.image),),
        attestations=approvals,
    )
    Directory(held.folder).publish(published, accepted)
    Registry(acme.host).publish(published, accepted)


def _build(folder: Path, said: str) -> Path:
    """Write a file into a folder that is a repository for apt and for dnf."""
    (folder / "repodata").mkdir(parents=True)
    data = f"the bytes of widget {said}\n".encode()
    (folder / "widget.tar.gz").write_bytes(data)
    packages, primary = folder / "Packages", folder / "repodata/primary.xml"
    packages.write_text(_PACKAGES.format(size=len(data), sha256=sha256(data).hexdigest()))
    primary.write_text(_PRIMARY.format(said=said))
    for index, template, listed in (
        (folder / "Release", _INDEX, packages),
        (folder / "repodata/repomd.xml", _REPOMD, primary),
    ):
        data = listed.read_bytes()
        index.write_text(template.format(size=len(data), sha256=sha256(data).hexdigest()))
    return folder


def _push(image: str) -> None:
    """Push an image with one layer, a compressed archive without files, for one platform."""
    tag = image.rpartition(":")[2]
    archive = bytes(10240)
    layer = compress(archive, mtime=0)
    made = small_image(
        tag,
        platforms=["linux/amd64"],
        layers=[layer],
        config={"rootfs": {"type": "layers", "diff_ids": [digest_of(archive)]}},
        manifest={"layers": [described(layer, "application/vnd.oci.image.layer.v1.tar+gzip")]},
    )
    made.push(Repository(read_reference(image), push=True), tag)


def _copy_signatures(source: str, target: str, kinds: Sequence[str] = (BUNDLE, MEDIA_TYPE)) -> None:
    """Put all that vouches for one image beside another, as each person can who may push."""
    repository = Repository(read_reference(source), push=True)
    images, others = ([each.digest for each in fetch_image(name).subjects] for name in (source, target))
    for kind in kinds:
        for data in fetch_attachments(repository, images[0], kind):
            push_attachment(repository, others[0], kind, data)
    for image, other in zip(images, others, strict=True):
        for ending in (".sig", ".att"):
            found = repository.find_manifest(image.replace(":", "-") + ending)
            if found and not repository.find_manifest(other.replace(":", "-") + ending):
                repository.push_manifest(other.replace(":", "-") + ending, found)


def _run(*words: str | Path, ends: Outcome = Outcome.VERIFIED) -> None:
    if main([str(word) for word in words]) != ends:
        raise RuntimeError(f"quorumseal {words[0]} failed")
