# SPDX-License-Identifier: Apache-2.0
"""Agents refuse to approve requests that a malicious coordinator forges with the key for CI jobs."""

import sys
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from hashlib import sha256
from io import StringIO
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.interop.oidc_token import JobRequestParams, fetch_keys
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.statements.notes import TOKEN_FILE, Evidence, RequestNotes
from quorumseal.statements.policy_settings import SourceRepository, TagPrefix
from quorumseal.terminal.screen import Screen
from signer_agent.inspection.evidence import provenance
from signer_agent.inspection.inspector import examine
from signer_agent.review.inspection import inspect_release
from signer_agent.service.auto_approval import AutoApprover
from signer_agent.signing.statements import attach
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, GOOD, HOUR, MINUTE, need, rule, signer, subject
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, ROLES, SETTINGS
from tests.harness.oidc_issuer import COMMIT, FakeOidcIssuer, issuing, rsa_key
from tests.signer_agent.inspection.sample_reports import DIGEST as ATTESTED_DIGEST
from tests.signer_agent.inspection.sample_reports import GITHUB as ATTESTATION
from tests.signer_agent.inspection.sample_reports import SOURCE as ATTESTED_SOURCE
from tests.signer_agent.releases.harness import revoke_dan

pytestmark = pytest.mark.slow

REPORT = b"<testsuite tests='1'><testcase name='a'/></testsuite>"
ASK = JobRequestParams(
    organization="acme",
    product="widget",
    version="1.0",
    artifacts=(subject(ARTIFACT, GOOD),),
    evidence={"a.xml": digest_of(REPORT)},
)
ATTESTED_COMMIT = "95baf27389e83e6a5c48f42e190d48d7abcea19e"
DESPITE_ALL = "--yes --reason Hurry. --accept-warnings job-unproved,evidence-missing"


def mint_token(people: CliOrg, issuer: FakeOidcIssuer, ask: JobRequestParams = ASK, **claims: Any) -> bytes:
    return issuer.mint(ask.audience, ask.version, people.org.now, **claims)


def store_attachment(people: CliOrg, content: bytes) -> str:
    attached = attach(content)
    people.link.attachments[attached.digest] = attached
    return attached.digest


def log_job_request(
    people: CliOrg,
    issuer: FakeOidcIssuer,
    files: Mapping[str, bytes | None] = {},
    notes: Mapping[str, Any] = {},
    **changes: Any,
) -> Request:
    """Log a request that differs from the honest request by the given changes."""
    named = {"a.xml": REPORT, TOKEN_FILE: mint_token(people, issuer), **files}
    evidence = [
        Evidence(name=name, attachment=store_attachment(people, data)) for name, data in named.items() if data
    ]
    evidence += notes.get("evidence", ())
    said = RequestNotes(deadline=people.org.now + DAY, **{**notes, "evidence": tuple(evidence)})
    return people.force("ci", **{"on_behalf_of": "bob", "notes": said.to_json(), **changes})


def machine_approves(people: CliOrg) -> bool:
    home = people.agent_factory.home("rita")
    home.write_settings(replace(home.read_settings(), artifacts=home.directory, approve_matching=True))
    (home.directory / "widget@1.0").mkdir()
    (home.directory / "widget@1.0" / ARTIFACT).write_bytes((people.directory / ARTIFACT).read_bytes())
    AutoApprover(Screen(StringIO())).approve_matching(people.agent_factory.synced("rita"))
    return "rita" in people.signers()


def check_nobody_approves(people: CliOrg, why: str, *, exit_code: int = 3) -> None:
    line = f"approve widget@1.0 {DESPITE_ALL} --request {people.ceremony_states()[-1].request.digest}"
    answer = people.refused("alice", line, exit_code=exit_code)
    assert str(answer.code).startswith("job."), answer.text
    assert why in answer.text, answer.text
    assert not machine_approves(people)


