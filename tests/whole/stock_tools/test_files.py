# SPDX-License-Identifier: Apache-2.0
"""Files as they are published: the tools that people have take them, and refuse other bytes."""

import os
import re
import shutil
import sys
from pathlib import Path

import pytest

from coordinator.publication.directory import Directory
from coordinator.publication.sealing import SealingPart
from quorumseal.artifacts.digests import hash_files
from quorumseal.cli.files import write_new_file
from quorumseal.proofs.signatures.key_files import write_key_file
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, P256PrivateKey, Scheme
from quorumseal.proofs.signatures.sigstore import sigstore_bundle
from quorumseal.published.cosign import cosign_command
from quorumseal.rules.statements.document import predicate_type
from quorumseal.rules.statements.statements import Subject
from quorumseal.value import Value
from quorumseal.verifier.policy_chain import write_trust
from signer_agent.home.openssh_file import read_public_key
from tests.stage.key_agents import SOFTHSM, make_token
from tests.stage.organisation import ARTIFACT, Organisation
from tests.stage.sealed_releases import SealedReleases
from tests.stage.workshop import accepted
from tests.whole.deploy.test_maintenance import step_of
from tests.whole.stock_tools.tools import MODULES, accepts, find_manual_command, needs, refuses, run

pytestmark = pytest.mark.slow
FILE, SUMS = "widget.tar.gz", "SHA256SUMS"
Command = tuple[str, ...]
_RUN = "from quorumseal.cli.main import entry; raise SystemExit(entry())"
SIGSTORE_VERIFY = """
const { readFileSync } = require('fs'), { createHash, createPublicKey } = require('crypto')
const { bundleFromJSON } = require('@sigstore/bundle')
const { Verifier, toSignedEntity, toTrustMaterial } = require('@sigstore/verify')
const [file, pem, json] = process.argv.slice(1).map(name => readFileSync(name))
const key = { publicKey: createPublicKey(pem), validFor: () => true }
const nobody = { certificateAuthorities: [], timestampAuthorities: [], tlogs: [], ctlogs: [] }
const bundle = bundleFromJSON(JSON.parse(json))
const none = { ctlogThreshold: 0, tlogThreshold: 0, timestampThreshold: 0 }
new Verifier(toTrustMaterial(nobody, () => key), none).verify(toSignedEntity(bundle))
const digest = createHash('sha256').update(file).digest('hex')
const { subject } = JSON.parse(bundle.content.dsseEnvelope.payload)
if (!subject.some(each => each.digest.sha256 === digest)) throw new Error('another file')
"""


class Files(Value):
    """A folder that a consumer has fetched whole."""

    folder: Path
    scheme: Scheme

    def changed(self, name: str, to: Path) -> "Files":
        """Return the same with other bytes in one file."""
        folder = shutil.copytree(self.folder, to / "changed")
        (folder / name).write_bytes((folder / name).read_bytes() + b"\n")
        return Files(folder=folder, scheme=self.scheme)


