# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.frozen import replace
from quorumseal.rpc.invitations import Invitation, certificate_fingerprint, read_invitation
from tests.harness.grpc_org import TLS, error_of

SECRET = "AAECAwQFBgcICQoLDA0ODw"
INVITATION = Invitation(name="alice", organization="acme", address="a.example:7443", code=bytes(range(16)))


def test_an_invitation_round_trips_and_its_key_depends_on_the_name_and_organization() -> None:
    assert str(INVITATION) == f"alice@acme@a.example:7443/{SECRET}"
    longer = replace(INVITATION, address="a.example:1,[::1]:2", fingerprint=bytes(16))
    assert [read_invitation(f" {invitation}\n") for invitation in (INVITATION, longer)] == [
        INVITATION,
        longer,
    ]
    others = replace(INVITATION, name="bob"), replace(INVITATION, organization="other")
    assert len({invitation.key.public for invitation in (INVITATION, longer, *others)}) == 3


@pytest.mark.parametrize(
    "line",
    [
        f"acme@a.example:7443/{SECRET}",
        f"Alice@acme@a.example:7443/{SECRET}",
        f"alice@acme@a.example/{SECRET}",
        f"alice@acme@a.example:65536/{SECRET}",
        f"alice@acme@unix:x:1/{SECRET}",
        f"alice@acme@a:1, b:2/{SECRET}",
        f"alice@acme@a.example:7443/{SECRET[:-1]}",
        f"alice@acme@a.example:7443/{SECRET[:-1]}x",
        f"alice@acme@a.example:7443/{SECRET}AAAA",
    ],
)
def test_a_malformed_invitation_is_refused_without_being_echoed(line: str) -> None:
    error = error_of(read_invitation, line)
    assert error.code == "invitation.malformed"
    assert error.facts == {}


def test_the_fingerprint_of_a_chain_is_that_of_its_first_certificate() -> None:
    assert certificate_fingerprint(TLS.certificate * 2) == certificate_fingerprint(TLS.certificate)
    assert error_of(certificate_fingerprint, TLS.key).code_and_cause == "settings.unusable certificate"
