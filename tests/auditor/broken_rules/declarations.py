# SPDX-License-Identifier: Apache-2.0
"""The rows for the rules that refuse a declaration or a cosignature, both of which are logged as notes."""

from collections.abc import Callable
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.policy import ReleaseKey, Witness
from quorumseal.kernel.statements import Request, Statement
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.statements.notes import DeliveryOutcome, Extension, GoAhead, KeyBlock, Receipt, Report
from tests.auditor.broken_rules.decisions import Opening
from tests.auditor.broken_rules.endings import ROOM_FOR_ONE_REVOCATION
from tests.auditor.broken_rules.logs import build_entry
from tests.auditor.broken_rules.requests import UNKNOWN
from tests.auditor.broken_rules.rows import Incomplete, OnlyCoordinator, Unprovable, Violation
from tests.harness.documents import DAY, HOUR, MINUTE, START, names, sign
from tests.harness.in_memory_org import POLICY, SETTINGS, InMemoryOrg
from tests.harness.keys import key, key_ids, owner, secret
from tests.harness.publishers import PYPI, with_targets
from tests.kernel.results import FOREIGN, OK
from tests.rules.delivery_helpers import signed_list

Story = Callable[[InMemoryOrg], Envelope]

_PUBLISHING: Final = {
    **with_targets(PYPI),
    "release_keys": (ReleaseKey(key=key("release"), products=names("widget")),),
}
_UNUSABLE_WITNESS: Final = Witness(name="acme/erin", key=key("erin/p256"))
_FORGED: Final = "without their signature"


def _declaration(kind: type[Statement], by: str, opening: Opening, **fields: Any) -> Story:
    """Return a story that signs a declaration about the request that ``opening`` returns."""

    def story(org: InMemoryOrg) -> Envelope:
        usual: dict[str, Any] = {"request": opening(org).digest, "signer": owner(by.partition(" ")[0])}
        if kind is GoAhead:
            usual["policy"] = org.state.policy.digest
        return sign(kind(signed_at=org.now, **usual | fields), by)

    return story


def _extension(opening: Opening = InMemoryOrg.submit_request, by: str = "rita", **fields: Any) -> Story:
    return _declaration(Extension, by, opening, **{"deadline": START + 5 * DAY, **fields})


def _report(opening: Opening, by: str = "rita") -> Story:
    return _declaration(Report, by, opening, text=FOREIGN)


def _receipt(opening: Opening = InMemoryOrg.release, by: str = "pub", **fields: Any) -> Story:
    return _declaration(Receipt, by, opening, target=PYPI.name, outcome=DeliveryOutcome.DELIVERED, **fields)


def _signed_files(opening: Opening = InMemoryOrg.release, by: str = "release") -> Story:
    def story(org: InMemoryOrg) -> Envelope:
        request = opening(org)
        return _receipt(lambda _: request, signed=signed_list(request, by=by))(org)

    return story


def _block(by: str, **changes: Any) -> Story:
    def story(org: InMemoryOrg) -> Envelope:
        usual: dict[str, Any] = {"policy": org.state.policy.digest, "keys": key_ids("dan")}
        return sign(KeyBlock(signer=by, signed_at=org.now, owner="dan", **usual | changes), by)

    return story


def _emergency(org: InMemoryOrg) -> Request:
    return org.release(action="break-glass")


def _expired(org: InMemoryOrg) -> Request:
    request = org.submit_request()
    org.wait(3 * DAY)
    return request


def _past_its_deadline(org: InMemoryOrg) -> Request:
    request = org.submit_request()
    org.now += 3 * DAY
    return request


def _ended_for_lack_of_room(org: InMemoryOrg) -> Request:
    org.release()
    org.release("2.0")
    request = org.submit_request(action="revoke")
    org.release("2.0", "revoke")
    return request


def _old_release(org: InMemoryOrg) -> Request:
    request = org.release()
    org.wait(31 * DAY)
    return request


def _with_listed_files(org: InMemoryOrg) -> Request:
    request = org.release()
    org.submit(_signed_files(lambda _: request)(org))
    org.now += MINUTE
    return request


