# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the parsing of logs, submitted statements, and policies by coordinators, agents, and auditors."""

import re
from collections.abc import Iterator
from contextlib import nullcontext
from copy import copy
from functools import cache
from types import SimpleNamespace
from typing import Any, Final

from coordinator.dashboard.phone_routes import take_decision, take_enrollment
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import EntryType, read_entry
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerificationInput, VerifiedRelease, verify
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.policy.bootstrap import draft_first_policy, read_initial_signers
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.proofs.signatures.dsse import Envelope, join_envelopes, sign_payload
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.attachment_reader import AttachmentSet
from quorumseal.record.request_summary import record_requests
from quorumseal.release_key.platform_statement import open_statement, write_statement
from quorumseal.replay.appending import append_entry, start_log
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.policy_lookup import read_policy
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.rpc.json_messages import read_object
from quorumseal.rules.state_machine import CoordinatorStateMachine, next_timer_at
from quorumseal.statements.notes import Extension, KeyBlock
from tests.fuzz.attacker import Attacker, CompromiseLevel
from tests.fuzz.target import Target, check_honest, refusing
from tests.harness.documents import ARTIFACT, DAY, START, approval, names, rejection, subject
from tests.harness.in_memory_org import ROLES, InMemoryOrg
from tests.harness.keys import key, owner, secret
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.policy.harness import FILE, enrollment, first_proposal

_MEMBERS: Final = ("alice", "bob", "carol", "rita", "ci", "bob/phone")
_ORG: Final = InMemoryOrg(release_keys=(ReleaseKey(key=key("release-key"), products=names("widget")),))
_RELEASED: Final = _ORG.release()
_BUNDLE: Final = _ORG.bundle(_RELEASED)
_OPEN: Final[Request] = _ORG.approve(_ORG.submit_request(version="2.0"), "alice")


def _check_still_readable(state: LogState, store: MemoryStore) -> None:
    """Check that the entries that a log has accepted do not break the code that reads the log later."""
    opening = (stored.entry for stored in store.entries if stored.entry.type is EntryType.STATEMENT)
    try:
        next_timer_at(state)
        read_snapshot(write_snapshot(state), store)
        for name in (entry.ceremony for entry in opening if entry.ceremony and not entry.previous):
            list(
                record_requests(
                    [load_ceremony(store, name)], {}, state, store, AttachmentSet({}), at=_ORG.now
                )
            )
    except QuorumsealError as error:
        raise AssertionError("the log can no longer be read") from error


@cache
def _draft_log() -> tuple[bytes, frozenset[tuple[bytes, bytes]]]:
    """Return the organization's log as a draft, and the signatures that its members have made."""
    lines = list[bytes]()
    marks = dict[bytes, bytes]()
    labels = {key(member).id: member.encode() for member in _MEMBERS}

    def add(text: bytes) -> int:
        digest = digest_of(text).encode()
        for old in sorted(marks, key=len, reverse=True):
            text = text.replace(old, marks[old])
        marks[digest] = b"<d%d>" % len(lines)
        lines.append(text)
        return len(lines) - 1

    for logged in _ORG.store.entries:
        for written in reversed(re.findall(rb'\{"payload":.*?\]\}', logged.entry.data)):  # the root first
            envelope = read_object(written, Envelope)
            by = b" ".join(labels[signature.keyid] for signature in envelope.signatures)
            marks[written] = b"<e%d %b>" % (add(envelope.payload), by)
        lines.append(b"!<t%d>" % add(logged.entry.data))
    owners = Attacker(CompromiseLevel.EVERYTHING)
    owners.seal(draft := b"\n".join(lines))
    return draft, frozenset(owners.signed)


def read_log(data: bytes) -> None:
    """Read a log from a draft (see ``attacker``), in which lines that start with ``!`` are the entries."""
    theft = CompromiseLevel(2 + sum(data[:1]) % 2)
    store = MemoryStore()
    at = START + 30 * DAY
    lines = Attacker(theft, _draft_log()[1]).seal(data[1:])
    entries = [read_entry(line[1:]) for line in lines if line.startswith(b"!")]
    require(bool(entries), "log.empty")
    state = start_log(entries[0], store, pinned=None, at=at)
    for entry in entries[1:]:
        state = append_entry(state, entry, store, at=at)
    _check_still_readable(state, store)
    if theft is not CompromiseLevel.EVERYTHING and state.root == _ORG.state.root:
        committed = {entry.ceremony for entry in entries if entry.type is EntryType.COMMIT}
        check_honest(state.policy == _ORG.state.policy and committed <= {_RELEASED.digest}, committed)


def _submit(envelope: Envelope, by: str) -> None:
    """Submit a statement, and check that its signer cannot act for others or approve a request alone."""
    store = copy(_ORG.store)
    store.entries = [*store.entries]
    store._by_index_key = copy(store._by_index_key)
    store._by_index_key.update({index_key: [*found] for index_key, found in store._by_index_key.items()})
    state_machine = CoordinatorStateMachine(_ORG.state, store, at=_ORG.now)
    statement = state_machine.submit(envelope)
    assert state_machine.state is not None
    if len(store.entries) > len(_ORG.store.entries):
        check_honest(statement.signer == owner(by), statement)
        check_honest(state_machine.state.witness_state.head == _ORG.state.witness_state.head, statement)
        _check_still_readable(state_machine.state, store)