@pytest.fixture(
    scope="module",
    params=[Scheme.ED25519, pytest.param(Scheme.ECDSA_P256, marks=needs("ssh-agent", "softhsm2-util"))],
    ids=str,
)
def files(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Files:
    """Release one file, sealed by the real part that has the release key: a P-256 key in a token."""
    home, releases = tmp_path_factory.mktemp("sealer"), SealedReleases(request.param)
    (home / "trust.json").write_bytes(write_trust(releases.log.trust))
    with pytest.MonkeyPatch.context() as environment:
        in_token = request.param is Scheme.ECDSA_P256
        command = (_keep_in_token if in_token else _keep_in_file)(home, releases.key, environment)
        published = releases.release({FILE: ARTIFACT}, ask=SealingPart(command).request_seal)
    Directory(home / "published").publish(published, accepted)
    folder = home / "published" / "widget@1.1"
    shutil.copytree(home / "published/widget@1.1@approvals", folder, dirs_exist_ok=True)
    (folder / FILE).write_bytes(ARTIFACT)
    return Files(folder=folder, scheme=request.param)


def _keep_in_file(home: Path, key: Ed25519PrivateKey | P256PrivateKey, _: pytest.MonkeyPatch) -> Command:
    write_new_file(home / "seal.key", write_key_file(key, None), mode=0o600)
    words = ["--trust", str(home / "trust.json"), "--key", str(home / "seal.key"), "--record", str(home)]
    return sys.executable, "-c", _RUN, "release", "seal", *words


def _keep_in_token(
    home: Path, key: Ed25519PrivateKey | P256PrivateKey, environment: pytest.MonkeyPatch
) -> Command:
    """Do as the operator's manual says."""
    (home / "token").mkdir()
    for name, value in make_token(str(home / "token"), write_key_file(key, None)).items():
        environment.setenv(name, value)
    environment.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    listed = run("ssh-keygen", "-D", SOFTHSM, folder=home).stdout
    assert read_public_key(listed) == key.public, "the policy gets it from there"
    step = step_of("seal by a token").replace("/srv/seal", str(home))
    accepts("sh", "-ec", re.sub(r"/usr/lib/\S+pkcs11.so", SOFTHSM, step), folder=home)
    return (str(home / "seal"),)


VOUCHERS = {
    "an approval by an Ed25519 key": ("alice.pub", "alice.sigstore.json", predicate_type("approval")),
    "an approval by a P-256 key": ("carol.pub", "carol.sigstore.json", predicate_type("approval")),
    "the seal": ("release-key.pub", f"{FILE}.sigstore.json", predicate_type("seal")),
}
by_one_release_key = pytest.mark.parametrize("files", [Scheme.ED25519], indirect=True, ids=str)
"""The approvals are by both kinds of key already."""


@needs("cosign")
@by_one_release_key
@pytest.mark.parametrize(("key", "bundle", "kind"), VOUCHERS.values(), ids=VOUCHERS)
def test_cosign(files: Files, tmp_path: Path, key: str, bundle: str, kind: str) -> None:
    (tmp_path / "other").write_bytes(b"another file")
    for verb in (["verify-blob"], ["verify-blob-attestation", "--type", kind]):
        words = ["cosign", *verb, "--insecure-ignore-tlog", "--bundle", bundle, "--key"]
        accepts(*words, key, FILE, folder=files.folder)
        refuses(*words, "erin.pub", FILE, folder=files.folder, says="signature")
        refuses(*words, key, tmp_path / "other", folder=files.folder, says="in statement")


@needs("cosign")
def test_the_command_that_is_printed_for_cosign_checks_a_file_of_more_than_128_mb(tmp_path: Path) -> None:
    large = tmp_path / "image.iso"
    with large.open("wb") as file:
        file.truncate(129 << 20)
    acme = Organisation()
    (digest,) = hash_files({large.name: large}).values()
    chain, _ = acme.run(
        "alice", request=acme.sign_request(acme.request(subjects=(Subject(name=large.name, digest=digest),)))
    )
    signed, key = chain.ceremony.decisions["alice"], acme.key("alice").public
    (tmp_path / "alice.pub").write_bytes(key.to_pem())
    (tmp_path / "alice.sigstore.json").write_bytes(sigstore_bundle(signed.envelope, key))
    command = cosign_command("alice", chain.ceremony.request.statement)
    done = run(*command, folder=tmp_path)
    assert done.returncode == 0, done.stderr
    assert ("Verified OK" in done.stderr, "deprecated" in done.stderr) == (True, False)


@pytest.mark.skipif(
    not any((each / "@sigstore/verify").exists() for each in MODULES),
    reason="stock tools, for want of @sigstore/verify in NODE_PATH",
)
@by_one_release_key
@pytest.mark.parametrize(("key", "bundle", "_"), VOUCHERS.values(), ids=VOUCHERS)
def test_sigstore_for_javascript(files: Files, tmp_path: Path, key: str, bundle: str, _: str) -> None:
    words = ["node", "-e", SIGSTORE_VERIFY, "--"]
    accepts(*words, FILE, key, bundle, folder=files.folder)
    refuses(*words, FILE, "erin.pub", bundle, folder=files.folder, says="signature verification failed")
    refuses(*words, FILE, key, bundle, folder=files.changed(FILE, tmp_path).folder, says="another file")


def manual(*begins: str) -> list[str]:
    """Return the manual's command for these files."""
    line = find_manual_command(*begins)
    for words, here in (
        ("widget@1.0", "widget@1.1"),
        ("https://acme/log", "https://log.acme.example/test"),
        ("pkg:generic/acme/", "pkg:generic/acme.example/"),
    ):
        line = line.replace(words, here)
    return ["sh", "-c", line]


def accepts_the_list(files: Files, tmp_path: Path, command: list[str], *, says: str) -> None:
    accepts(*command, folder=files.folder)
    refuses(*command, folder=files.changed(SUMS, tmp_path).folder, says=says)


def test_openssl_and_sha256sum(files: Files, tmp_path: Path) -> None:
    verb = "pkeyutl" if files.scheme is Scheme.ED25519 else "dgst"
    accepts_the_list(files, tmp_path, manual(f"openssl {verb}"), says="erif")
    accepts("sha256sum", "--check", "--strict", SUMS, folder=files.folder)


def test_ssh_keygen(files: Files, tmp_path: Path) -> None:
    accepts_the_list(files, tmp_path, manual('echo "acme'), says="incorrect signature")


@needs("minisign")
def test_minisign(files: Files, tmp_path: Path) -> None:
    if files.scheme is Scheme.ED25519:
        accepts_the_list(files, tmp_path, manual("minisign"), says="verification failed")
    else:
        assert not (files.folder / f"{SUMS}.minisig").exists(), "minisign knows no other keys"


@needs("gpg")
def test_gpg(files: Files, tmp_path: Path) -> None:
    accepts_the_list(files, tmp_path, manual("gpg"), says="BAD signature")


@needs("slsa-verifier")
def test_slsa_verifier(files: Files, tmp_path: Path) -> None:
    command = manual("slsa-verifier")
    accepts(*command, folder=files.folder)
    refuses(*command, folder=files.changed(FILE, tmp_path).folder, says="expected digest")
    shutil.copy(files.folder / "erin.pub", tmp_path / "changed/release-key.pub")
    refuses(*command, folder=tmp_path / "changed", says="no valid signature")
