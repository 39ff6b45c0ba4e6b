# SPDX-License-Identifier: Apache-2.0
"""Tests that the signing host verifies each new policy, and that agents verify the host's receipt."""

from collections.abc import Callable
from pathlib import Path

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.release_key.policy_receipts import Receipts, fetch_unconfirmed_keys, sign_receipt
from quorumseal.replay.policy_lookup import load_policy
from signer_agent.release_key.signing_host import STATE_FILE_NAME, adopt_policy
from tests.harness.documents import signer
from tests.harness.grpc_org import error_of
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg
from tests.harness.keys import key, secret
from tests.release_key.harness import RULES, ReleaseKeyHarness, listing

ROOT_WITHOUT_FOUNDERS = replace(
    ROOT, signers=tuple(signer(name, "root") for name in ("carol", "dan", "rita"))
)


def signed_policy(org: InMemoryOrg) -> SignedPolicy:
    return load_policy(org.store, org.state.policy.digest).signed


def test_former_administrators_cannot_change_the_signing_host_policy_after_a_root_change(
    tmp_path: Path,
) -> None:
    keeper, forgers = ReleaseKeyHarness(tmp_path), InMemoryOrg(release_keys=listing(), rules=RULES)
    keeper.org.change("alice bob carol dan", ROOT_WITHOUT_FOUNDERS)
    assert adopt_policy(signed_policy(keeper.org), tmp_path) == keeper.org.state.policy
    memory = (tmp_path / STATE_FILE_NAME).read_bytes()

    forgers.change(signers=(*POLICY.signers, signer("mallory", "engineering")))

    assert error_of(adopt_policy, signed_policy(forgers), tmp_path).code == "root.not_pinned"
    assert (tmp_path / STATE_FILE_NAME).read_bytes() == memory


def test_the_signing_host_refuses_an_older_policy_and_one_without_an_administrator_quorum(
    tmp_path: Path,
) -> None:
    keeper = ReleaseKeyHarness(tmp_path)
    older = signed_policy(keeper.org)
    keeper.org.change()
    newer = signed_policy(keeper.org)
    partly_signed = replace(newer, policy=replace(newer.policy, signatures=newer.policy.signatures[:1]))
    assert error_of(adopt_policy, partly_signed, tmp_path).code == "root.quorum"
    adopt_policy(newer, tmp_path)
    assert error_of(adopt_policy, older, tmp_path).code == "policy.too_old"


def answering(receipt: Envelope) -> Callable[[str, bytes], bytes]:
    return lambda *_: canonical_json(Receipts(receipts=(receipt,)).to_json())


def refusing(*_: object) -> bytes:
    raise QuorumsealError("service.unknown")


@pytest.mark.parametrize("answer", ["older policy", "another key", "garbage", "error"])
def test_a_hostile_coordinator_cannot_claim_that_the_signing_host_has_the_policy(answer: str) -> None:
    org = InMemoryOrg(release_keys=listing())
    older = sign_receipt(org.state.policy.digest, secret("release"))
    org.change()
    active = org.state.policy.digest
    calls: dict[str, Callable[[str, bytes], bytes]] = {
        "older policy": answering(older),
        "another key": answering(sign_receipt(active, secret("log"))),
        "garbage": lambda *_: b"{}",
        "error": refusing,
    }
    assert fetch_unconfirmed_keys(calls[answer], org.state) == [key("release")]
    honest = answering(sign_receipt(active, secret("release")))
    assert fetch_unconfirmed_keys(honest, org.state) == []
