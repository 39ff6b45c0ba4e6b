# SPDX-License-Identifier: Apache-2.0
"""Tests the signing host against an attacker who controls the coordinator and the log's key."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject, read_file, write_file
from quorumseal.kernel.verifier import Bundle
from quorumseal.release_key.signatures import RELEASED_FILES, RELEASED_IMAGE, messages_of
from quorumseal.release_key.signing_protocol import SignRequest
from quorumseal.rules.bundle_verification import verify_whole_release
from signer_agent.release_key.signing_host import create_host_state, read_host_state
from tests.harness.documents import MINUTE, need, revoked_keys, subject
from tests.harness.grpc_org import error_of
from tests.harness.in_memory_org import POLICY, ROOT, SETTINGS, InMemoryOrg
from tests.release_key.harness import IMAGE, RULES, ReleaseKeyHarness, listing

WITHOUT_DAN = tuple(signer for signer in POLICY.signers if signer.name != "dan")


@pytest.fixture
def keeper(tmp_path: Path) -> ReleaseKeyHarness:
    return ReleaseKeyHarness(tmp_path)


def error(keeper: ReleaseKeyHarness, question: SignRequest) -> str:
    return error_of(keeper.sign, question).code_and_cause


def changing(**changes: Any) -> Callable[[InMemoryOrg], object]:
    def change(org: InMemoryOrg) -> None:
        org.change(**changes)
        org.cosign_checkpoint()

    return change


def test_a_release_with_an_approval_missing_gets_no_signature(keeper: ReleaseKeyHarness) -> None:
    question = keeper.question(keeper.org.release())
    bundle = read_file(question.bundle, Bundle)
    request, first, _, commit = bundle.entries
    short = replace(bundle, entries=(request, first, replace(commit, previous=first.digest)))
    assert error(keeper, replace(question, bundle=write_file(short))) == "quorum.short"
    assert keeper.sign(question)


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"product": "gadget"}, "release_key.not_allowed product"),
        ({"action": "break-glass"}, "release.provisional"),
        ({"action": "revoke"}, "release.other"),
        ({"action": "hold"}, "release.other"),
    ],
)
def test_the_host_signs_only_fully_approved_releases_of_its_own_products(
    keeper: ReleaseKeyHarness, changes: dict[str, Any], code: str
) -> None:
    if code == "release.other":
        keeper.org.release()
    assert error(keeper, keeper.question(keeper.org.release(**changes))) == code


@pytest.mark.parametrize("product", ["widget", "gadget"])
def test_a_key_that_an_older_policy_gives_to_two_products_signs_nothing(
    keeper: ReleaseKeyHarness, product: str
) -> None:
    """Otherwise, a requester of gadget would get a signature for an image in widget's repository."""
    changing(release_keys=listing(products="widget gadget"))(keeper.org)
    question = keeper.question(keeper.org.release(product=product, artifacts=(IMAGE,)))
    assert error(keeper, question) == "release_key.not_allowed product"
    commit = verify_whole_release(question.bundle, keeper.org.trust, status=None, at=keeper.org.now)
    assert commit.ceremony.request.product == product  # The bundle itself still verifies.


def test_the_published_files_include_the_raw_signatures_but_no_public_key(keeper: ReleaseKeyHarness) -> None:
    files = keeper.files(keeper.org.release(artifacts=(IMAGE, subject())))
    assert files.keys() == {
        *("SHA256SUMS", "SHA256SUMS.asc", "SHA256SUMS.sig", "SHA256SUMS.ssh.sig"),
        *("files.sigstore.json", "images.json", "raw-signatures.json", "vsa.intoto.jsonl"),
    }


def test_a_break_glass_release_is_signed_once_it_is_ratified(keeper: ReleaseKeyHarness) -> None:
    keeper.org.release(action="break-glass")
    assert "SHA256SUMS.asc" in keeper.files(keeper.org.release())


def test_a_demo_gets_no_signature(tmp_path: Path) -> None:
    keeper = ReleaseKeyHarness(tmp_path, notes=replace(SETTINGS, demo=True).to_json())
    assert error(keeper, keeper.question(keeper.org.release())) == "release_key.not_allowed demo"


def test_a_release_of_another_organization_gets_no_signature(keeper: ReleaseKeyHarness) -> None:
    other = InMemoryOrg(replace(ROOT, quorum=(need("root", 3),)), release_keys=listing())
    asked = other.release()
    assert (
        error(keeper, SignRequest(bundle=other.bundle(asked), status=other.status_file()))
        == "root.not_pinned"
    )


@pytest.mark.parametrize(
    ("since", "code"),
    [
        (lambda org: org.release(action="revoke"), "release.revoked"),
        (lambda org: org.release(action="hold"), "release.held"),
        (changing(signers=WITHOUT_DAN, revoked_keys=revoked_keys("dan")), "release.revoked_key"),
        (changing(signers=WITHOUT_DAN), "release_key.outdated"),
        (changing(rules=(replace(RULES[0], quorum=(need("security", 2),)),)), "release_key.outdated"),
        (changing(release_keys=()), "release_key.not_allowed product"),
        (changing(release_keys=(), revoked_keys=revoked_keys("release")), "release_key.not_allowed product"),
        (changing(release_keys=listing("release/2")), "release_key.not_allowed product"),
    ],
)
def test_a_release_that_is_no_longer_valid_is_not_signed_even_with_an_older_status_file(
    keeper: ReleaseKeyHarness, since: Callable[[InMemoryOrg], object], code: str
) -> None:
    asked = keeper.org.release(by="alice dan")
    before = keeper.question(asked)
    assert keeper.sign(before)
    since(keeper.org)
    assert error(keeper, keeper.question(asked)) == code
    assert error(keeper, before) in (code, "policy.too_old")