def _logged_extension(org: InMemoryOrg) -> Envelope:
    envelope = _extension()(org)
    org.submit(envelope)
    return envelope


def _repeated_vote(org: InMemoryOrg) -> Envelope:
    org.submit(_block("alice")(org))
    org.now += MINUTE
    return _block("alice")(org)


def _late_veto(org: InMemoryOrg) -> Envelope:
    org.release()
    return org.signed_veto()


def _misplaced(**changes: Any) -> Callable[[InMemoryOrg], Entry]:
    return lambda org: replace(build_entry(org, _extension()(org)), **changes)


def _cosignature(org: InMemoryOrg, note: bytes) -> Entry:
    body = {"cosigned": note.decode()}
    return Entry(type=EntryType.NOTE, at=org.now, policy=org.state.policy.digest, body=dict(body))


def _cosigned_by_thief(name: str) -> Callable[[InMemoryOrg], Entry]:
    def story(org: InMemoryOrg) -> Entry:
        line = cosign(org.state.checkpoint, secret("thief"), name, at=org.now)
        return _cosignature(org, org.checkpoint() + line.encode())

    return story


def _cosigned_by_blocked_key(org: InMemoryOrg) -> Entry:
    org.block("carol", "alice bob")
    return _cosignature(org, org.cosignature("carol"))


def _cosigned_while_nothing_waits(org: InMemoryOrg) -> Entry:
    org.cosign_checkpoint()
    return _cosignature(org, org.cosignature("bob"))


def _cosigned_twice(org: InMemoryOrg) -> Entry:
    note = org.cosignature("alice")
    org.cosign_checkpoint("alice")
    return _cosignature(org, note)


