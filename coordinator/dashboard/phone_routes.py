# SPDX-License-Identifier: Apache-2.0
"""Defines the HTTP endpoints that the approval page calls from its own origin.

These endpoints do not use cookies or sessions. A signature identifies the person who approves, rejects, or
joins, so cross-site request forgery (CSRF) gives an attacker none of the victim's authority.

The functions that implement the endpoints block, so they run in threads.
"""

import asyncio
import hmac
import logging
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from http import HTTPStatus
from typing import Annotated, Final

from starlette.middleware import Middleware
from starlette.middleware.cors import CORSMiddleware
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from coordinator.dashboard.render_pool import BUSY, RenderPool
from coordinator.dashboard.settings import DashboardSettings
from coordinator.services.context import ServiceContext
from coordinator.services.passkey_links import link_token
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import format_timestamp
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Approval, Rejection
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import Base64, encode_base64
from quorumseal.proofs.strict_json.objects import Bounds, JsonObject
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.attachment_reader import AttachmentSet
from quorumseal.record.release_record import digests_to_read
from quorumseal.record.request_summary import record_requests
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.replay.escalation import escalates
from quorumseal.replay.log_state import LogState, get_ceremony_state
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.replay.statement_checks import find_decided_request
from quorumseal.rpc.json_messages import read_object
from quorumseal.rules.pending_approvers import is_for_threshold_key
from quorumseal.rules.proposals import open_enrollment
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes, RequestNotes, decision_notes

NO_REQUEST: Final = "phone.no_request"
"""The error code for both an unauthorized and an unknown request, so that callers cannot tell them apart."""
_STATUS_BY_VALIDITY: Final = {
    Validity.GOOD: "approved",
    Validity.PROVISIONAL: "approved",
    Validity.AWAITS_WITNESS: "needs-witness",
}

TOO_LARGE: Final = "statement.too_large"
MAX_BODY_VALUES: Final = 32
"""The page sends a few fixed fields whose values are base64 strings, so an honest body has about ten."""
MAX_ENROLLMENT_BYTES: Final = 8 << 10
"""An enrollment names its own keys, so it must be parsed before its signatures can be verified."""

type Answer = dict[str, JsonValue]


class SignedSubmission(JsonObject):
    """The body of a POST request from the approval page: a signed envelope and its attachments."""

    envelope: Envelope
    attachments: Annotated[tuple[Base64, ...], Bounds(0, 2)]


class LinkToken(JsonObject):
    """The body with which the page reads a request. A token in the URL would end up in the proxy's logs."""

    token: str


def read_request(context: ServiceContext, page: str, request: str, name: str, body: bytes) -> Answer:
    """Return a request's signed documents and its status. The approval page can verify only the documents.

    Links remain in mailboxes, so after a request ends, its link reveals only who vetoed it, and the reasons
    for rejections and for an emergency that is still open.
    A link stops working when its passkey leaves the policy, which locks out former members and thieves. A
    block alone would not do that, because it ends when the key is revoked.

    Args:
        context: The coordinator.
        page: The origin of the approval page.
        request: The digest of the request.
        name: The approver, who must have an unblocked passkey for that origin.
        body: The token from the approver's link, as a ``LinkToken``.
    """
    token = _read_json(body, LinkToken).token
    expected_token = link_token(context, request, name)
    require(hmac.compare_digest(token.encode(), expected_token.encode()), NO_REQUEST)

    with context.log() as (state, history):
        ceremony = _find_ceremony(request, state, history)
        require(_still_has_passkey(name, page, ceremony, state), NO_REQUEST)

        ceremonies = ceremonies_of(history, ceremony.request.product, ceremony.request.version)
        records = record_requests(ceremonies, {}, state, history, AttachmentSet({}), at=context.now())
        record = next(record for record in records if record.digest == request)
        signed = load_policy(history, ceremony.request.policy).signed
        if record.is_open:
            status = "open"
            digests = set(digests_to_read([ceremony], history))
        else:
            status = _final_status_of(ceremony, context, state, history)
            digests = _objections(ceremony)

    emergency = _find_open_emergency(ceremony, state)
    if emergency and isinstance(emergency.notes, RequestNotes) and emergency.notes.reason:
        digests.add(emergency.notes.reason)
    attachments = context.attachments(digests)

    is_emergency = emergency is not None or (record.is_open and record.action is Action.BREAK_GLASS)
    skipped = record.ties.skipped if is_emergency else None

    return {
        "root": encode_base64(signed.roots[-1].payload),
        "policy": encode_base64(signed.policy.payload),
        "request": read_body(ceremony.chain[0].entry, Envelope).to_json(),
        "decisions": _decision_envelopes(ceremony, state),
        "emergency": read_body(emergency.chain[0].entry, Envelope).to_json() if emergency else None,
        "attachments": {digest: encode_base64(attachment.data) for digest, attachment in attachments.items()},
        "state": status,
        "until": format_timestamp(record.veto_deadline or record.deadline),
        "ratifies": record.ratifies,
        "vetoed_by": list(record.vetoed_by),
        "missing": record.missing,
        "pending_approvers": list(record.pending_approvers),
        "has_threshold_key": is_for_threshold_key(ceremony.ceremony),
        "skipped_rebuilders": {"problem": str(skipped.problem), "names": list(skipped.names)}
        if skipped
        else None,
        "has_twin": _has_twin(ceremony, emergency, name, state),
    }


