# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable
from datetime import UTC, datetime
from io import StringIO
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.terminal.screen import Screen
from signer_agent.service import auto_approval
from signer_agent.service.auto_approval import AutoApprover
from tests.harness.agents import AgentFactory, open_agent_factory
from tests.harness.documents import ARTIFACT, GOOD, names, need, rule, signer, subject
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, InMemoryOrg

BUILT = (need("engineering"), need("builders"))


def approves(
    directory: Path,
    ask: Callable[[InMemoryOrg], Request],
    *,
    builds: tuple[bytes | None, ...] = (GOOD,),
    is_machine: bool = True,
    checks: str = "",
    built_in: str = "widget@1.0",
) -> bool:
    """Return whether the signer ci approves after it has checked each of its builds once."""
    rules = (
        rule(
            "release",
            (need("engineering"), need("builders", 1, checks)),
            "engineering",
            waivable=names("scan"),
        ),
        rule("revoke", BUILT, "engineering"),
        rule("break-glass", QUORUM, REQUESTER_ROLES),
    )
    signers = (*POLICY.signers[:-1], signer("ci", "builders", machine=is_machine))
    with open_agent_factory(directory, rules=rules, signers=signers) as laptops:
        asked, home = ask(laptops.org), laptops.home("ci")
        home.write_settings(replace(home.read_settings(), artifacts=home.directory, approve_matching=True))
        laptops.org.now = datetime.now(UTC)
        approver = AutoApprover(Screen(StringIO()))
        for build in builds:
            if build is not None:
                (home.directory / built_in).mkdir(exist_ok=True)
                (home.directory / built_in / ARTIFACT).write_bytes(build)
            approver.approve_matching(laptops.synced("ci"))
        return has_decided(laptops, asked)


def has_decided(laptops: AgentFactory, asked: Request) -> bool:
    return any(
        decision.decision.signer == "ci"
        for decision in laptops.org.ceremony_state_of(asked).ceremony.decisions
    )


def release(org: InMemoryOrg) -> Request:
    return org.submit_request("bob")


def revocation(org: InMemoryOrg) -> Request:
    org.approve(org.approve(release(org), "alice"), "ci", "builders")
    return org.submit_request("bob", "revoke")


def ratification(org: InMemoryOrg) -> Request:
    org.release(action="break-glass")
    return release(org)


@pytest.mark.parametrize(
    ("builds", "is_approved"),
    [((GOOD,), True), ((b"evil",), False), ((None,), False), ((None, GOOD, GOOD), True)],
)
def test_a_machine_signer_approves_only_files_that_match_its_own_build(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, builds: tuple[bytes | None, ...], is_approved: bool
) -> None:
    monkeypatch.setattr(auto_approval, "MIN_PAUSE_SECONDS", 0)
    monkeypatch.chdir(tmp_path)
    (tmp_path / ARTIFACT).write_bytes(GOOD)
    assert approves(tmp_path, release, builds=builds) == is_approved


@pytest.mark.parametrize("built_in", ["widget@0.9", "gadget@1.0", ""])
def test_a_machine_signer_does_not_use_the_build_of_another_version_or_product(
    tmp_path: Path, built_in: str
) -> None:
    """The requester chooses the file names, and a consumer sees ``gadget@1.0/NAME`` as just ``NAME``."""
    artifacts = (subject(str(Path(built_in, ARTIFACT)), GOOD),)
    assert not approves(
        tmp_path, lambda org: org.submit_request("bob", artifacts=artifacts), built_in=built_in
    )


@pytest.mark.parametrize(
    "ask", [revocation, ratification, lambda org: org.submit_request("bob", waivers=names("scan"))]
)
def test_revocations_ratifications_and_requests_with_waivers_are_not_approved_automatically(
    tmp_path: Path, ask: Callable[[InMemoryOrg], Request]
) -> None:
    assert not approves(tmp_path, ask)


def test_a_request_that_needs_a_check_that_the_agent_did_not_run_is_not_approved(tmp_path: Path) -> None:
    assert not approves(tmp_path, release, checks="scan")


def test_a_persons_agent_never_approves_by_itself(tmp_path: Path) -> None:
    assert not approves(tmp_path, release, is_machine=False)


@pytest.mark.inspected
def test_a_failed_inspector_prevents_automatic_approval(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.inspection.inspector_runner._WORKER", "missing")
    assert not approves(tmp_path, release)
