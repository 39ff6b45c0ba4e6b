# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from coordinator.membership.operator_changes import withdraw
from coordinator.membership.store import INVITATION_LIFETIME
from quorumseal.frozen import replace
from quorumseal.rpc.grpc_client import fetch_certificate, fetch_needs_signing_key
from quorumseal.rules.proposals import open_enrollment
from quorumseal.statements.policy_settings import AgentKey
from tests.harness.documents import DAY, signer
from tests.harness.grpc_org import TLS, GrpcOrg, enrollment_of, error_of, now
from tests.harness.in_memory_org import POLICY, SETTINGS
from tests.harness.keys import key, secret
from tests.harness.waiting import eventually


def enrolled(served: GrpcOrg) -> list[tuple[str, object]]:
    found = map(open_enrollment, served.link("rita").get_pending().enrollments)
    return sorted(((enrollment.name, enrollment.key) for enrollment in found), key=str)


def may_call(served: GrpcOrg, who: str) -> bool:
    return served.api._membership.find_caller(secret(f"{who}/witness").public.raw) is not None


def test_an_invitation_enrolls_only_one_new_signer(database_url: str) -> None:
    with GrpcOrg(database_url) as served:
        invitation = served.invite("erin")
        assert fetch_certificate(invitation.address, invitation.fingerprint) == TLS.certificate
        assert fetch_needs_signing_key(invitation, TLS.certificate)
        assert served.link("dan").get_pending().invited == ("erin",)
        door = served.link(invitation.key)
        assert error_of(door.read_log, None, 0).code == "caller.not_allowed"

        for _ in range(2):
            door.enroll(enrollment_of("erin", invitation.key))
        assert served.link("erin").get_pending().invited == ()
        assert enrolled(served) == [("erin", key("erin"))]
        assert error_of(door.enroll, enrollment_of("erin/2", invitation.key)).code == "invitation.used"
        assert error_of(fetch_needs_signing_key, invitation, TLS.certificate).code == "invitation.used"


def withdraw_erin(served: GrpcOrg) -> None:
    with served.storage.writing() as transaction:
        assert withdraw(transaction, "erin")
        assert not withdraw(transaction, "erin")


@pytest.mark.parametrize("end", [withdraw_erin, lambda served: served.invite("erin")])
def test_withdrawing_or_replacing_an_invitation_invalidates_it_and_its_enrollment(
    served: GrpcOrg, end: Callable[[GrpcOrg], object]
) -> None:
    invitation = served.invite("erin", auditor=True)
    assert not fetch_needs_signing_key(invitation, TLS.certificate)
    envelope = enrollment_of("erin", invitation.key, key=None)
    served.link("dan").enroll(envelope)
    assert served.link("erin").read_log(None, 0).entries
    end(served)
    assert enrolled(served) == []
    assert error_of(served.link("erin").read_log, None, 0).code == "caller.unknown"
    assert error_of(served.link("dan").enroll, envelope).code == "invitation.withdrawn"


def test_an_invitation_expires_and_is_forgotten_later(served: GrpcOrg) -> None:
    expired = served.invite("erin", at=now() - INVITATION_LIFETIME)
    assert (
        error_of(served.link("dan").enroll, enrollment_of("erin", expired.key)).code == "invitation.expired"
    )
    assert served.link("dan").get_pending().invited == ()
    old = served.invite("fred", at=now() - 40 * DAY)
    served.link("dan").enroll(enrollment_of("dan/2", secret("dan")))
    assert error_of(fetch_needs_signing_key, old, TLS.certificate).code == "invitation.unknown"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"name": "alice"}, "enrollment.voucher"),
        ({"organization": "other"}, "enrollment.voucher"),
        ({"key": None}, "enrollment.keys"),
        ({"key": "alice"}, "key.taken"),
        ({"key": "log"}, "key.taken"),
        ({"key": "dan/2"}, "key.taken"),
        ({"agent_key": "dan/witness"}, "key.taken"),
    ],
)
def test_a_refused_enrollment_leaves_its_invitation_usable(
    served: GrpcOrg, changes: dict[str, Any], code: str
) -> None:
    invitation, transport = served.invite("erin"), served.link("dan")
    transport.enroll(enrollment_of("dan/2", secret("dan")))
    assert error_of(transport.enroll, enrollment_of("erin", invitation.key, **changes)).code == code
    transport.enroll(enrollment_of("erin", invitation.key))


@pytest.mark.parametrize("voucher", ["alice", "dan/witness", "mallory"])
def test_only_a_signers_own_signing_key_can_authorize_their_replacement_key(
    served: GrpcOrg, voucher: str
) -> None:
    error = error_of(served.link("dan").enroll, enrollment_of("dan/2", secret(voucher)))
    assert error.code == "enrollment.voucher"


