# SPDX-License-Identifier: Apache-2.0
"""Commands save only the signature files and public key files that the policy's release key made."""

from base64 import b64encode
from collections.abc import Mapping

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.release_key.signatures import certificate_message, files_of, messages_of, public_files
from signer_agent.release_key.threshold.share_files import ShareFiles
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, subject
from tests.harness.key_shares import shared_public_key, sign_with_shares, stored_share, with_threshold_keys
from tests.harness.keys import secret
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow
with_signing_host = pytest.mark.policy(release_keys=listing())
HOLDERS = "dan rita"


def signed_by(label: str, people: CliOrg, request: Request) -> dict[str, bytes]:
    """Return the files that a coordinator publishes if this key signs the request."""
    key = secret(label)
    policy = people.org.state.policy
    signatures = {message: key.sign(message) for message in messages_of("acme", request, policy, key.public)}
    return files_of("acme", request, policy, key.public, signatures)


def serve(people: CliOrg, files: Mapping[str, bytes]) -> None:
    people.link.change_published = lambda honest: replace(honest, raw_signatures=files["raw-signatures.json"])


def read_files(people: CliOrg, directory: str = "widget@1.0.signatures") -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in people.directory.glob(f"{directory}/*")}


@with_signing_host
@pytest.mark.parametrize(("label", "version"), [("mallory", "1.0"), ("release", "0.9")])
def test_fetch_refuses_the_signatures_of_another_key_or_another_release(
    people: CliOrg, label: str, version: str
) -> None:
    requests = {
        "0.9": people.org.release("0.9", artifacts=(subject(content=b"old"),)),
        "1.0": people.org.release(),
    }
    serve(people, signed_by(label, people, requests[version]))
    fetched = people.run("rita", "fetch widget@1.0", exit_code=None)
    assert [path.name for path in people.directory.iterdir()] == [ARTIFACT]
    assert fetched.code == "coordinator.response"


@with_signing_host
def test_fetch_rebuilds_the_signature_files_from_the_raw_signatures(people: CliOrg) -> None:
    honest = signed_by("release", people, people.org.release())
    serve(people, honest)
    people.run("rita", "fetch widget@1.0")
    assert read_files(people) == honest


@pytest.mark.policy.with_args(**with_threshold_keys(widget=HOLDERS))
def test_accept_writes_public_key_files_only_with_the_keys_own_certificate_signature(people: CliOrg) -> None:
    home = people.agent_factory.home("dan")
    public = shared_public_key(HOLDERS)
    ShareFiles(home).add_share(stored_share("dan"))
    people.run("dan", "release-key accept", "yes")

    def accept_with(signature: bytes) -> dict[str, bytes]:
        certificates = {people.org.state.policy.release_keys[0].key.id: signature}
        people.link.release_key_status = replace(people.link.release_key_status, certificates=certificates)
        people.run("dan", "release-key accept")
        return {path.name: path.read_bytes() for path in home.directory.glob("public-keys/*/*")}

    mallory = secret("mallory")
    message = certificate_message("acme", public)
    for forged in (
        b"",
        mallory.sign(message),
        mallory.sign(certificate_message("acme", mallory.public)),
        sign_with_shares(HOLDERS, certificate_message("evil", public)),
    ):
        assert accept_with(forged) == {}
    written = accept_with(sign_with_shares(HOLDERS, message))
    assert written.keys() == public_files("acme", mallory).keys()
    assert b64encode(public.spki) in written["acme.pem"]