ROWS: Final = (
    # All declarations.
    Violation("open_declaration: statement.signature #1", _extension(by="rita alice")),
    Violation("open_declaration: statement.signature #2", _extension(by="rita/stolen"), words=_FORGED),
    Violation("check_statement: key.unlisted", _extension(by="bob", signer="rita"), words=_FORGED),
    Violation("check_statement: statement.passkey", _extension(by="bob/phone")),
    Violation(
        "check_new: statement.repeated", _logged_extension, earlier_answer=OK, words="[statement.repeated]"
    ),
    Violation("load_ceremony: ceremony.unknown", _extension(InMemoryOrg.draft)),
    Violation("apply_note: note.misplaced #1", _misplaced(previous=FOREIGN)),
    Violation("apply_note: note.misplaced #2", _misplaced(ceremony=FOREIGN)),
    Incomplete("check_readable: unreadable #1", _extension(notes=UNKNOWN)),
    Unprovable("check_admissible: format.unknown", "Every statement that can be parsed has a known type."),
    Unprovable(
        "check_declaration: statement.unreadable", "Every declaration that can be parsed has a known type."
    ),
    # Extensions.
    Violation("check_open: ceremony.vetoed", _extension(lambda org: org.reject(org.submit_request(), "dan"))),
    Violation(
        "check_open: ceremony.cancelled", _extension(lambda org: org.cancel(org.submit_request(), "rita"))
    ),
    Violation("check_open: ceremony.expired", _extension(_expired)),
    Violation(
        "check_open: status.full ceremony",
        _extension(_ended_for_lack_of_room),
        limits=ROOM_FOR_ONE_REVOCATION,
    ),
    Violation("check_open: ceremony.ended", _extension(InMemoryOrg.release)),
    Violation("_check_extension: ceremony.expired", _extension(_past_its_deadline)),
    Violation("_check_extension: statement.not_allowed extension", _extension(by="ci")),
    Violation(
        "_check_extension: statement.quota extensions",
        _extension(),
        policy={"notes": replace(SETTINGS, max_extensions=0).to_json()},
    ),
    Violation("_check_extension: request.deadline extension", _extension(deadline=START + 8 * DAY)),
    # Reports.
    Violation("_check_report: request.mismatch report", _report(InMemoryOrg.release)),
    Violation("_check_report: statement.not_allowed report", _report(_emergency, "ci")),
    Violation(
        "_check_report: statement.quota reports",
        _report(_emergency),
        limits={"replay.extensions_and_reports.MAX_REPORTS_PER_SIGNER": 0},
    ),
    # Receipts and go-aheads.
    Violation(
        "check_delivery_declaration: delivery.not_possible unapproved",
        _receipt(InMemoryOrg.submit_request),
        policy=_PUBLISHING,
    ),
    Violation(
        "check_delivery_declaration: delivery.not_possible no_publisher",
        _declaration(GoAhead, "bob", InMemoryOrg.release),
    ),
    Violation("check_delivery_declaration: receipt.not_allowed", _receipt(by="bob"), policy=_PUBLISHING),
    Violation(
        "check_delivery_declaration: receipt.too_many",
        _receipt(),
        policy=_PUBLISHING,
        limits={"replay.receipts.MAX_RECEIPTS": 0},
    ),
    Violation(
        "check_delivery_declaration: statement.policy",
        _declaration(GoAhead, "bob", InMemoryOrg.release, policy=FOREIGN),
        policy=_PUBLISHING,
    ),
    Violation(
        "check_delivery_declaration: statement.not_allowed publish",
        _declaration(GoAhead, "rita", InMemoryOrg.release),
        policy=_PUBLISHING,
    ),
    Violation(
        "check_delivery_declaration: delivery.not_possible too_old",
        _declaration(GoAhead, "bob", _old_release),
        policy=_PUBLISHING,
    ),
    Violation(
        "check_delivery_declaration: statement.quota publish",
        _declaration(GoAhead, "bob", InMemoryOrg.release),
        policy=_PUBLISHING,
        limits={"replay.receipts.MAX_GO_AHEADS_PER_SIGNER": 0},
    ),
    Violation("_check_signed_files: receipt.signed_files #1", _signed_files(_emergency), policy=_PUBLISHING),
    Violation(
        "_check_signed_files: receipt.signed_files #2", _signed_files(_with_listed_files), policy=_PUBLISHING
    ),
    Violation("_check_signed_files: receipt.signed_files #3", _signed_files(by="pub"), policy=_PUBLISHING),
    OnlyCoordinator(
        "check_size_quota: statement.too_large", "The quota bounds what loading a release's receipts costs."
    ),
    # Key blocks.
    Violation("add_block: statement.policy", _block("alice", policy=FOREIGN)),
    Violation("add_block: block.keys", _block("alice", keys=key_ids("carol"))),
    Violation("add_block: statement.not_allowed block", _block("ci")),
    Violation("add_block: block.repeated", _repeated_vote),
    # Vetoes.
    Violation("check_veto: statement.policy", lambda org: org.signed_veto(first_policy=FOREIGN)),
    Violation("check_veto: decision.not_allowed no_role", lambda org: org.signed_veto("rita")),
    Violation("check_admissible: request.already_approved", _late_veto, words="was already approved"),
    OnlyCoordinator(
        "check_veto_quota: request.quota vetoes",
        "The quota only limits flooding, and logging a valid veto must never count against the coordinator.",
    ),
    # Cosignatures.
    Violation(
        "open_cosignature: cosignature.unlisted #1",
        _cosigned_by_thief("acme/erin"),
        policy={"log": replace(POLICY.log, witnesses=(*POLICY.log.witnesses, _UNUSABLE_WITNESS))},
    ),
    Violation("open_cosignature: cosignature.unlisted #2", _cosigned_by_thief("acme/alice")),
    Violation("_named_witness: cosignature.unlisted", _cosigned_by_thief("acme/thief")),
    Violation(
        "_apply_cosignature: note.misplaced",
        lambda org: replace(_cosignature(org, org.cosignature("alice")), ceremony=FOREIGN),
    ),
    Violation("_apply_cosignature: key.blocked", _cosigned_by_blocked_key),
    Violation(
        "_apply_cosignature: cosignature.time",
        lambda org: _cosignature(org, org.cosignature("alice", at=org.now + HOUR)),
    ),
    Violation("_apply_cosignature: cosignature.not_needed #1", _cosigned_while_nothing_waits),
    Violation("_apply_cosignature: cosignature.not_needed #2", _cosigned_twice),
)