@pytest.mark.parametrize("artifacts", [(subject(),), (IMAGE,), (IMAGE, subject("notes.txt", b"notes"))])
def test_bytes_that_were_revoked_under_another_version_are_not_signed(
    keeper: ReleaseKeyHarness, artifacts: tuple[Subject, ...]
) -> None:
    asked = keeper.org.release(artifacts=artifacts)
    assert keeper.files(asked)
    for action in ("release", "revoke"):
        keeper.org.release("2.0", action, artifacts=artifacts[:1])
    assert error(keeper, keeper.question(asked)) == "release.revoked"


def test_signing_needs_a_status_that_lists_the_release_and_was_witnessed_within_two_hours(
    keeper: ReleaseKeyHarness,
) -> None:
    org = keeper.org
    org.cosign_checkpoint()
    earlier = org.status_file()
    asked = org.release()
    assert error(keeper, replace(keeper.question(asked), status=earlier)) == "release.unlisted"
    org.wait(121 * MINUTE)
    assert error(keeper, keeper.question(asked)) == "status.stale"
    with org.step() as state_machine:
        state_machine.refresh_status(60 * MINUTE)
    assert error(keeper, keeper.question(asked)) == "status.stale"
    org.cosign_checkpoint()
    assert keeper.sign(keeper.question(asked))


def test_a_former_quorum_gets_signatures_until_the_host_has_seen_the_next_policy(
    keeper: ReleaseKeyHarness,
) -> None:
    """This is a known limitation, which the manual describes."""
    fork = InMemoryOrg(release_keys=listing(), rules=RULES)
    asked = fork.release("6.6", by="alice dan")
    forged = SignRequest(bundle=fork.bundle(asked), status=fork.status_file())
    changing(signers=WITHOUT_DAN, revoked_keys=revoked_keys("dan"))(keeper.org)
    assert keeper.sign(forged)
    assert keeper.files(keeper.org.release())
    assert error(keeper, forged) == "policy.too_old"


def test_the_contents_of_an_artifact_are_never_signed_directly_even_if_it_is_named_sha256sums(
    keeper: ReleaseKeyHarness,
) -> None:
    """A signed artifact with release notes could once be passed off as the list of files."""
    notes = b"0" * 64 + b"  widget.tar.gz\n"
    asked = keeper.org.release(artifacts=(subject("Release", notes), subject("SHA256SUMS", notes)))
    assert not any(notes in message for message in messages_of("acme", asked, POLICY, keeper.key.public))
    assert [line[66:] for line in keeper.files(asked)["SHA256SUMS"].splitlines()] == [
        b"Release",
        b"SHA256SUMS",
    ]


def test_a_file_name_that_could_inject_a_line_or_option_into_sha256sums_is_refused(
    keeper: ReleaseKeyHarness,
) -> None:
    for name in ("-", "a\u2028b", "*widget"):
        with pytest.raises(QuorumsealError, match=r"request\.file_name"):
            messages_of("acme", keeper.org.draft(artifacts=(subject(name),)), POLICY, keeper.key.public)


def test_a_file_with_the_bytes_of_a_manifest_is_never_signed_as_an_image(keeper: ReleaseKeyHarness) -> None:
    as_file = keeper.org.release(artifacts=(replace(IMAGE, uri=None),))
    as_image = keeper.org.release("2.0", artifacts=(IMAGE,))
    for asked, said, unsaid in (
        (as_file, RELEASED_FILES, b"container image"),
        (as_image, RELEASED_IMAGE, b"-files"),
    ):
        signed = b"".join(messages_of("acme", asked, POLICY, keeper.key.public))
        assert said.encode() in signed
        assert unsaid not in signed
    assert "images.json" not in keeper.files(as_file)
    [image] = json.loads(keeper.files(as_image)["images.json"])["images"]
    identity = json.loads(image["signatures"][0]["payload"])["critical"]["identity"]
    assert identity == {"docker-reference": "registry.acme.example/widget:1.0"}


def test_the_key_signs_nothing_under_settings_that_this_version_cannot_read(
    keeper: ReleaseKeyHarness,
) -> None:
    request = keeper.org.release()
    keeper.org.change_by_newer_version()
    keeper.org.cosign_checkpoint()
    assert error(keeper, keeper.question(request)) == "policy.unreadable"


def test_a_host_that_requires_post_quantum_proofs_adopts_no_classical_policy(
    keeper: ReleaseKeyHarness,
) -> None:
    trust = replace(keeper.org.trust, post_quantum_required=True)
    create_host_state(keeper.directory, trust)
    assert error(keeper, keeper.question(keeper.org.release())) == "release.not_post_quantum"
    assert read_host_state(keeper.directory).trust == trust
