# SPDX-License-Identifier: Apache-2.0
"""An organization whose log is written by the real ``CoordinatorStateMachine`` to a ``MemoryStore``.

The members alice and bob have the engineering role, and carol and dan have the security role. The member rita
can only make requests, and ci is a machine signer that makes requests on behalf of people. A release needs
one approval from each of the two roles. The policy administrators and witnesses are alice, bob, and carol: a
policy needs two of them, and a checkpoint needs one.

A member such as alice signs with the key labeled ``alice``, and her agent uses the key ``alice/witness``.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file, write_payload
from quorumseal.kernel.entries import FIRST_HEAD, Entry, EntryType, heads_of
from quorumseal.kernel.policy import Action, LogConfig, Policy, Root, Witness
from quorumseal.kernel.statements import Request, Statement
from quorumseal.kernel.status_file import StatusFile
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.merkle import Frontier, leaf_hash, prove_inclusion
from quorumseal.proofs.log.signed_note import sign_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.record.finding_types import Finding, write_findings
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, make_record
from quorumseal.replay.appending import append_entry
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of, load_ceremony
from quorumseal.replay.cosignatures import header_for
from quorumseal.replay.key_blocks import keys_of
from quorumseal.replay.log_state import LogState, outcomes_of
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.stops import cosigners_of
from quorumseal.replay.vetoes import vetoes_of
from quorumseal.rpc.transfer_files import Item
from quorumseal.rpc.transport import LogPage
from quorumseal.rules.bundle_builder import make_bundle, make_status
from quorumseal.rules.job_resumption import draft_resumed_request
from quorumseal.rules.proposals import Proposal, build_signed_policy, sign_proposal
from quorumseal.rules.state_machine import CoordinatorStateMachine
from quorumseal.statements.attachments import SALT_BYTES, Attachment
from quorumseal.statements.notes import DecisionNotes, KeyBlock, RequestNotes, Veto, require_readable
from quorumseal.statements.policy_settings import AgentKey, PolicySettings
from tests.harness.documents import (
    DAY,
    MINUTE,
    START,
    approval,
    names,
    need,
    rejection,
    request,
    rule,
    sign,
    signer,
    subject,
    with_digest,
)
from tests.harness.keys import key, owner, secret

INITIAL_SIGNERS: Final = "alice bob carol"
ROLES: Final = "engineering security"
REQUESTER_ROLES: Final = f"{ROLES} managers"
QUORUM: Final = (need("engineering"), need("security"))
ROOT: Final = Root(
    organization="acme",
    quorum=(need("root", 2),),
    signers=tuple(signer(name, "root") for name in INITIAL_SIGNERS.split()),
)
SETTINGS: Final = PolicySettings(
    agents=tuple(
        AgentKey(name=name, key=key(f"{name}/witness"))
        for name in ("alice", "bob", "carol", "dan", "rita", "ci")
    )
)


def witnessed_log(
    witnesses: str = INITIAL_SIGNERS,
    threshold: int = 1,
    *,
    origin: str = "log.acme.example/1",
    by: str = "log",
) -> LogConfig:
    """Return a log configuration with these witnesses, whose log key has the label ``by``."""
    listed = tuple(
        Witness(name=f"acme/{owner(label)}", key=key(f"{label}/witness")) for label in witnesses.split()
    )
    return LogConfig(origin=origin, key=key(by), witnesses=listed, threshold=threshold)


POLICY: Final = Policy(
    root=FIRST_HEAD,
    history=(),
    seen=FIRST_HEAD,
    expires=START + 365 * DAY,
    signers=(
        signer("alice", "engineering"),
        signer("bob bob/phone", "engineering"),
        signer("carol", "security"),
        signer("dan dan/spare", "security"),
        signer("rita", "managers"),
        signer("ci", "managers", machine=True),
    ),
    rules=(
        rule("release", QUORUM, REQUESTER_ROLES, veto=names("security")),
        rule("revoke", QUORUM, REQUESTER_ROLES, requester_counts=True),
        rule("break-glass", QUORUM, REQUESTER_ROLES, veto=names(ROLES)),
        rule("hold", QUORUM, REQUESTER_ROLES),
    ),
    log=witnessed_log(),
    revoked_keys=(),
    release_keys=(),
    notes=SETTINGS.to_json(),
)


def proposal_of(policy: Policy, root: Root | None, by: str, state: LogState | None) -> Proposal:
    """Return a proposal for the policy, and for a new root if one is given, signed by the keys in ``by``."""
    policy = replace(policy, root=with_digest(root).digest) if root else policy
    proposal = Proposal(
        root_payload=write_payload(root) if root else None, policy_payload=write_payload(policy)
    )
    for label in by.split():
        proposal = sign_proposal(proposal, secret(label), state)
    return proposal


def first_proposal(
    root: Root = ROOT, by: str = INITIAL_SIGNERS, *, at: datetime = START, **changes: Any
) -> Proposal:
    """Return the signed proposal for an organization's first root and policy."""
    return proposal_of(replace(POLICY, **{"expires": at + 365 * DAY, **changes}), root, by, None)


