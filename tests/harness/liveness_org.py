# SPDX-License-Identifier: Apache-2.0
"""An organization with people, a CI job, a publisher, and a release key, and what its machines do."""

from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any, Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.interop.oidc_token import JobRequestParams
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action, ReleaseKey, Root
from quorumseal.kernel.statements import Request
from quorumseal.policy.root_roles import root_quorum, root_roles_of
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.release_key.signing_conditions import check_may_sign, find_release_key
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.replay.vetoes import late_vetoes
from quorumseal.rules.delivery import Delivery, deliveries_of
from quorumseal.rules.job_resumption import list_resumable
from quorumseal.rules.proposals import Proposal, awaited_signers, sign_proposal
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.notes import TOKEN_FILE, DeliveryOutcome, Evidence, Receipt, RequestNotes
from quorumseal.statements.policy_settings import PUBLISHERS, AgentKey, Target
from quorumseal.threshold.acceptance import check_accepted
from tests.harness.agents import code_of
from tests.harness.documents import DAY, names, rule, signer, subject
from tests.harness.in_memory_org import QUORUM, ROLES, ROOT, InMemoryOrg, witnessed_log
from tests.harness.key_shares import with_threshold_keys
from tests.harness.keys import key, secret
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.harness.publishers import DOWNLOADS

VERSIONS: Final = ("1.0", "1.1", "1.2")
BUILDS: Final = ("first", "second")
ADMINISTRATORS: Final = ("alice", "bob")
"""The first administrators and witnesses. They remain administrators, and keep their keys."""
ROOT_THRESHOLD: Final = 2
HOLDERS: Final = ("holder-1", "holder-2")
PHONE_USER: Final = "paula"
TAG_PUSHER: Final = "dan"
RULES: Final = {
    "release": rule("release", QUORUM, ROLES, veto=names("security")),
    "revoke": rule("revoke", QUORUM, ROLES, requester_counts=True),
    "break-glass": rule("break-glass", QUORUM, ROLES, veto=names("security")),
    "hold": rule("hold", QUORUM, ROLES),
}
IMAGE_TARGET: Final = Target(
    name="image",
    product="widget",
    files=(),
    staging="ci.acme.example/widget",
    location="oci:registry.acme.example/widget",
    publisher="pub",
    break_glass=True,
)


def content_of(version: str, build: str) -> bytes:
    return f"The {build} build of widget {version}.\n".encode()


def files_of(version: str, build: str) -> tuple[Subject, ...]:
    return (subject(content=content_of(version, build)),)


def image_of(tag: str) -> Subject:
    """Return the image that has this tag in the staging repository."""
    return replace(subject("widget", tag.encode()), uri=f"oci://{IMAGE_TARGET.staging}:{tag}")