@pytest.fixture
def issuer() -> Iterator[FakeOidcIssuer]:
    with issuing() as running:
        yield running


@pytest.fixture
def people(
    issuer: FakeOidcIssuer,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Iterator[CliOrg]:
    """An organization in which bob pushes tags, and the machine signer rita approves what it has built."""
    machines = signer("rita", "builders", machine=True), signer("ci", "managers", machine=True)
    rules = (
        rule("release", (*QUORUM, need("builders")), REQUESTER_ROLES),
        rule("break-glass", QUORUM, REQUESTER_ROLES),
    )
    settings = replace(issuer.settings("bob", "ci"), agents=SETTINGS.agents).to_json()
    with open_agent_factory(
        tmp_path, notes=settings, rules=rules, signers=POLICY.signers[:4] + machines
    ) as agent_factory:
        agent_factory.org.now = datetime.now(UTC).replace(microsecond=0) - 2 * HOUR
        yield CliOrg(agent_factory, tmp_path / "work", monkeypatch, capsys)


def test_a_job_requests_review_shows_the_pusher_and_commit_and_all_signers_can_approve(
    people: CliOrg, issuer: FakeOidcIssuer, monkeypatch: pytest.MonkeyPatch
) -> None:
    log_job_request(people, issuer)
    with monkeypatch.context() as patch:
        patch.setattr("signer_agent.review.review.inspect_release", inspect_release)
        shown = people.run("alice", "review widget@1.0").text
    assert TOKEN_FILE not in shown, "it is not among the evidence that no program read"
    assert "✓ github.com confirms: bob pushed v1.0, and the job requested these files" in shown
    assert f"│ {COMMIT}" in shown
    for name in ("alice", "carol"):
        people.run(name, "approve widget@1.0 --yes")
    assert machine_approves(people)
    assert people.ceremony_states()[-1].is_committed
    issuer.keys = {}
    assert "token's key" not in people.run("alice", "review widget@1.0").text


@pytest.mark.parametrize(
    ("provider", "address", "is_own"),
    [
        ("github", "https://token.actions.githubusercontent.com", True),
        ("ghes", "https://ghes.com/_services/token", True),
        ("forgejo", "https://forgejo.com/api/actions", True),
        ("gitlab", "https://gitlab.com", True),
        ("github", "https://ci.evil.example", False),
        ("gitlab", "https://token.actions.githubusercontent.com", False),
        ("gitlab", "https://gitlab.com/mallory/keys/-/raw/main", False),
    ],
)
def test_a_review_credits_the_repositorys_host_only_with_the_tokens_of_its_own_issuer(
    people: CliOrg,
    issuer: FakeOidcIssuer,
    monkeypatch: pytest.MonkeyPatch,
    provider: str,
    address: str,
    is_own: bool,
) -> None:
    keys = fetch_keys(issuer.address)
    listed = FakeOidcIssuer(address, provider)
    monkeypatch.setattr("quorumseal.interop.job_request_checks.fetch_keys", lambda _: keys)
    people.org.change(notes=replace(listed.settings("bob", "ci"), agents=SETTINGS.agents).to_json())
    log_job_request(people, listed)
    name = f"{provider}.com" if is_own else f"{address} (not {provider}.com)"
    assert f"✓ {name} confirms: bob" in people.run("alice", "review widget@1.0").text


@pytest.mark.parametrize("who", ["bob", "ci"])
def test_neither_the_tag_pusher_nor_the_jobs_machine_signer_can_approve(
    people: CliOrg, issuer: FakeOidcIssuer, who: str
) -> None:
    log_job_request(people, issuer)
    assert people.refused(who, "approve widget@1.0 --yes").code_and_cause == "decision.not_allowed requester"


def test_a_request_with_the_token_of_another_organization_cannot_be_approved(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(
        people, issuer, {TOKEN_FILE: mint_token(people, issuer, replace(ASK, organization="labs"))}
    )
    refusal = people.refused("alice", f"approve widget@1.0 {DESPITE_ALL}")
    assert "not issued for the organization acme" in refusal.text


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"files": {"a.xml": b"forged"}}, "issued for other files"),
        ({"notes": {"ticket": "CHG-1"}}, "issued for other files"),
        ({"files": {"a.xml": None}}, "issued for other files"),
        ({"files": {"b.xml": REPORT}}, "issued for other files"),
        ({"on_behalf_of": "dan"}, "The token belongs to bob, but the request names dan"),
        ({"files": {TOKEN_FILE: None}}, "token is missing"),
        ({"files": {TOKEN_FILE: b"trust me"}}, "not a valid job token"),
        ({"notes": {"evidence": [Evidence(name="b.xml", attachment=digest_of(b""))]}}, "Evidence is missing"),
        ({"notes": {"evidence": [Evidence(name="a.xml", attachment=digest_of(b""))]}}, "Evidence is missing"),
        ({"action": "break-glass"}, "more than a CI job is allowed"),
    ],
)
def test_a_job_request_that_the_coordinator_modified_cannot_be_approved(
    people: CliOrg, issuer: FakeOidcIssuer, changes: Any, why: str
) -> None:
    log_job_request(people, issuer, **changes)
    check_nobody_approves(people, why)