class InMemoryOrg:
    """An organization with an honest coordinator and a simulated clock, ``now``.

    In the constructor and the methods, ``changes`` overrides fields of the policy or statement that is
    created. Arguments such as ``by`` are key labels, separated by spaces where several keys can sign.
    """

    def __init__(
        self, root: Root = ROOT, by: str = INITIAL_SIGNERS, *, at: datetime = START, **changes: Any
    ) -> None:
        self.now = at
        self.store = MemoryStore()
        self.log_key = "log"
        self.attachments: dict[str, Attachment] = {}
        self.ended_logs: list[LogPage] = []
        self.signs_findings = False
        """Whether an approval refers to an empty list of findings unless the test gives it other notes."""
        state_machine = CoordinatorStateMachine(None, self.store, at=at)
        state_machine.adopt_policy(first_proposal(root, by, at=at, **changes))
        assert state_machine.state is not None
        self.state: LogState = state_machine.state
        self.trust = TrustFile(
            organization=root.organization,
            root=self.state.root.digest,
            status_required=False,
            max_signed_age=7 * DAY,
            max_witnessed_age=30 * DAY,
        )

    @property
    def settings(self) -> PolicySettings:
        return require_readable(self.state.settings)

    @contextmanager
    def step(self) -> Iterator[CoordinatorStateMachine]:
        """Yield a state machine for the current time, and keep its new state unless the block fails."""
        state_machine = CoordinatorStateMachine(self.state, self.store, at=self.now)
        yield state_machine
        self.state = state_machine.state or self.state

    def submit(self, envelope: Envelope) -> Statement:
        with self.step() as state_machine:
            return state_machine.submit(envelope)

    def wait(self, time: timedelta) -> None:
        """Advance the clock, and let the coordinator process the timers that are due."""
        self.now += time
        with self.step() as state_machine:
            state_machine.process_timers()

    def draft(
        self, by: str = "rita", action: str = "release", version: str = "1.0", **changes: Any
    ) -> Request:
        """Return an unsigned request with a deadline in three days. Each version has a different artifact."""
        vetoes = vetoes_of(self.store, Action(action), changes.get("product", "widget"), version) or None
        if vetoes and changes.get("notes"):
            changes["notes"] = {"vetoes": sorted(vetoes), **changes["notes"]}
        usual = {
            "notes": RequestNotes(deadline=self.now + 3 * DAY, vetoes=vetoes).to_json(),
            "artifacts": (subject() if version == "1.0" else subject(content=version.encode()),),
        }
        return request(by, self.state.policy, self.now, action, version=version, **usual | changes)

    def submit_request(
        self, by: str = "rita", action: str = "release", version: str = "1.0", **changes: Any
    ) -> Request:
        """Advance the clock by a minute, submit a signed request, and return the request."""
        self.now += MINUTE
        asked = self.draft(by, action, version, **changes)
        self.submit(sign(asked, by))
        return asked

    def escalate(self, regular: Request, by: str = "alice") -> Request:
        """Submit a break-glass request that escalates a regular request, and return it."""
        notes = RequestNotes(deadline=self.now + DAY, escalates=regular.digest).to_json()
        fields = {"notes": notes, "artifacts": regular.artifacts, "waivers": regular.waivers}
        return self.submit_request(by, "break-glass", regular.version, **fields)

    def approve(
        self, asked: Request, by: str = "alice carol", roles: str = ROLES, checks: str = "", **changes: Any
    ) -> Request:
        """Submit an approval by each key in ``by``, and return the request."""
        if self.signs_findings:
            changes = {"notes": self.decision_notes(), **changes}
        for label in by.split():
            self.submit(approval(label, asked, self.now, roles, checks, **changes))
        return asked

    def resume(self, interrupted: Request, by: str | None = None, **changes: Any) -> Request:
        """Repeat an interrupted request under the current policy."""
        self.now += MINUTE
        draft = draft_resumed_request(
            self.ceremony_state_of(interrupted), self.state.policy.digest, at=self.now
        )
        request = with_digest(replace(draft, **changes))
        self.submit(sign(request, by or request.signer))
        return request

    def reject(self, asked: Request, by: str, roles: str = ROLES) -> Request:
        self.submit(rejection(by, asked, self.now, roles))
        return asked

    def signed_veto(self, by: str = "carol", why: str = "Malware.", **changes: Any) -> Envelope:
        """Return a signed veto of widget 1.0, without submitting it."""
        veto = Veto(
            signer=owner(by),
            signed_at=self.now,
            first_policy=self.state.policy.lineage[0],
            product="widget",
            version="1.0",
            action=Action.RELEASE,
            reason=self.attach(why),
        )
        return sign(replace(veto, **changes), by)

    def veto(self, by: str = "carol", why: str = "Malware.", **changes: Any) -> Statement:
        """Advance the clock by a minute, and submit a veto of widget 1.0."""
        self.now += MINUTE
        return self.submit(self.signed_veto(by, why, **changes))

    def cancel(self, asked: Request, by: str) -> Request:
        self.submit(rejection(by, asked, self.now, ROLES, notes=DecisionNotes(cancels=True).to_json()))
        return asked

    def release(
        self,
        version: str = "1.0",
        action: str = "release",
        by: str = "alice carol",
        witness: str = "alice",
        **changes: Any,
    ) -> Request:
        """Request and approve an action, wait for any veto window to end, and have a witness cosign."""
        asked = self.approve(self.submit_request("rita", action, version, **changes), by)
        if asked.digest in self.state.open_ceremonies:
            self.wait(self.settings.veto_window)
        self.cosign_checkpoint(witness)
        return asked

    def declare(self, kind: type[Statement], by: str, **fields: Any) -> Statement:
        """Sign and submit a statement of the class ``kind`` with these fields."""
        return self.submit(sign(kind(signer=owner(by), signed_at=self.now, **fields), by))

    def block(self, whose: str, by: str, **changes: Any) -> None:
        """Have each member in ``by`` submit a block of all keys of the member ``whose``."""
        usual = {
            "policy": self.state.policy.digest,
            "keys": keys_of(whose, self.state.policy, self.state.root),
        }
        for label in by.split():
            self.declare(KeyBlock, label, owner=whose, **usual | changes)

    def checkpoint(self) -> bytes:
        """Return the current checkpoint, signed with the log key."""
        return sign_checkpoint(self.state.checkpoint, secret(self.log_key))

    def cosignature(self, witness: str, *, at: datetime | None = None) -> bytes:
        """Return the current signed checkpoint with this agent's cosignature, without submitting it."""
        names = {cosigner.name for cosigner in cosigners_of(self.state.policy).witnesses}
        name = owner(witness) if owner(witness) in names else f"acme/{owner(witness)}"
        header = header_for(name, self.state.policy.log)
        line = cosign(
            self.state.checkpoint, secret(f"{witness}/witness"), name, at=at or self.now, header=header
        )
        return self.checkpoint() + line.encode()

    def cosign_checkpoint(self, witnesses: str = "alice") -> None:
        """Have each of these witnesses cosign the current checkpoint and submit the cosignature."""
        for witness in witnesses.split():
            with self.step() as state_machine:
                state_machine.add_cosignature(self.cosignature(witness))

    def propose(self, by: str = "alice bob", root: Root | None = None, **changes: Any) -> Proposal:
        """Return a signed proposal for the next policy. A new log gets the seal and all outcomes."""
        state = self.state
        policy = replace(
            state.policy, **{"history": state.policy.lineage, "seen": state.witness_state.head, **changes}
        )
        is_new_log = policy.log.origin != state.policy.log.origin
        notes = {name: value for name, value in (policy.notes or {}).items() if name != "seal"}
        if is_new_log or "seal" in (policy.notes or {}):
            policy = replace(policy, notes={**notes, "seal": state.seal} if is_new_log else notes)
        proposal = proposal_of(policy, root and replace(root, previous=state.root.digest), by, state)
        return replace(proposal, inherited=outcomes_of(state, self.store)) if is_new_log else proposal

    def adopt(self, proposal: Proposal) -> None:
        ended = [self.page()] if proposal.policy.log.origin != self.state.policy.log.origin else []
        with self.step() as state_machine:
            state_machine.adopt_policy(proposal)
        self.ended_logs = [*self.ended_logs, *ended]  # A shallow copy of this object may share the old list.

    def change(self, by: str = "alice bob", root: Root | None = None, **changes: Any) -> None:
        """Propose and adopt the next policy."""
        self.adopt(self.propose(by, root, **changes))

    def change_by_newer_version(self, **changes: Any) -> None:
        """Log a policy without the coordinator's own checks. By default, it has one unknown setting."""
        changes = changes or {"notes": {**(self.state.policy.notes or {}), "future_setting": True}}
        self.force_policy(self.propose(**changes))

    def force_policy(self, proposal: Proposal) -> None:
        """Log a proposal without the coordinator's own checks. The readers' checks still apply."""
        signed = build_signed_policy(proposal, self.state)
        body = PolicyEntryBody(signed=signed, inherited=proposal.inherited).to_json()
        entry = Entry(type=EntryType.POLICY, at=self.now, policy=proposal.policy.digest, body=body)
        self.state = append_entry(self.state, entry, self.store, at=self.now)
        self.force("status", {"head": self.state.witness_state.head})

    def force_request(
        self, by: str = "rita", action: str = "release", version: str = "1.0", **changes: Any
    ) -> Request:
        """Log a request without the coordinator's own checks."""
        self.now += MINUTE
        request = self.draft(by, action, version, **changes)
        self.force("statement", sign(request, by).to_json(), request)
        return request

    def force(self, kind: str, body: Any = None, asked: Request | None = None) -> Entry:
        """Append an entry without the coordinator's own checks. The witnesses' checks still apply."""
        name = asked.digest if asked else None
        ceremony_state = None if kind == "note" else self.state.open_ceremonies.get(name or "")
        previous = ceremony_state.ceremony.last_entry if ceremony_state else None
        policy = self.state.policy.digest
        entry = Entry(
            type=EntryType(kind), at=self.now, policy=policy, ceremony=name, previous=previous, body=body
        )
        self.state = append_entry(self.state, entry, self.store, at=self.now)
        return entry

    def ceremony_state_of(self, asked: Request) -> CeremonyState:
        """Return the current state of the request."""
        return load_ceremony(self.store, asked.digest)

    def prove(self, first: int, index: int, size: int) -> Sequence[bytes]:
        """Return the inclusion proof for entry ``index`` in the ``size`` entries that start at ``first``."""
        _, nodes = Frontier().extend(
            leaf_hash(stored.entry.data) for stored in self.store.entries[first : first + size]
        )
        hashes = {(node.level, node.index): node.hash for node in nodes}
        return prove_inclusion(index, size, lambda level, number: hashes[level, number])

    def bundle(self, asked: Request) -> bytes:
        return write_file(make_bundle(self.ceremony_state_of(asked), self.store, self.prove))

    def status_file(self) -> bytes:
        made = make_status(self.state, self.store, self.prove, at=self.now)
        assert made is not None, "no witness has seen a status entry"
        return write_file(StatusFile(signed=made[0], status=sign(made[1], self.log_key)))

    def attach(self, content: str | bytes) -> str:
        """Store the content as an attachment, and return the attachment's digest."""
        made = Attachment.of(
            content.encode() if isinstance(content, str) else content, salt=bytes(SALT_BYTES)
        )
        self.attachments[made.digest] = made
        return made.digest

    def request_notes(self, why: str, **more: Any) -> dict[str, Any]:
        """Return the ``notes`` field for a request that gives this reason."""
        return dict(RequestNotes(deadline=self.now + 3 * DAY, reason=self.attach(why), **more).to_json())

    def decision_notes(self, *findings: Finding, why: str | None = None) -> dict[str, Any]:
        """Return the ``notes`` field for a decision with these findings and an optional reason."""
        reason = None if why is None else self.attach(why)
        return dict(DecisionNotes(findings=self.attach(write_findings(findings)), reason=reason).to_json())

    def record(self, version: str = "1.0") -> ReleaseRecord:
        """Return the release record for this version of widget."""
        cases = ceremonies_of(self.store, "widget", version)
        at_hand = {
            digest: self.attachments[digest]
            for digest in digests_to_read(cases, self.store) & self.attachments.keys()
        }
        return make_record(cases, self.state, self.store, at_hand, at=self.now)

    def page(self) -> LogPage:
        """Return the current log as a single page."""
        entries = tuple(stored.entry.data for stored in self.store.entries[self.state.first :])
        origin = self.state.policy.log.origin
        return LogPage(origin=origin, start=0, entries=entries, checkpoint=self.checkpoint(), is_last=True)

    def export(self) -> list[Item]:
        """Return the contents of a log export: all replaced logs, the current log, and the attachments."""
        return [*self.ended_logs, self.page(), *self.attachments.values()]


def start_log_that_drops_releases(org: InMemoryOrg, keep: int = 0) -> None:
    """Start a new log that inherits only the first ``keep`` releases."""
    org.change()
    log = witnessed_log(origin="log.acme.example/2")
    inherited = org.propose(log=log).inherited[:keep]
    proposal = org.propose(log=log, seen=heads_of(inherited)[-1])
    org.adopt(replace(proposal, inherited=inherited))


def start_log_that_discards(org: InMemoryOrg, *releases: str) -> None:
    """Start a new log whose policy lists these versions as discarded, as a recovery does."""
    notes = replace(org.settings, discarded=frozenset(releases)).to_json()
    org.change(log=replace(org.state.policy.log, origin="log.acme.example/recovered"), notes=notes)
