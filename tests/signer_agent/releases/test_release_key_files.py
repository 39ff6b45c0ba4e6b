# SPDX-License-Identifier: Apache-2.0
"""``fetch`` saves only the signature files that the policy's release key made for the release."""

from collections.abc import Mapping

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.release_key.signatures import files_of, messages_of, public_files
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, subject
from tests.harness.keys import secret
from tests.release_key.harness import listing

pytestmark = [pytest.mark.slow, pytest.mark.policy(release_keys=listing())]


def signed_by(label: str, people: CliOrg, request: Request) -> dict[str, bytes]:
    """Return the files that a coordinator publishes if this key signs the request."""
    key, policy = secret(label), people.org.state.policy
    signatures = {message: key.sign(message) for message in messages_of("acme", request, policy, key.public)}
    return files_of("acme", request, policy, key.public, signatures)


def serve(people: CliOrg, files: Mapping[str, bytes]) -> None:
    sidecars = tuple((f"signatures/{name}", data) for name, data in files.items())
    people.link.change_published = lambda honest: replace(honest, beside=sidecars)


def read_files(people: CliOrg, directory: str = "widget@1.0.signatures") -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in people.directory.glob(f"{directory}/*")}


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
    assert people.run("rita", "fetch widget@1.0 --public-key", exit_code=None).code == "coordinator.response"


def test_fetch_saves_neither_a_public_key_nor_checksums_that_the_coordinator_added(people: CliOrg) -> None:
    honest = signed_by("release", people, people.org.release())
    serve(people, {**honest, "release-key.asc": b"forged", "SHA256SUMS": b"forged"})
    people.run("rita", "fetch widget@1.0")
    assert b"forged" not in read_files(people).values()
    del honest["raw-signatures.json"]
    assert read_files(people) == honest


def test_fetch_saves_the_public_key_only_on_request(people: CliOrg) -> None:
    request = people.org.release()
    unsigned = people.run("rita", "fetch widget@1.0 --public-key", exit_code=2)
    assert "No release key has signed widget 1.0" in unsigned.text
    serve(people, signed_by("release", people, request))
    people.run("rita", "fetch widget@1.0 --to site")
    assert not [*people.directory.glob("site/**/acme.*")]
    people.run("rita", "fetch widget@1.0 --public-key --to keys")
    assert read_files(people, "keys") == public_files("acme", secret("release"))