class Organization(InMemoryOrg):
    """To change the policy, change attributes such as ``roles``, and then call ``adopt_changes``."""

    def __init__(self, *, has_holders: bool, has_image: bool = False) -> None:
        self.target = IMAGE_TARGET if has_image else replace(DOWNLOADS, break_glass=True)
        self.roles = dict.fromkeys(("alice", "dan", "frank"), "engineering")
        self.roles |= dict.fromkeys(("bob", "erin", PHONE_USER), "security")
        self.labels = {PHONE_USER: f"{PHONE_USER}/phone"}
        self.rules = dict(RULES)
        self.witnesses = set(ADMINISTRATORS)
        self.witness_threshold = 1
        self.seated: set[str] = set()
        """The people under ``[root.roles]``. Each is an administrator, and signs for their own role."""
        self.holders = HOLDERS if has_holders else ()
        self.issuer = FakeOidcIssuer("https://token.actions.githubusercontent.com")

        super().__init__(self._draft_root(), " ".join(ADMINISTRATORS), **self.policy_fields())
        self._adopted_labels = dict(self.labels)
        self._adopted_seats = self.seats
        self.signs_findings = True

        self.policies_since_acceptance = {holder: [self.state.policy] for holder in self.holders}
        self.signed: set[str] = set()
        """The versions that the release key has signed."""
        self.awaited_holders: dict[str, list[AwaitedHolder]] = {}
        self.delivered: dict[str, Request] = {}
        """The request whose bundle the users of each version have."""
        self.delivered_at: dict[str, datetime] = {}

    # People and policies

    @property
    def laptop_users(self) -> list[str]:
        return sorted(self.roles.keys() - {PHONE_USER})

    @property
    def administrators(self) -> list[str]:
        return sorted(self.seated.union(ADMINISTRATORS))

    @property
    def seats(self) -> dict[str, set[str]]:
        """The table ``[root.roles]``."""
        seats: dict[str, set[str]] = {}
        for name in sorted(self.seated):
            seats.setdefault(self.roles[name], set()).add(name)
        return seats

    def label_of(self, name: str) -> str:
        """Return the label of a member's current signing key."""
        return self.labels.get(name, name)

    def adopt_changes(self, **changes: Any) -> None:
        """Adopt the next policy, and resume the requests of CI jobs as the coordinator would."""
        root = self._draft_root()
        is_new_root = (root.signers, root.quorum) != (self.state.root.signers, self.state.root.quorum)
        proposal = self.propose("", root if is_new_root else None, **self.policy_fields(), **changes)

        for role, seated in self._adopted_seats.items():
            without_role = self._collect_signatures(proposal, absent=seated)
            assert awaited_signers(without_role, self.state), f"Outvoted role: {role} did not have to sign."

        self.adopt(self._collect_signatures(proposal, absent=set()))
        self._adopted_labels = dict(self.labels)
        self._adopted_seats = self.seats
        for policies in self.policies_since_acceptance.values():
            policies.append(self.state.policy)

        for interrupted in list(list_resumable(self.state, self.store, at=self.now)):
            with suppress(QuorumsealError):
                self.resume(interrupted.request)

    def _collect_signatures(self, proposal: Proposal, *, absent: set[str]) -> Proposal:
        """Have members sign if the proposal says that it waits for them. Nobody uses a distrusted key."""
        distrusted = self.state.blocked.union(revoked.id for revoked in proposal.policy.revoked_keys)
        for name in self.laptop_users:
            if name in absent or name not in awaited_signers(proposal, self.state):
                continue

            # In a rotation, the old key signs the root, and the new key signs the policy.
            for label in {self._adopted_labels.get(name, name), self.label_of(name)}:
                if key(label).id not in distrusted:
                    proposal = sign_proposal(proposal, secret(label), self.state)
        return proposal

    def _draft_root(self) -> Root:
        signers = []
        for name in self.administrators:
            roles = root_roles_of(name, self.seats)
            signers.append(signer(self.label_of(name), " ".join(roles)))
        return replace(ROOT, signers=tuple(signers), quorum=root_quorum(ROOT_THRESHOLD, self.seats.keys()))

    def policy_fields(self) -> dict[str, Any]:
        signers = [signer(self.label_of(name), role) for name, role in self.roles.items()]
        signers.append(signer("ci", "engineering", machine=True))
        signers.append(signer("pub", PUBLISHERS, machine=True))
        signers += [signer(holder, "holders", machine=True) for holder in self.holders]

        with_agent = (*self.laptop_users, "pub", *self.holders)
        settings = replace(
            self.issuer.settings(self.tag_pusher, "ci"),
            agents=tuple(
                AgentKey(name=name, key=key(f"{self.label_of(name)}/witness")) for name in with_agent
            ),
            targets=(self.target,),
        )

        witnesses = " ".join(self.label_of(name) for name in sorted(self.witnesses))
        log = witnessed_log(witnesses, self.witness_threshold)
        fields = {"signers": tuple(signers), "rules": tuple(self.rules.values()), "log": log}
        if self.holders:
            return fields | with_threshold_keys(settings, widget=" ".join(self.holders))

        release_key = ReleaseKey(key=key("release"), products=names("widget"))
        return {**fields, "notes": settings.to_json(), "release_keys": (release_key,)}

    # The log

    def ceremonies(self, version: str) -> list[CeremonyState]:
        return ceremonies_of(self.store, "widget", version)

    def find_release(self, version: str) -> CeremonyState | None:
        """Return the newest approval of a version, which may be an emergency."""
        for ceremony in reversed(self.commits(version)):
            if ceremony.request.action.releases:
                return ceremony
        return None

    def commits(self, version: str) -> list[CeremonyState]:
        """Return a version's approved requests in the order of their approval."""
        approved = [ceremony for ceremony in self.ceremonies(version) if ceremony.is_committed]
        return sorted(approved, key=lambda ceremony: ceremony.chain[-1].position)

    def validity(self, version: str) -> Validity | None:
        release = self.find_release(version)
        return validity_of(release, self.state, self.store, at=self.now).condition if release else None

    def is_held(self, version: str) -> bool:
        """Return whether a hold is in effect. ``validity`` does not say so for an invalid release."""
        release = self.find_release(version)
        return release is not None and not self.active_holds(version) <= release.request.lifts

    def active_holds(self, version: str) -> frozenset[str]:
        """Return the commit digests of a version's holds that have not expired, even if they are lifted."""
        holds = (commit for commit in self.commits(version) if commit.request.action is Action.HOLD)
        active = (hold for hold in holds if hold.ceremony.until and self.now < hold.ceremony.until)
        return frozenset(hold.chain[-1].entry.digest for hold in active)

    def artifacts_of(self, version: str, build: str) -> tuple[Subject, ...]:
        return (image_of(f"{version}-{build}"),) if self.target.is_image else files_of(version, build)

    def build_of(self, version: str) -> str:
        """Return the build that somebody would bring: the approved one, or else the first."""
        release = self.find_release(version)
        if release is None:
            return BUILDS[0]
        return next(
            build for build in BUILDS if self.artifacts_of(version, build) == release.request.artifacts
        )

    # Machines

    @property
    def tag_pusher(self) -> str:
        """The only person who has an account with the CI provider."""
        return TAG_PUSHER if TAG_PUSHER in self.roles else ADMINISTRATORS[0]

    def is_waiting_witness(self, name: str) -> bool:
        """Return whether the product makes a member's agent wait for the earlier witnesses."""
        return bool(self.state.witnesses_awaited_by(f"acme/{name}"))

    def run_witness(self, name: str) -> None:
        """Cosign the log if the member's agent would."""
        if self.state.needs_cosignature_from(f"acme/{name}") and not self.is_waiting_witness(name):
            self.cosign_checkpoint(self.label_of(name))

    def run_job(self, version: str) -> Request:
        files = self.artifacts_of(version, self.build_of(version))
        job = JobRequestParams(
            organization="acme", product="widget", version=version, artifacts=files, evidence={}
        )
        token = self.issuer.mint(job.audience, version, self.now)

        evidence = Evidence(name=TOKEN_FILE, attachment=self.attach(token))
        notes = RequestNotes(deadline=self.now + 3 * DAY, evidence=(evidence,)).to_json()
        return self.submit_request(
            "ci", "release", version, on_behalf_of=self.tag_pusher, artifacts=files, notes=notes
        )

    def accept_policy(self, holder: str) -> None:
        self.policies_since_acceptance[holder] = [self.state.policy]

    def list_unsigned(self) -> list[CeremonyState]:
        """Return the valid releases that the release key has not signed."""
        versions = [version for version in VERSIONS if version not in self.signed]
        valid = [
            self.find_release(version) for version in versions if self.validity(version) is Validity.GOOD
        ]
        return [release for release in valid if release]

    def sign_releases(self) -> None:
        """Sign whatever the release key may sign, and note which holders refuse."""
        policy = self.state.policy
        self.awaited_holders = {}
        for release in self.list_unsigned():
            if late_vetoes(release.request, self.store, policy):
                continue
            if not self._may_sign(release):
                continue

            refusing = [holder for holder in self.holders if not self._has_accepted(holder, release)]
            if refusing:
                reason = HolderReason.POLICY_NOT_ACCEPTED
                self.awaited_holders[release.release] = [
                    AwaitedHolder(name=name, reason=reason) for name in refusing
                ]
            else:
                self.signed.add(release.request.version)

    def _may_sign(self, release: CeremonyState) -> bool:
        release_key = find_release_key(self.state.policy, "widget")
        assert release_key is not None
        return code_of(lambda: check_may_sign(release_key, release.ceremony, self.state.policy)) is None

    def _has_accepted(self, holder: str, release: CeremonyState) -> bool:
        policies = self.policies_since_acceptance[holder]
        return code_of(lambda: check_accepted(release.ceremony, policies, self.state.blocked)) is None

    def deliver_releases(self, outcome: DeliveryOutcome = DeliveryOutcome.DELIVERED) -> list[str]:
        """Attempt every delivery that is due, and return the versions."""
        attempted = []
        for version in VERSIONS:
            release = self.find_release(version)
            if release is None or not self._is_ready(release.request):
                continue

            (delivery,) = deliveries_of(release, self.state, self.store, at=self.now)
            if delivery.is_revoked or delivery.due is None or self.now < delivery.due:
                continue

            self._report_attempt(delivery, outcome)
            attempted.append(version)
            if outcome is DeliveryOutcome.DELIVERED:
                self.delivered[version] = release.request
                self.delivered_at[version] = self.now
        return attempted

    def _report_attempt(self, delivery: Delivery, outcome: DeliveryOutcome) -> None:
        send_receipt = partial(
            self.declare, Receipt, "pub", request=delivery.request, target=self.target.name
        )
        if self.target.is_image:
            # A repeat counts only if it has started after the approval or go-ahead that asks for it.
            send_receipt(outcome=DeliveryOutcome.STARTED)

        if outcome is DeliveryOutcome.REFUSED and delivery.may_be_public:
            # The real publisher reports a refusal only if nothing is public.
            send_receipt(outcome=DeliveryOutcome.FAILED, final=True)
        else:
            send_receipt(outcome=outcome)

    def _is_ready(self, release: Request) -> bool:
        """Files are delivered only once. An image can be delivered again, but waits for its signatures."""
        if not self.target.is_image:
            return release.version not in self.delivered
        return release.action is Action.BREAK_GLASS or release.version in self.signed
