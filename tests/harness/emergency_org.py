# SPDX-License-Identifier: Apache-2.0
"""The CI tutorial's organization in memory, for the stories and attacks that involve an emergency.

The members alice, bob, and carol have one role each, and rita has none. Pushes by alice start the CI job.
"""

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.interop.oidc_token import JobRequestParams
from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import TOKEN_FILE, Evidence, RequestNotes
from quorumseal.statements.policy_settings import AgentKey, Target
from signer_agent.signing.statements import attach
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, GOOD, HOUR, MINUTE, names, need, rule, signer, subject
from tests.harness.in_memory_org import SETTINGS, witnessed_log
from tests.harness.keys import key
from tests.harness.oidc_issuer import FakeOidcIssuer, issuing

ALL: Final = "engineering security release everyone"
ESCALATE: Final = "break-glass widget@1.0 --reason 'Logins fail.'"
APPROVE: Final = "approve widget@1.0"
REJECT: Final = "reject widget@1.0 --reason Malware."
INDEX: Final = Target(
    name="index",
    product="widget",
    files=(ARTIFACT,),
    publisher="pub",
    location="pypi:widget https://pypi.acme.example/simple",
    break_glass=True,
)
_THREE: Final = (need("engineering"), need("release"), need("security"))
_TWO: Final = (need("everyone", 2),)


class EmergencyOrg(CliOrg):
    """A ``CliOrg`` in which a CI job can request widget 1.0."""

    issuer: FakeOidcIssuer

    def push(self, *, token: bytes | None = None, **changes: Any) -> Request:
        """Log the job's request and store its file, which nobody has in their working directory."""
        self.org.now = max(self.org.now, datetime.now(UTC).replace(microsecond=0) - HOUR)
        asked = JobRequestParams(
            organization="acme", product="widget", version="1.0", artifacts=(subject(),), evidence={}
        )
        attached = attach(token or self.issuer.mint(asked.audience, "1.0", self.org.now))
        self.org.attachments[attached.digest] = attached
        self.link.artifacts[subject().digest.sha256] = GOOD
        (self.directory / ARTIFACT).unlink(missing_ok=True)
        evidence = (Evidence(name=TOKEN_FILE, attachment=attached.digest),)
        notes = RequestNotes(deadline=self.org.now + DAY, evidence=evidence).to_json()
        return self.org.submit_request("ci", on_behalf_of="alice", notes=notes, **changes)

    def escalate(self, regular: Request, by: str = "rita", **changes: Any) -> Request:
        """Log an emergency for a regular request, as a program other than ``quorumseal`` could."""
        notes = RequestNotes(deadline=self.org.now + DAY, escalates=regular.digest).to_json()
        return self.org.submit_request(by, "break-glass", notes=notes, **changes)

    def ship(self) -> None:
        """Have alice and bob release CI's request as an emergency."""
        self.push()
        self.run("alice", ESCALATE, "yes")
        self.run("bob", APPROVE, "yes")
        self.org.wait(MINUTE)
        self.org.cosign_checkpoint("pub")

    def summary(self) -> list[str]:
        """Describe each request for widget 1.0 by its action, the signers of its decisions, and its end."""
        summaries = []
        for ceremony in self.ceremony_states():
            deciders = [signed.decision.signer for signed in ceremony.decisions]
            summaries.append(" ".join([ceremony.request.action, *deciders, ceremony.ending or "open"]))
        return summaries


@pytest.fixture
def team(
    request: pytest.FixtureRequest,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Iterator[EmergencyOrg]:
    """The marker ``policy`` changes the ``regular`` or ``emergency`` rule, the ``target``, or the policy."""
    mark = request.node.get_closest_marker("policy")
    changes = dict(mark.kwargs if mark else {})
    roles = {"alice": "engineering", "bob": "security", "carol": "release", "rita": ""}
    signers = [signer(name, f"{role} everyone") for name, role in roles.items()]
    signers += [signer("ci", "jobs", machine=True), signer("pub", "publishers", machine=True)]
    usual: dict[str, Any] = {"requester_counts": True, "waivable": names("tests")}
    regular = rule("release", _THREE, "everyone jobs", veto=names("engineering release security"), **usual)
    emergency = rule("break-glass", _TWO, "everyone", veto=names("everyone"), **usual)
    rules = (
        replace(regular, **changes.pop("regular", {})),
        rule("revoke", _THREE, "everyone", requester_counts=True),
        replace(emergency, **changes.pop("emergency", {})),
        rule("hold", _TWO, "everyone", requester_counts=True),
    )
    with issuing() as issuer:
        settings = replace(
            issuer.settings("alice", "ci"),
            agents=(*SETTINGS.agents, AgentKey(name="pub", key=key("pub/witness"))),
            targets=(replace(INDEX, **changes.pop("target", {})),),
            veto_window=MINUTE,
        )
        policy = {
            "notes": settings.to_json(),
            "rules": rules,
            "signers": tuple(signers),
            "log": witnessed_log("alice pub"),
        }
        with open_agent_factory(tmp_path, **policy | changes) as agent_factory:
            org = EmergencyOrg(agent_factory, tmp_path / "work", monkeypatch, capsys)
            org.issuer = issuer
            org.org.signs_findings = True
            org.link.attachments = org.org.attachments
            yield org
