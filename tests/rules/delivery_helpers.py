# SPDX-License-Identifier: Apache-2.0
"""An in-memory organization whose targets `index` and `site` have the publishers `pub` and `deployer`."""

from datetime import timedelta
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from quorumseal.release_key.platform_statement import shorten_statement, write_statement
from quorumseal.replay.log_state import revocations_of
from quorumseal.rules.delivery import Delivery, deliveries_of
from quorumseal.statements.derivation import PlatformSigned
from quorumseal.statements.notes import DeliveryOutcome, GoAhead, Receipt
from quorumseal.statements.policy_settings import AgentKey, Target
from tests.harness.documents import ARTIFACT, signer, subject
from tests.harness.in_memory_org import POLICY, SETTINGS, InMemoryOrg
from tests.harness.keys import key, secret
from tests.rules.submission_helpers import declares

SECOND: Final = timedelta(seconds=1)
INDEX: Final = Target(name="index", product="widget", files=(ARTIFACT,), publisher="pub")
SITE: Final = Target(name="site", product="widget", files=("*",), publisher="deployer")
IMAGE_TARGET: Final = replace(
    INDEX, files=(), staging="ci.acme.example/widget", location="oci:acme.example/widget", break_glass=True
)
SIGNED_FILE: Final = subject("widget.exe", b"signed")
SIGNERS: Final = (
    *POLICY.signers,
    *(signer(name, "publishers", machine=True) for name in ("deployer", "pub")),
)


def notes_with(*targets: Target, **settings: Any) -> dict[str, Any]:
    """Return the notes of a policy that has these targets."""
    agents = (*SETTINGS.agents, AgentKey(name="pub", key=key("pub/witness")))
    return replace(SETTINGS, agents=agents, targets=targets or None, **settings).to_json()


def image_of(version: str) -> tuple[Subject]:
    """Return the artifacts of a release that has only an image for ``IMAGE_TARGET``."""
    return (replace(subject("widget", version.encode()), uri=f"oci://{IMAGE_TARGET.staging}:{version}"),)


def with_targets(**changes: Any) -> dict[str, Any]:
    """Return the arguments for an organization with both targets, with ``changes`` applied to ``index``."""
    return {"signers": SIGNERS, "notes": notes_with(replace(INDEX, **changes), SITE)}


def publishing_org(**changes: Any) -> InMemoryOrg:
    """Return the organization, with ``changes`` applied to the target ``index``."""
    return InMemoryOrg(**with_targets(**changes))


def delivery(org: InMemoryOrg, request: Request) -> Delivery:
    """Return a release's delivery to the first target."""
    return deliveries_of(org.ceremony_state_of(request), org.state, org.store, at=org.now)[0]


def status(org: InMemoryOrg, request: Request) -> str:
    """Return the state of the delivery, followed by its reason, or by "due" if the publisher may act now."""
    found = delivery(org, request)
    is_due = found.due is not None and found.due <= org.now
    return " ".join(filter(None, (found.state, found.reason, "due" * is_due)))


def publish(org: InMemoryOrg, request: Request, by: str = "bob", **changes: Any) -> str:
    """Submit a go-ahead, and return the coordinator's answer."""
    org.now += SECOND
    return declares(
        org, GoAhead, by, **{"request": request.digest, "policy": org.state.policy.digest} | changes
    )


def report(org: InMemoryOrg, request: Request, outcomes: str, by: str = "pub", target: str = "index") -> str:
    """Submit a receipt for each of the outcomes, and return the coordinator's last answer."""
    answers = []
    for outcome in map(DeliveryOutcome, outcomes.split()):
        org.now += SECOND
        answers.append(declares(org, Receipt, by, request=request.digest, target=target, outcome=outcome))
    return answers[-1]


def signed_list(request: Request, *files: Subject, by: str = "release") -> PlatformSigned:
    """Return a key's list of the request's unchanged files, ``SIGNED_FILE``, and any further files."""
    return shorten_statement(write_statement(request, (*request.artifacts, SIGNED_FILE, *files), secret(by)))


def report_signed(org: InMemoryOrg, request: Request, signed: PlatformSigned, target: Target = INDEX) -> str:
    """Report a delivery with a list of platform-signed files, and return the coordinator's answer."""
    org.now += SECOND
    fields = {"request": request.digest, "target": target.name, "outcome": DeliveryOutcome.DELIVERED}
    return declares(org, Receipt, target.publisher or "", signed=signed, **fields)


def release_again(org: InMemoryOrg, **changes: Any) -> Request:
    """Release version 1.0 again, lifting all revocations."""
    lifts = frozenset(outcome.commit for outcome in revocations_of(org.state, org.store))
    return org.release(lifts=lifts, **changes)