def read_statement(data: bytes) -> None:
    """Submit one statement. The first byte selects the member who signs the rest of the input."""
    by = _MEMBERS[sum(data[:1]) % len(_MEMBERS)]
    _submit(sign_payload(data[1:], secret(by)), by)


def statements() -> Iterator[bytes]:
    at = _ORG.now
    policy = _ORG.state.policy.digest
    said: dict[str, Any] = {"signer": "rita", "signed_at": at}
    for document in (
        _ORG.draft(version="3.0"),
        Extension(**said, request=_OPEN.digest, deadline=at + 4 * DAY),
        KeyBlock(**said, policy=policy, owner="rita", keys=frozenset({key("rita").id})),
    ):
        yield b"\3" + write_payload(document)
    yield b"\0" + approval("alice", _OPEN, at, ROLES).payload
    yield b"\2" + rejection("carol", _OPEN, at, ROLES).payload


_BY_PHONE: Final = approval("bob/phone", _OPEN, _ORG.now, ROLES)
_ENROLLS: Final = write_payload(replace(enrollment("bob/phone"), agent_key=None))


def _signed_by(payload: bytes, labels: str) -> bytes:
    envelope = join_envelopes(sign_payload(payload, secret(label)) for label in labels.split())
    return canonical_json({"envelope": envelope.to_json(), "attachments": []})


def read_passkeys_answer(data: bytes) -> None:
    """Process a passkey's response.

    The first byte selects a decision or an enrollment, and whether the rest of the input is the body that the
    page sends or the data that the passkey signs.
    """
    is_signed, enrolls = divmod(sum(data[:1]) % 4, 2)
    body = (
        _signed_by(data[1:], "bob/phone bob/phone/invitation" if enrolls else "bob/phone")
        if is_signed
        else data[1:]
    )

    def take(envelope: Envelope, *_: object) -> None:
        check_honest(is_signed or envelope.payload == (_ENROLLS if enrolls else _BY_PHONE.payload), envelope)
        if not enrolls:
            _submit(envelope, "bob")

    log = nullcontext((_ORG.state, _ORG.store))
    host: Any = SimpleNamespace(log=lambda: log, submit=take, enroll=take, check_invitation=str)
    if enrolls:
        take_enrollment(host, body)
    else:
        take_decision(host, key("bob/phone").application or "", body)


def passkeys_answers() -> Iterator[bytes]:
    yield b"\0" + _signed_by(_BY_PHONE.payload, "bob/phone")
    yield b"\1" + _signed_by(_ENROLLS, "bob/phone bob/phone/invitation")
    yield from (b"\2" + _BY_PHONE.payload, b"\3" + _ENROLLS)


def read_policy_text(data: bytes) -> None:
    """Turn a ``policy.toml`` into a first proposal, or parse a proposed policy, and render the result."""
    root = _ORG.state.root
    policy = _ORG.state.policy
    if data.startswith(b"{"):
        proposed = read_policy(data)
    else:
        text = data.decode(errors="replace")
        joined = [enrollment(initial_signer) for initial_signer in read_initial_signers(text)[1]]
        first = draft_first_policy(text, joined, origin="log.acme.example/1", log_key=key("log"), at=START)
        root = first.root or root
        proposed = first.policy
        config = policy_config_of(root, proposed)
        check_honest(read_policy_config(write_policy_config(config)) == config, config)
    describe_policy(root, proposed)
    compare_policies(_ORG.state.root, policy, root, proposed)


def policies() -> Iterator[bytes]:
    with_jobs = FILE + FakeOidcIssuer().policy_lines(machine="ci")
    first = first_proposal(with_jobs)
    assert first.root is not None
    written = re.sub(r"(?m)^ *#.*\n|^\n", "", write_policy_config(policy_config_of(first.root, first.policy)))
    return iter([FILE.encode(), written.encode(), first.policy_payload, write_payload(_ORG.state.policy)])


@cache
def _release() -> VerifiedRelease:
    inputs = VerificationInput(files=(ArtifactFile(path=ARTIFACT, sha256=subject().digest.sha256),))
    return verify(_BUNDLE, _ORG.trust, inputs, status=None, at=_ORG.now)


_SHIPPED: Final = (subject(content=b"signed"),)
_COPIES: Final = write_statement(_RELEASED, _SHIPPED, secret("release-key"))


def read_copies(data: bytes) -> None:
    """Check a list of platform-signed files, which must not be able to omit an approved file.

    If the first byte is odd, the rest of the input is signed with the release key.
    """
    is_stolen = sum(data[:1]) % 2
    file = data[1:]
    if is_stolen:
        file = canonical_json(sign_payload(file, secret("release-key")).to_json())
    _, shipped = open_statement(file, _release().commit.ceremony.request, _release().newest_policy)
    check_honest(ARTIFACT in {artifact.name for artifact in shipped}, shipped)
    if not is_stolen:
        check_honest(shipped == _SHIPPED, shipped)


TARGETS: Final = {
    "log": Target(refusing(read_log), lambda: [prefix + _draft_log()[0] for prefix in (b"0", b"1")]),
    "statements": Target(refusing(read_statement), statements),
    "passkeys": Target(refusing(read_passkeys_answer), passkeys_answers),
    "policy": Target(refusing(read_policy_text), policies),
    "copies": Target(
        refusing(read_copies), lambda: [b"0" + _COPIES, b"1" + read_object(_COPIES, Envelope).payload]
    ),
}
