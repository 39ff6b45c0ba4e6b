# SPDX-License-Identifier: Apache-2.0
"""Tests that a hostile coordinator cannot make a holder sign a release that the holder's owner has vetoed."""

from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.agents import branch_of, code_of
from tests.harness.documents import DAY, rejection, signer, subject
from tests.harness.three_role_org import ThreeRoleOrg
from tests.release_key.threshold.harness import HolderHarness

pytestmark = pytest.mark.slow
REJECT = "reject widget@1.0 --reason Backdoor. --yes"


@pytest.fixture
def site(new_site: HolderHarness, monkeypatch: pytest.MonkeyPatch) -> HolderHarness:
    """Return an organization whose holders are eng-1 and the computer of bea, who has a veto."""
    clock = SimpleNamespace(now=lambda _: new_site.org.now)  # ``reject`` would read the real clock.
    monkeypatch.setattr("signer_agent.signing.statements.datetime", clock)
    monkeypatch.setattr(new_site.link, "take", new_site.org.submit)
    new_site.list_key([new_site.create_share(name) for name in ("bea", "eng-1")])
    new_site.accept("bea", "eng-1")
    return new_site


def drop_veto(site: HolderHarness) -> Envelope:
    """Have bea veto the open request, and return the veto, which the coordinator keeps out of the log."""
    dropped = list[Envelope]()
    site.link.take = dropped.append
    assert site.cli.run("bea", REJECT, exit_code=None).code == "log.withheld"
    return dropped[0]


def refusal(site: HolderHarness, request: Request, name: str = "bea") -> str | None:
    return code_of(partial(site.holder(name).answer, site.task(request)))


def check_is_refused_until_the_named_file_is_deleted(site: HolderHarness, request: Request) -> None:
    with pytest.raises(QuorumsealError) as refused:
        site.holder("bea").answer(site.task(request))
    assert refused.value.code_and_cause == "share.rejected"
    Path(str(refused.value.facts["file"])).unlink()  # The message says to do this if the objection has ended.
    assert refusal(site, request) is None


@pytest.mark.parametrize("is_requested_again", [False, True])
def test_a_holder_refuses_a_release_whose_veto_never_reached_the_log_even_after_eight_days(
    site: HolderHarness, is_requested_again: bool
) -> None:
    org = site.org
    request = site.org.submit_request()
    drop_veto(site)
    if is_requested_again:
        org.cancel(request, "rita")
        site.agent("bea").sync()
        request = org.submit_request()
    org.complete(request)
    assert refusal(site, request, "eng-1") is None
    assert refusal(site, request) == "share.rejected"
    org.wait(8 * DAY)
    assert refusal(site, org.commit(version="2.0")) is None
    assert refusal(site, request) == "share.rejected"


def test_logging_a_veto_after_a_parallel_request_was_approved_does_not_get_that_request_signed(
    site: HolderHarness,
) -> None:
    site.org.submit_request()
    veto = drop_veto(site)
    parallel = site.org.complete(site.org.force_request())
    assert refusal(site, parallel) == "share.rejected"
    site.org.force("note", veto.to_json())
    assert refusal(site, parallel) == refusal(site, parallel, "eng-1") == "share.release_invalid"


def test_another_key_with_the_owners_name_does_not_replace_a_lost_veto(site: HolderHarness) -> None:
    """The coordinator chooses what a passkey signs, so it can have bea's phone reject a decoy."""
    org = site.org
    org.put(signer("bea bea/phone", "security"))
    request = org.submit_request()
    drop_veto(site)
    org.complete(request, "alice amy bob carol bea/phone")
    decoy = org.force_request()
    org.force("statement", rejection("bea/phone", decoy, org.now, "security").to_json(), decoy)
    assert refusal(site, request) == "share.rejected"


@pytest.mark.parametrize("device", ["computer", "phone"])
def test_a_recovery_that_discards_a_veto_does_not_erase_it(site: HolderHarness, device: str) -> None:
    site.org.put(signer("bea bea/phone", "security"))
    if device == "computer":  # The recovery discards the request too.
        kept = cast("ThreeRoleOrg", branch_of(site.org))
        site.org.submit_request()
        site.cli.run("bea", REJECT, exit_code=5)
    else:
        vetoed = site.org.submit_request()
        kept = cast("ThreeRoleOrg", branch_of(site.org))
        site.org.reject(vetoed, "bea/phone", "security")
    site.link.take = lambda _: None  # The coordinator also drops the veto when it is resent.
    site.recover(kept, "bea")
    site.accept("bea")
    check_is_refused_until_the_named_file_is_deleted(site, kept.commit())


@pytest.mark.parametrize("action", ["release", "hold"])
def test_a_rejection_that_came_too_late_blocks_the_version_only_until_its_file_is_deleted(
    site: HolderHarness, action: str
) -> None:
    org = site.org
    license_file = subject("LICENSE", b"MIT")
    files = (license_file, subject())
    release = org.commit(artifacts=files) if action == "hold" else None
    request = org.submit_request(action=action, artifacts=files)
    site.agent("bea").sync()
    org.cancel(request, "rita")
    assert code_of(partial(site.agent("bea").send, rejection("bea", request, org.now, "security"), ()))
    release = release or org.commit(artifacts=(license_file, subject(content=b"fixed")))
    org.force("status", {"head": org.state.witness_state.head})
    org.cosign_checkpoint()
    if action == "hold":  # Whoever opposes a hold does not oppose the release.
        assert refusal(site, release) is None
    else:
        check_is_refused_until_the_named_file_is_deleted(site, release)


def test_a_holder_signs_a_release_that_was_requested_after_a_logged_veto(site: HolderHarness) -> None:
    site.org.submit_request()
    site.cli.run("bea", REJECT, exit_code=5)
    assert refusal(site, site.org.commit()) is None


def test_a_holder_signs_although_a_duplicate_was_canceled_but_not_after_a_veto_of_a_decoy(
    site: HolderHarness,
) -> None:
    org = site.org
    duplicate = org.force_request()
    decoy = org.force_request(artifacts=(subject(content=b"decoy"),))
    request = org.complete(org.force_request())
    org.force("statement", rejection("rita", duplicate, org.now, "").to_json(), duplicate)
    assert refusal(site, request) is None
    org.force("statement", rejection("bob", decoy, org.now, "security").to_json(), decoy)
    assert refusal(site, request) == "share.release_invalid"
