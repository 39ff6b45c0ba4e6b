# SPDX-License-Identifier: Apache-2.0
"""The key that vouches for an enrollment must be exactly the key of the invitation."""

from quorumseal.proofs.signatures.keys import HybridPrivateKey
from tests.harness.grpc_org import GrpcOrg, enrollment_of, error_of
from tests.harness.keys import second_secret


def test_a_key_that_only_has_the_id_of_an_invitation_enrolls_nobody(grpc_org: GrpcOrg) -> None:
    invitation = grpc_org.invite("erin")
    lookalike = HybridPrivateKey(invitation.key, second_secret("mallory"))
    transport = grpc_org.link("dan")

    error = error_of(transport.enroll, enrollment_of("erin", lookalike))

    assert error.code == "enrollment.unauthorized"
    assert transport.get_pending().invited == ("erin",)