def _still_has_passkey(name: str, page: str, ceremony: CeremonyState, state: LogState) -> bool:
    """Return whether a signer has a usable passkey that both the request's policy and the active one list."""
    signers = ceremony.ceremony.policy.signers
    keys = (key for signer in signers if signer.name == name for key in signer.keys)
    return any(key in state.policy.keys and _is_passkey_for(page, key, state) for key in keys)


def _find_open_emergency(ceremony: CeremonyState, state: LogState) -> CeremonyState | None:
    """Return the open request that escalates this one."""
    for other in state.open_ceremonies.values():
        if escalates(other.request, ceremony.request):
            return other
    return None


def _decision_envelopes(ceremony: CeremonyState, state: LogState) -> list[JsonValue]:
    """Return the signed decisions on a request, except for approvals by blocked keys."""
    envelopes: list[JsonValue] = []
    for logged, signed in zip(ceremony.chain[1:], ceremony.ceremony.decisions, strict=False):
        if isinstance(signed.decision, Approval) and signed.key.id in state.blocked:
            continue
        envelopes.append(read_body(logged.entry, Envelope).to_json())
    return envelopes


def _objections(ceremony: CeremonyState) -> set[str]:
    """Return the digests of the reasons that signers gave for rejecting a request."""
    decisions = (signed.decision for signed in ceremony.decisions)
    notes = (decision_notes(decision) for decision in decisions if isinstance(decision, Rejection))
    return {note.reason for note in notes if isinstance(note, DecisionNotes) and note.reason}


def _has_twin(ceremony: CeremonyState, emergency: CeremonyState | None, name: str, state: LogState) -> bool:
    # The page itself explains how a decision affects the other half of an escalation.
    notes = ceremony.request.notes or {}
    linked = [notes.get("escalates")]
    if emergency:
        linked.append(emergency.request.digest)

    others = (other for digest, other in state.open_ceremonies.items() if digest not in linked)
    return any(_is_twin(other, ceremony, name) for other in others)


def _is_twin(other: CeremonyState, ceremony: CeremonyState, name: str) -> bool:
    """Return whether another request could have the same effect, and the signer has not rejected it.

    A requester can open two such requests, and hope that the signer takes the second notification for a
    duplicate. The page therefore never lets a signer believe that one rejection has settled the matter.
    """
    has_same_effect = (
        other.release.lower() == ceremony.release.lower()
        and other.request.action.releases == ceremony.request.action.releases
    )
    if other.request.digest == ceremony.request.digest or not has_same_effect:
        return False

    rejecters = {
        signed.decision.signer for signed in other.decisions if isinstance(signed.decision, Rejection)
    }
    return name not in rejecters


def take_decision(context: ServiceContext, page: str, body: bytes) -> Answer:
    """Submit an approval or rejection that a passkey of the active policy has signed.

    Anyone can call this endpoint, so the signature is verified before the payload is parsed. A decision that
    is already in the log is not passed to the log writer again, because anyone can copy a decision from a
    public bundle.
    """
    submission = _read_json(body, SignedSubmission)
    envelope = submission.envelope
    with context.log() as (state, history):
        require(len(envelope.signatures) == 1, NO_REQUEST)
        signers = state.policy.signers_of(envelope)
        require(any(_is_passkey_for(page, signer.key, state) for signer in signers), NO_REQUEST)

        request = find_decided_request(envelope.payload) or ""
        ceremony = _find_ceremony(request, state, history)

    if not ceremony.has_decision(digest_of(envelope.payload)):
        require(ceremony.ending is None, "ceremony.ended", release=ceremony.release)
        context.submit(envelope, [Attachment(data=attachment) for attachment in submission.attachments])
    return {}


def check_invitation(context: ServiceContext, key_id: str) -> Answer:
    """Raise an error if an invitation is no longer valid, so that the page creates no useless passkey."""
    context.check_invitation(key_id)
    return {}