def test_a_request_for_other_files_than_the_token_covers_cannot_be_approved(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    people.build(b"worm")
    log_job_request(people, issuer, artifacts=(subject(ARTIFACT, b"worm"),))
    check_nobody_approves(people, "issued for other files")


def test_a_job_request_with_a_reason_added_by_the_coordinator_cannot_be_approved(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(people, issuer, notes={"reason": store_attachment(people, b"Urgent, approve at once")})
    check_nobody_approves(people, "more than a CI job is allowed")


def test_a_request_with_the_token_of_another_version_cannot_be_approved(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(people, issuer, {TOKEN_FILE: mint_token(people, issuer, replace(ASK, version="0.9"))})
    check_nobody_approves(people, "not for the tag v1.0")


def test_a_backdated_request_with_an_expired_token_cannot_be_approved(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    token = mint_token(people, issuer)
    then = people.org.now
    people.org.now += HOUR
    log_job_request(people, issuer, {TOKEN_FILE: token}, signed_at=then)
    check_nobody_approves(people, "not valid at the time")


@pytest.mark.parametrize("has_ended", [False, True])
@pytest.mark.parametrize("is_token_valid", [False, True])
def test_files_are_downloaded_only_after_the_token_is_verified(
    people: CliOrg, issuer: FakeOidcIssuer, is_token_valid: bool, has_ended: bool
) -> None:
    (people.directory / ARTIFACT).unlink()
    people.link.artifacts[sha256(GOOD).digest()] = GOOD
    token = mint_token(people, issuer, ASK if is_token_valid else replace(ASK, ticket="CHG-1"))
    request = log_job_request(people, issuer, {TOKEN_FILE: token})
    if has_ended:
        people.org.reject(people.org.reject(request, "carol"), "dan")
    shown = people.run("alice", "review widget@1.0").text
    assert ("download" in people.link.calls) == is_token_valid
    assert ("were not downloaded or examined" in shown) != is_token_valid


def test_no_registry_or_inspector_is_asked_about_a_request_with_a_bad_token(
    people: CliOrg, issuer: FakeOidcIssuer, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object, **__: object) -> None:
        pytest.fail("The request was examined although its token is invalid.")

    monkeypatch.setattr("signer_agent.review.review.inspect_release", inspect_release)
    for function in (
        "local_artifacts.describe_requested_images",
        "diff.build_inspection_input",  # If this came last, the module could import the next patch.
        "inspection.build_inspection_input",
    ):
        monkeypatch.setattr(f"signer_agent.review.{function}", fail)
    image = replace(subject("image", b"manifest"), uri="oci://registry.acme.example/widget")
    log_job_request(people, issuer, artifacts=(*ASK.artifacts, image))
    check_nobody_approves(people, "issued for other files")
    assert people.refused("alice", "review widget@1.0 --diff", exit_code=3).code == "job.token"


@pytest.mark.parametrize(
    ("repository", "commit", "severity"),
    [
        (ATTESTED_SOURCE.partition("@")[0], ATTESTED_COMMIT, "proved"),
        (ATTESTED_SOURCE.partition("@")[0], COMMIT, "critical"),
        ("github.com/acme/widget", ATTESTED_COMMIT, "critical"),
    ],
    ids=["same source", "another commit", "another repository"],
)
def test_provenance_must_name_the_repository_and_commit_of_the_token(
    people: CliOrg,
    issuer: FakeOidcIssuer,
    monkeypatch: pytest.MonkeyPatch,
    repository: str,
    commit: str,
    severity: str,
) -> None:
    monkeypatch.setattr("signer_agent.review.review.inspect_release", inspect_release)
    job = replace(issuer.job("widget", "ci"), repository=repository)
    sources = (SourceRepository(product="widget", repository=ATTESTED_SOURCE),)
    people.org.change(notes=replace(people.org.settings, jobs=(job,), sources=sources).to_json())
    artifact = Subject(name="attested", digest=Sha256(sha256=bytes.fromhex(ATTESTED_DIGEST[-64:])))
    ask = replace(ASK, artifacts=(artifact,), evidence={"build.json": digest_of(ATTESTATION)})
    workflow = f"{repository.partition('/')[2]}/{job.workflow}@refs/tags/v1.0"
    token = mint_token(people, issuer, ask, sha=commit, workflow_ref=workflow)
    log_job_request(
        people, issuer, {"a.xml": None, "build.json": ATTESTATION, TOKEN_FILE: token}, artifacts=(artifact,)
    )

    findings = people.run("alice", "review widget@1.0 --json").json["findings"]
    assert [finding["severity"] for finding in findings if finding["code"] == "job"] == ["proved"]
    assert [finding["severity"] for finding in findings if "provenance" in finding["code"]] == [severity]


@pytest.mark.parametrize(("tag", "severity"), [("widget-v1.0", "proved"), ("v1.0", "critical")])
def test_a_review_compares_provenance_with_the_policys_tag_prefix(
    people: CliOrg, issuer: FakeOidcIssuer, monkeypatch: pytest.MonkeyPatch, tag: str, severity: str
) -> None:
    # The published attestation is of a branch, so this process inspects it with another ref.
    read = provenance._read_certificate
    built = {provenance._REF: f"refs/tags/{tag}", provenance._REPOSITORY: "https://github.com/acme/widget"}
    built[provenance._COMMIT] = COMMIT
    monkeypatch.setattr(provenance, "_read_certificate", lambda bundle: {**read(bundle), **built})
    monkeypatch.setattr("signer_agent.review.review.inspect_release", inspect_release)
    monkeypatch.setattr("signer_agent.review.inspection.inspect", lambda inputs, *_, **__: examine(inputs))

    sources = (SourceRepository(product="widget", repository="github.com/acme/widget"),)
    prefixes = (TagPrefix(product="widget", prefix="widget-v"),)
    people.org.change(notes=replace(people.org.settings, sources=sources, tag_prefixes=prefixes).to_json())

    artifact = Subject(name="attested", digest=Sha256(sha256=bytes.fromhex(ATTESTED_DIGEST[-64:])))
    ask = replace(ASK, artifacts=(artifact,), evidence={"build.json": digest_of(ATTESTATION)})
    ref = "refs/tags/widget-v1.0"
    token = mint_token(
        people, issuer, ask, ref=ref, workflow_ref=f"acme/widget/{issuer.job().workflow}@{ref}"
    )
    evidence = {"a.xml": None, "build.json": ATTESTATION, TOKEN_FILE: token}
    log_job_request(people, issuer, evidence, artifacts=(artifact,))

    findings = people.run("alice", "review widget@1.0 --json").json["findings"]
    assert any("bob pushed widget-v1.0," in finding["message"] for finding in findings)
    assert [finding["severity"] for finding in findings if "provenance" in finding["code"]] == [severity]


def test_a_job_request_whose_token_is_withheld_can_only_be_rejected(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(people, issuer)
    people.link.attachments.clear()
    check_nobody_approves(people, "token is missing")
    shown = people.run("alice", "review widget@1.0").text
    assert shown.endswith("quorumseal reject widget@1.0 --reason TEXT")
    people.run("alice", "reject widget@1.0 --reason Forged. --yes")
    assert people.signers() == ["alice"]


def test_nobody_approves_once_the_issuer_has_withdrawn_its_key(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(people, issuer)
    issuer.keys = {"second": rsa_key("thief")}
    check_nobody_approves(people, "or no longer")


def test_approval_is_refused_while_the_issuers_keys_cannot_be_fetched(
    people: CliOrg, issuer: FakeOidcIssuer, monkeypatch: pytest.MonkeyPatch
) -> None:
    log_job_request(people, issuer)
    monkeypatch.setattr(issuer, "address", "http://127.0.0.1:1")
    check_nobody_approves(people, "cannot be fetched", exit_code=7)


def test_job_request_cannot_be_approved_if_the_token_checks_cannot_be_imported(
    people: CliOrg, issuer: FakeOidcIssuer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "quorumseal.interop.job_request_checks", None)
    log_job_request(people, issuer)
    check_nobody_approves(people, "cannot verify a CI job's token")


def test_a_jobs_machine_signer_cannot_request_a_product_that_has_no_job(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    settings = people.org.settings
    people.org.change(notes=replace(settings, jobs=(issuer.job("gadget", "ci"),)).to_json())
    log_job_request(people, issuer)
    check_nobody_approves(people, "does not allow any job to request widget")


def test_a_jobs_machine_signer_cannot_use_the_token_of_another_products_job(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    jobs = issuer.job("gadget", "ci"), issuer.job("widget", "pipelines")
    people.org.change(notes=replace(people.org.settings, jobs=jobs).to_json())
    log_job_request(people, issuer)
    check_nobody_approves(people, "more than a CI job is allowed")


def test_approving_a_persons_request_does_not_contact_the_oidc_issuer(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    people.force("bob")
    people.run("alice", "approve widget@1.0 --yes")
    assert issuer.calls == 0


@pytest.mark.parametrize("line", ["request widget@1.0", "break-glass widget@1.0 --reason Hurry."])
@pytest.mark.parametrize(
    "forgery", ["no token", "other files", "withheld", "emergency", "approved emergency", "late", "no job"]
)
def test_a_new_request_never_takes_its_files_from_a_forged_job_request(
    people: CliOrg, issuer: FakeOidcIssuer, line: str, forgery: str
) -> None:
    org = people.org
    token = mint_token(people, issuer)
    worm = {"artifacts": (subject(ARTIFACT, b"worm"),)}
    changes: dict[str, Any] = worm if forgery in ("other files", "no job") else {}
    if forgery.endswith("emergency"):
        changes = {"action": "break-glass"}
    if forgery == "late":
        org.now += HOUR
    forged = log_job_request(
        people, issuer, {TOKEN_FILE: None if forgery == "no token" else token}, **changes
    )
    if forgery == "withheld":
        people.link.attachments.clear()
    if forgery == "approved emergency":
        org.approve(forged)
        org.wait(org.settings.veto_window)
        assert org.ceremony_state_of(forged).is_committed
    else:
        org.force("abort", {"ending": "expired"}, forged)
    if forgery == "no job":
        org.change(notes=SETTINGS.to_json())
    assert "no valid token proves" in people.refused("bob", f"{line} --yes").text


def test_the_pusher_can_reuse_the_files_of_an_expired_job_request_whose_token_has_expired_too(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    people.org.force("abort", {"ending": "expired"}, log_job_request(people, issuer))
    assert "Only the person who requested" in people.refused("alice", "request widget@1.0").text
    assert "The request by ci for bob on" in people.run("bob", "request widget@1.0 --yes").text
    assert people.ceremony_states()[-1].request.artifacts == ASK.artifacts


def test_the_files_of_a_job_request_are_not_reused_after_a_key_of_the_pusher_is_blocked(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    people.org.force("abort", {"ending": "expired"}, log_job_request(people, issuer))
    people.org.block("bob", "alice carol")
    refused = people.refused("bob", "request widget@1.0")
    assert "key was blocked or removed" in refused.text


def test_a_job_request_that_claims_to_escalate_a_persons_request_is_refused(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    other = people.force("bob", artifacts=(subject(ARTIFACT, b"other"),))
    forged = log_job_request(people, issuer, notes={"escalates": other.digest})
    line = f"approve widget@1.0 --request {forged.digest[:16]} --yes"
    assert people.refused("alice", line, exit_code=3).code == "break_glass.called_off"


def test_a_rejected_request_that_the_coordinator_logs_again_has_a_warning(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    token = mint_token(people, issuer)
    first = log_job_request(people, issuer, {TOKEN_FILE: token})
    people.org.reject(people.org.reject(first, "carol"), "dan")
    log_job_request(people, issuer, {TOKEN_FILE: token})
    text = people.refused("alice", "approve widget@1.0 --yes").text
    for name in ("carol", "dan"):
        assert f"! {name} rejected an earlier request for this version" in text
    assert not machine_approves(people)


def test_an_unknown_ci_provider_in_the_policy_does_not_disable_the_token_check(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    settings: Any = replace(issuer.settings("bob", "ci"), agents=SETTINGS.agents).to_json()
    settings["jobs"].append(settings["jobs"][0] | {"product": "gadget", "provider": "future"})
    people.org.change_by_newer_version(notes=settings)
    log_job_request(people, issuer, files={TOKEN_FILE: None, "a.xml": None})
    assert not machine_approves(people)
    assert people.refused("alice", "approve widget@1.0 --yes").code == "policy.unreadable"


@pytest.fixture
def interrupted(people: CliOrg, issuer: FakeOidcIssuer) -> Request:
    """A job made a request two hours ago and alice approved, so the token has long expired."""
    request = log_job_request(people, issuer)
    people.run("alice", "approve widget@1.0 --yes")
    people.org.now -= 2 * MINUTE  # Each ``resume`` advances the clock by a minute.
    return request


def test_the_token_of_a_resumed_job_request_is_checked_at_the_time_of_the_original_request(
    people: CliOrg, interrupted: Request
) -> None:
    people.org.change()
    people.org.resume(interrupted)
    people.run("alice", "approve widget@1.0 --yes")
    people.run("carol", "approve widget@1.0 --yes")
    assert machine_approves(people)
    assert people.ceremony_states()[-1].is_committed


@pytest.mark.parametrize("setting", ["jobs", "accounts"])
def test_the_token_of_a_resumed_request_is_checked_against_the_new_policy(
    people: CliOrg, interrupted: Request, setting: str
) -> None:
    settings: Any = people.org.settings.to_json()
    settings[setting][0]["repository_id" if setting == "jobs" else "number"] = "1"
    people.org.change(notes=settings)
    people.org.resume(interrupted)
    assert people.refused("alice", "approve widget@1.0 --yes").code == "job.token"


def test_an_old_token_does_not_reopen_a_canceled_request(people: CliOrg, interrupted: Request) -> None:
    org = people.org
    org.change()
    org.reject(org.resume(interrupted), "bob")
    org.resume(interrupted)
    check_nobody_approves(people, "not valid at the time")


@pytest.mark.parametrize(("content", "code"), [(GOOD, "rejected-before"), (b"other", "rejected-other-files")])
def test_a_canceled_job_request_is_a_warning_for_a_replay_and_for_a_new_build(
    people: CliOrg, issuer: FakeOidcIssuer, content: bytes, code: str
) -> None:
    token = {TOKEN_FILE: mint_token(people, issuer)}
    first = log_job_request(people, issuer, token, artifacts=(subject(ARTIFACT, content),))
    people.org.cancel(first, "bob")
    log_job_request(people, issuer, token)
    answer = people.run("alice", "approve widget@1.0 --yes", exit_code=None)
    assert "alice" not in people.signers()
    assert "bob canceled an earlier request" in answer.text
    assert f"--accept-warnings {code}" in answer.err


@pytest.mark.parametrize("history", ["direct", "resumed", "forged"])
def test_the_pusher_repeats_an_approved_job_request_only_if_its_token_verifies(
    people: CliOrg, issuer: FakeOidcIssuer, history: str
) -> None:
    org = people.org
    head = org.state.witness_state.head
    content = b"worm" if history == "forged" else GOOD
    request = log_job_request(people, issuer, artifacts=(subject(ARTIFACT, content),))
    if history == "resumed":
        org.now += HOUR
        org.change()
        request = org.resume(request)
    assert org.ceremony_state_of(org.approve(request, "alice dan rita", f"{ROLES} builders")).is_committed
    revoke_dan(org, head)

    if history == "forged":
        assert "no valid token proves" in people.refused("bob", "request widget@1.0 --yes").text
    else:
        assert "The request by ci for bob on" in people.run("bob", "request widget@1.0 --yes").text


@pytest.mark.parametrize("change", ["resumed", "run again", "another commit"])
def test_a_repeated_job_request_mentions_the_earlier_approval_only_for_the_same_commit(
    people: CliOrg, issuer: FakeOidcIssuer, change: str
) -> None:
    first = log_job_request(people, issuer)
    people.run("alice", "approve widget@1.0 --yes")
    people.org.change()

    people.org.now -= MINUTE  # The request advances the clock, which must not pass the agent's.
    if change == "resumed":
        people.org.resume(first)
    else:
        commit = COMMIT if change == "run again" else "2e1d" * 10
        log_job_request(people, issuer, {TOKEN_FILE: mint_token(people, issuer, sha=commit)})

    shown = people.run("alice", "review widget@1.0").text
    assert "github.com confirms: bob pushed v1.0" in shown
    assert ("You approved these same files" in shown) == (change != "another commit")


def test_a_job_request_from_another_repository_does_not_mention_the_earlier_approval(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(people, issuer)
    people.run("alice", "approve widget@1.0 --yes")
    job = replace(issuer.job("widget", "ci"), repository="github.com/other/fork", repository_id="999")
    people.org.change(notes=replace(people.org.settings, jobs=(job,)).to_json())
    people.org.now -= MINUTE
    workflow = f"other/fork/{job.workflow}@refs/tags/v1.0"
    token = mint_token(people, issuer, repository_id="999", workflow_ref=workflow)
    log_job_request(people, issuer, {TOKEN_FILE: token})

    shown = people.run("alice", "review widget@1.0").text
    assert "github.com confirms: bob pushed v1.0" in shown
    assert "You approved these same files" not in shown


def test_a_job_request_for_another_person_does_not_mention_the_earlier_approval(
    people: CliOrg, issuer: FakeOidcIssuer
) -> None:
    log_job_request(people, issuer, on_behalf_of="carol")
    people.org.change()
    log_job_request(people, issuer)
    people.run("alice", "approve widget@1.0 --yes")
    people.org.change()
    people.org.now -= MINUTE
    log_job_request(people, issuer)

    shown = people.run("alice", "review widget@1.0").text
    assert "github.com confirms: bob pushed v1.0" in shown
    assert "You approved these same files" not in shown