def test_an_enrollment_is_invalidated_when_it_is_replaced_or_its_authorizing_key_is_blocked(
    served: GrpcOrg,
) -> None:
    transport = served.link("dan")
    transport.enroll(enrollment_of("carol/1", secret("carol"), agent_key="carol/witness"))
    transport.enroll(enrollment_of("carol/2", secret("carol")))
    assert enrolled(served) == [("carol", key("carol/2"))]
    assert not may_call(served, "carol/2")
    served.block("carol", "alice bob")
    assert enrolled(served) == []
    assert error_of(served.link("carol").get_attachments, [key("log").id]).code == "key.blocked"
    assert error_of(transport.enroll, enrollment_of("carol/3", secret("carol"))).code == "key.blocked"


def test_the_second_block_vote_activates_an_invitation_and_a_third_does_not_replace_it(
    served: GrpcOrg,
) -> None:
    transport = served.link("rita")
    for name in "alice", "bob", "dan":
        served.block("carol", name, invitation=key(f"{name}/invitation"))
    assert (
        error_of(transport.enroll, enrollment_of("carol/2", secret("alice/invitation"))).code
        == "enrollment.voucher"
    )
    assert error_of(transport.enroll, enrollment_of("carol", secret("bob/invitation"))).code == "key.blocked"
    assert transport.get_pending().invited == ("carol",)
    served.link(secret("bob/invitation")).enroll(enrollment_of("carol/2", secret("bob/invitation")))
    transport.enroll(enrollment_of("carol/false", secret("dan/invitation")))
    assert {listed for _, listed in enrolled(served)} == {key("carol/2"), key("carol/false")}

    served.block("dan", "alice bob")
    assert enrolled(served) == [("carol", key("carol/2"))]
    assert (may_call(served, "carol/2"), may_call(served, "carol/false")) == (True, False)


def test_reenrolling_a_listed_key_is_pending_only_if_the_agent_key_is_new(served: GrpcOrg) -> None:
    transport = served.link("rita")
    transport.enroll(enrollment_of("dan", served.invite("dan").key))
    assert enrolled(served) == []
    transport.enroll(enrollment_of("dan", served.invite("dan").key, agent_key="dan/2/witness"))
    assert (enrolled(served), may_call(served, "dan/2")) == ([("dan", key("dan"))], True)


def test_a_removed_signer_cannot_regain_access_by_replaying_their_enrollment(served: GrpcOrg) -> None:
    transport, invitation = served.link("dan"), served.invite("erin")
    transport.enroll(enrollment_of("erin", invitation.key))
    transport.put_proposal(served.propose(expires=now() + DAY))
    assert (enrolled(served), may_call(served, "erin")) == ([("erin", key("erin"))], True)

    settings = replace(SETTINGS, agents=(*SETTINGS.agents, AgentKey(name="erin", key=key("erin/witness"))))
    transport.put_proposal(
        served.propose(signers=(*POLICY.signers, signer("erin", "security")), notes=settings.to_json())
    )
    assert (enrolled(served), may_call(served, "erin")) == ([], True)

    transport.put_proposal(served.propose(signers=POLICY.signers, notes=SETTINGS.to_json()))
    transport.enroll(enrollment_of("erin", invitation.key))
    assert (enrolled(served), may_call(served, "erin")) == ([], False)


@pytest.mark.slow
def test_withdrawing_an_invitation_also_refuses_the_invitees_waiting_rpc(served: GrpcOrg) -> None:
    served.link("dan").enroll(enrollment_of("erin", served.invite("erin").key))
    erin, origin = served.link("erin"), served.state.policy.log.origin
    with ThreadPoolExecutor() as pool:
        page = pool.submit(erin.read_log, origin, served.state.size, wait_seconds=60)
        eventually(lambda: served.api.calls_in_progress)
        withdraw_erin(served)
        eventually(lambda: not may_call(served, "erin"))
        served.submit_request()
        assert error_of(page.result).code == "caller.unknown"


@pytest.mark.parametrize("is_replaced", [False, True])
def test_an_enrollment_is_dropped_when_its_sponsors_key_is_blocked_or_replaced(
    served: GrpcOrg, is_replaced: bool
) -> None:
    served.block("carol", "alice dan", invitation=key("thief/invitation"))
    served.link("rita").enroll(enrollment_of("carol/false", secret("thief/invitation")))
    assert may_call(served, "carol/false")
    if is_replaced:
        signers = tuple(
            signer("dan/2", "security") if listed_signer.name == "dan" else listed_signer
            for listed_signer in POLICY.signers
        )
        served.link("rita").put_proposal(served.propose(signers=signers))
    else:
        served.block("dan", "alice bob", keys=frozenset({key("dan").id, key("dan/witness").id}))
    assert (enrolled(served), may_call(served, "carol/false")) == ([], False)
