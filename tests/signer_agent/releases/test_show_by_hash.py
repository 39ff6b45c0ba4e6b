# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal show`` with a file or a hash instead of a release."""

from hashlib import sha256
from pathlib import Path

from quorumseal.replay.log_state import revocations_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, names, subject

HASH = sha256(GOOD).hexdigest()


def test_a_file_or_its_hash_shows_the_release_once_it_is_approved(people: CliOrg) -> None:
    request = people.org.submit_request(artifacts=(subject(),))
    assert people.run("alice", f"show {ARTIFACT}", exit_code=None).code == "release.unknown"

    people.org.approve(request)
    people.org.cosign_checkpoint()
    for argument in ARTIFACT, HASH, f"sha256:{HASH.upper()}":
        assert "widget 1.0 is approved" in people.run("alice", f"show {argument}").text
    assert people.run("alice", f"show {HASH[:12]}", exit_code=None).code == "usage.arguments"


def test_a_file_in_several_releases_names_them_instead_of_choosing(people: CliOrg) -> None:
    for version in "1.0", "2.0":
        people.org.release(version, witness="carol", artifacts=(subject(),))
    answer = people.run("alice", f"show {HASH}", exit_code=2)
    assert "widget 2.0 and widget 1.0" in answer.text
    assert "widget 2.0 is approved" in people.paste("alice", answer).text


def test_a_revoked_file_does_not_get_the_status_of_its_replacement(people: CliOrg) -> None:
    org = people.org
    for action in "release", "revoke":
        org.release("1.0", action, witness="carol", artifacts=(subject(),))
    (revocation,) = revocations_of(org.state, org.store, "widget")
    org.release(witness="carol", artifacts=(subject(content=b"fixed"),), lifts=names(revocation.commit))
    assert people.run("alice", f"show {ARTIFACT}", exit_code=None).code == "release.revoked"


def test_a_file_that_is_named_like_a_release_or_hash_does_not_get_its_status(people: CliOrg) -> None:
    people.org.release(witness="carol", artifacts=(subject(),))

    for name in "widget@1.0", HASH:
        Path(name).write_text("Malware.")
        assert people.run("alice", f"show {name}", exit_code=2).code == "usage.arguments"
        assert people.run("alice", f"show ./{name}", exit_code=None).code == "release.unknown"