def take_enrollment(context: ServiceContext, body: bytes) -> Answer:
    """Submit the enrollment of a new passkey, which must also be signed with the key of an invitation."""
    require(len(body) <= MAX_ENROLLMENT_BYTES, TOO_LARGE)
    envelope = _read_json(body, SignedSubmission).envelope
    enrollment = open_enrollment(envelope)
    require(enrollment.agent_key is None, "enrollment.keys")

    try:
        context.check_invitation(enrollment.voucher.id)  # Uninvited callers must not reach the log writer.
    except QuorumsealError as error:
        if error.code != "invitation.used":  # The same passkey may be retrying after a lost response.
            raise

    context.enroll(envelope)
    return {}


def _read_json[T: JsonObject](body: bytes, kind: type[T]) -> T:
    """Parse an unauthenticated request body.

    The cost of strict JSON parsing depends on the number of values, far more than on the number of bytes.
    Without a limit on the number of values, a few requests per second would use up the CPU and keep vetoes
    from arriving.
    """
    estimated_values = body.count(b",") + body.count(b"[") + body.count(b"{")
    require(estimated_values <= MAX_BODY_VALUES, TOO_LARGE)
    return read_object(body, kind)


def _find_ceremony(request: str, state: LogState, history: LogHistory) -> CeremonyState:
    require(bool(history.find(index_keys.ceremony(request), newest=1)), NO_REQUEST)
    return get_ceremony_state(request, state, history)


def _is_passkey_for(page: str, key: Key, state: LogState) -> bool:
    return key.is_passkey and key.application == page and key.id not in state.blocked


def _final_status_of(
    ceremony: CeremonyState, context: ServiceContext, state: LogState, history: LogHistory
) -> str:
    if not ceremony.is_committed:
        return "ended"
    if not ceremony.request.action.releases:
        return "stopping"

    validity = validity_of(ceremony, state, history, at=context.now())
    return _STATUS_BY_VALIDITY.get(validity.condition, "stopped")


MAX_BODY_BYTES: Final = 1 << 20
"""Enough for the largest possible approval, including its findings and reason, in base64."""
_TRANSIENT_CODE_PREFIXES: Final = (BUSY, "coordinator.", "storage.", "limit.")

type _Handler = Callable[[Mapping[str, str], bytes], Answer]


def routes(context: ServiceContext, settings: DashboardSettings, threads: RenderPool) -> list[Route]:
    """Return the routes under ``/phone/``, or an empty list if no approval page is configured."""
    page = settings.approval_page
    if not page:
        return []

    endpoints: dict[tuple[str, str], _Handler] = {
        ("POST", "requests/{digest}/{name}"): lambda path, body: read_request(
            context, page, f"sha256:{path['digest']}", path["name"], body
        ),
        ("POST", "decisions"): lambda _, body: take_decision(context, page, body),
        ("GET", "invitations/{key}"): lambda path, _: check_invitation(context, f"sha256:{path['key']}"),
        ("POST", "enrollments"): lambda _, body: take_enrollment(context, body),
    }

    cors = Middleware(CORSMiddleware, allow_origins=[page], allow_methods=["GET", "POST"], max_age=600)
    route = partial(Route, middleware=[cors])
    return [
        route(f"/phone/{path}", _make_endpoint(handler, page, threads), methods=[method, "OPTIONS"])
        for (method, path), handler in endpoints.items()
    ]


def _make_endpoint(
    handler: _Handler, page: str, threads: RenderPool
) -> Callable[[Request], Awaitable[Response]]:
    async def answer(request: Request) -> Response:
        try:
            # Without this check, a malicious site could reach an internal coordinator via a victim's browser.
            require(request.headers.get("origin") == page, "phone.other_page")

            # Read the body before taking a thread. Otherwise, slow uploads could occupy all the threads.
            body = await _read_body(request)
            result = await threads.run(partial(handler, request.path_params, body))
            return JSONResponse(result)
        except QuorumsealError as error:
            is_transient = error.code.startswith(_TRANSIENT_CODE_PREFIXES)
            status = HTTPStatus.SERVICE_UNAVAILABLE if is_transient else HTTPStatus.BAD_REQUEST
            return JSONResponse(error.identifiers(), status)
        except TimeoutError, ClientDisconnect, asyncio.CancelledError:
            # These errors are not logged, because anyone could cause them to flood the application log.
            return JSONResponse({"code": BUSY}, HTTPStatus.SERVICE_UNAVAILABLE)
        except Exception:
            logging.getLogger("dashboard").exception("Failed to handle a request from the approval page")
            return JSONResponse({"code": "coordinator.internal_error"}, HTTPStatus.INTERNAL_SERVER_ERROR)

    return answer


async def _read_body(request: Request) -> bytes:
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        require(len(body) <= MAX_BODY_BYTES, TOO_LARGE)
    return bytes(body)
