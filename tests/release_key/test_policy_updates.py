# SPDX-License-Identifier: Apache-2.0
"""Tests that the signing host verifies each new policy, and that agents verify the host's receipt."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.release_key.policy_receipts import fetch_unconfirmed_keys, sign_receipt
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.rpc.transport import ReleaseKeyStatus, Transport
from signer_agent.release_key.signing_host import STATE_FILE_NAME, adopt_policy
from tests.harness.documents import signer
from tests.harness.grpc_org import error_of
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg
from tests.harness.key_shares import with_threshold_keys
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
    keeper = ReleaseKeyHarness(tmp_path)
    forgers = InMemoryOrg(release_keys=listing(), rules=RULES)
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


def answering(*receipts: Envelope) -> Transport:
    status = ReleaseKeyStatus(receipts=receipts, certificates={}, waiting={})
    return Mock(get_release_key_status=Mock(return_value=status))


def failing(code: str) -> Transport:
    return Mock(get_release_key_status=Mock(side_effect=QuorumsealError(code)))


@pytest.mark.parametrize("answer", ["older policy", "another key", "nothing", "garbage", "error"])
def test_a_hostile_coordinator_cannot_claim_that_the_signing_host_has_the_policy(answer: str) -> None:
    org = InMemoryOrg(release_keys=listing())
    older = sign_receipt(org.state.policy.digest, secret("release"))
    org.change()
    active = org.state.policy.digest
    calls = {
        "older policy": answering(older),
        "another key": answering(sign_receipt(active, secret("log"))),
        "garbage": failing("coordinator.response"),
        "nothing": answering(),
        "error": failing("service.unknown"),
    }
    assert fetch_unconfirmed_keys(calls[answer], org.state) == [key("release")]
    honest = answering(sign_receipt(active, secret("release")))
    assert fetch_unconfirmed_keys(honest, org.state) == []


def test_a_threshold_key_needs_no_receipt_but_the_signing_host_of_another_product_does() -> None:
    shared = with_threshold_keys(gadget="dan rita")
    org = InMemoryOrg(notes=shared["notes"], release_keys=(*shared["release_keys"], *listing()), rules=RULES)
    assert fetch_unconfirmed_keys(answering(), org.state) == [key("release")]
