# SPDX-License-Identifier: Apache-2.0
"""Fuzzes a real agent with arbitrary responses from a malicious coordinator, without using sockets."""

import atexit
import re
import shutil
import sqlite3
from base64 import b64encode
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import patch

from google.protobuf.json_format import MessageToDict, Parse, ParseError

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import write_payload
from quorumseal.messages.holders import HoldersAwaitedError
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.proposal_checks import check_change, check_first_policy, check_sponsored
from quorumseal.policy.proposal_review import review_change
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.policy_receipts import find_unconfirmed_keys, sign_receipt
from quorumseal.release_key.signatures import certificate_message, open_public_files
from quorumseal.replay.log_store import MemoryStore
from quorumseal.rpc.grpc_client import GrpcTransport
from quorumseal.rpc.protobuf_conversion import write_envelope
from quorumseal.rpc.transport import CoordinatorTimeBudget
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.rules.proposals import awaited_signers, check_valid_successor, merge_proposals
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome, AgentSettings
from signer_agent.organization.proposals import open_enrollments
from signer_agent.releases.bundle_download import fetch_published
from signer_agent.signing.pending_proposals import open_proposals
from tests.fuzz.attacker import Attacker, CompromiseLevel
from tests.fuzz.target import Target, check_honest, check_shown, refusing
from tests.harness.agents import FakeTransport, branch_of, write_key
from tests.harness.documents import DAY, START
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import secret
from tests.policy.harness import enrollment, first_proposal
from tests.release_key.harness import listing

_NEXT: Final = b"\n--\n"
_HOME: Final = AgentHome(Path(mkdtemp()))
atexit.register(shutil.rmtree, _HOME.directory, ignore_errors=True)

_ORG: Final = InMemoryOrg(at=START - 1000 * DAY)  # a replica reads the real clock
_FORK: Final = branch_of(_ORG)
_FORK.release("6.6")
_RELEASED: Final = _ORG.release()
_FORK.submit_request(version="6.7")
_LATER: Final = FakeTransport(branch_of(_ORG))
_LATER.org.reject(_LATER.org.submit_request(version="2.0"), "carol")
_FIRST_END: Final = _LATER.org.state.size, _LATER.org.checkpoint()
_LATER.start_new_log()
_PROPOSED: Final = _ORG.propose("alice", expires=_ORG.now + 300 * DAY)
_ENROLLS: Final = write_payload(enrollment("erin"))
_WITH_HOST: Final = InMemoryOrg(release_keys=listing()).state
_RELEASE_KEY: Final = secret("release")
_RECEIPT: Final = sign_receipt(_WITH_HOST.policy.digest, _RELEASE_KEY)
_CERTIFICATE: Final = _RELEASE_KEY.sign(certificate_message("acme", _RELEASE_KEY.public))
_LOG: Final = [stored.entry.data for stored in _LATER.org.store.entries]
_MARKS: Final = {
    **{b"log%d" % index: data for index, data in enumerate(_LOG)},
    **{b"fork%d" % stored.position: stored.entry.data for stored in _FORK.store.entries},
    b"now": _ORG.checkpoint(),
    b"end": _FIRST_END[1],
    b"new": _LATER.org.checkpoint(),
    b"fork": _FORK.checkpoint(),
    b"bundle": _ORG.bundle(_RELEASED),
    b"status": _ORG.status_file(),
}


def _write_answer(method: str, draft: bytes) -> bytes:
    """Build an RPC response from the last line of a draft (see ``attacker``), which is protobuf JSON.

    The placeholder ``<0>`` stands for line 0 in base64. The names in ``_MARKS`` are placeholders too.
    """
    marks = {**_MARKS}
    last = b""
    for number, line in enumerate(Attacker(CompromiseLevel.NOTHING).seal(draft)[:4]):
        filled = re.sub(rb"<(\w+)>", lambda mark: b64encode(marks.get(mark[1], b"")), line, count=50)
        marks[b"%d" % number] = last = filled[: 1 << 17]
    try:
        return bytes(Parse(last, getattr(wire, f"{method}Response")()).SerializeToString())
    except ParseError, ValueError:
        return draft


def _open_agent(link: Any, replica: bytes = b"") -> Agent:
    def connect_in_memory(*_: object, **__: object) -> sqlite3.Connection:
        database = sqlite3.Connection(":memory:", isolation_level=None)
        if replica:
            database.deserialize(replica)
        return database

    with patch("sqlite3.connect", connect_in_memory):
        return Agent(_HOME, link)


_KEY: Final = write_key(_HOME.directory / "agent.key", "dan/witness")
_HOME.write_settings(AgentSettings(name="dan", organization="acme", coordinator="a:1", agent_key=_KEY))
_HOME.write_trust(_ORG.trust)
with _open_agent(FakeTransport(_ORG)) as _dan:
    _dan.sync()
    _REPLICA: Final = _dan.replica.database._connection.serialize()


def _read_log(agent: Agent) -> None:
    visible = "SELECT * FROM entries WHERE position < (SELECT size FROM snapshot)"  # This omits any draft.
    before = agent.replica.database.run(visible)
    try:
        agent.sync()
    except QuorumsealError:
        check_honest(agent.replica.database.run(visible) == before, "it was refused, and kept")
        if not agent.replica.has_split_view:
            raise
    for proof in agent.replica.split_view_proofs():
        check_honest(_FORK.state.checkpoint.text.encode() in proof.smaller + proof.larger, proof)
    head = agent.state.checkpoint.text.encode()
    signed = (b"now", b"end", b"new") if before else (b"now", b"end", b"new", b"fork")
    check_honest(any(_MARKS[mark].startswith(head) for mark in signed), head)


def _fetch(agent: Agent) -> None:
    with patch.multiple(
        "signer_agent.releases.bundle_download", now=lambda: _ORG.now, MAX_SIGNING_SECONDS=-1
    ):
        published, status = fetch_published(agent, _ORG.ceremony_state_of(_RELEASED))
    check_honest(status.heads[-1] == _ORG.state.witness_state.head, status)
    check_honest(not published.signature_files, published)  # The organization has no release key.


def _review_pending(agent: Agent) -> None:
    pending = agent.transport.get_pending()
    policy_context = PolicyContext(
        state=agent.state, history=agent.history, stored_before=agent.replica.count_stored_before
    )
    check_shown(*pending.invited)
    for enrolled in open_enrollments(pending, policy_context.state):
        check_honest(write_payload(enrolled) == _ENROLLS, enrolled)
    for proposal in open_proposals(pending, agent):
        with suppress(QuorumsealError):
            check_sponsored(proposal, policy_context, at=_ORG.now)
            check_change(proposal, policy_context, at=_ORG.now)
        review = review_change(proposal, policy_context, at=_ORG.now)
        check_honest(not review.signed_by or proposal.policy == _PROPOSED.policy, proposal)


def _found(agent: Agent) -> None:
    """Check a first policy as alice's ``join`` does. The coordinator can invent every key except hers."""
    own = enrollment("alice").keys
    for pending in agent.transport.get_pending().proposals[:1]:
        check_valid_successor(pending, None, MemoryStore())
        proposal = merge_proposals(None, pending, None)
        awaited_signers(proposal, None)
        root = check_first_policy(proposal, "acme", "alice", own, at=START)
        describe_policy(root, proposal.policy)
        signers = (*root.signers, *proposal.policy.signers)
        listed_keys = {key for member in signers if member.name == "alice" for key in member.keys}
        check_honest(listed_keys <= set(own), signers)


def _get_attachments(agent: Agent) -> None:
    found = agent.transport.get_attachments([digest_of(b"a"), digest_of(b"b")])
    check_honest(
        all(
            attachment.data in (b"a", b"b") and attachment.digest == key for key, attachment in found.items()
        ),
        found,
    )


def _call_others(agent: Agent) -> None:
    assert isinstance(agent.transport, GrpcTransport)
    agent.transport.needs_signing_key()
    agent.transport.poll_signing_task(wire.PollSigningTaskRequest())
    agent.transport.cosign(b"")


def _read_release_key_status(agent: Agent) -> None:
    status = agent.transport.get_release_key_status()
    for subject, holders in status.waiting.items():
        check_shown(subject, HoldersAwaitedError(holders).reason)
    if not find_unconfirmed_keys(_WITH_HOST, status.receipts):
        check_honest(_RECEIPT.payload in (receipt.payload for receipt in status.receipts), status)
    for signature in status.certificates.values():
        open_public_files("acme", _RELEASE_KEY.public, signature)
        check_honest(signature == _CERTIFICATE, signature)


_READERS: Final = (
    _read_log,
    _read_log,
    _fetch,
    _review_pending,
    _get_attachments,
    _call_others,
    _found,
    _read_release_key_status,
)


def read_answers(data: bytes) -> None:
    """Run the agent operation that the first byte selects. For operation 0, the agent has no log yet.

    The rest of the input contains the coordinator's responses, of which the last is repeated.
    """
    chosen = sum(data[:1]) % len(_READERS)
    left = data[1:].split(_NEXT)

    def call(method: str, _: bytes, **__: float) -> bytes:
        answer = left.pop(0) if len(left) > 1 else left[0]
        return _write_answer(method, answer) if answer.startswith(b"{") else answer

    channels: Any = SimpleNamespace(call=call, time_budget=CoordinatorTimeBudget(), close=tuple)
    with _open_agent(GrpcTransport(channels), _REPLICA if chosen else b"") as agent:
        _READERS[chosen](agent)


def _page(start: int, end: int, checkpoint: str, *, is_last: bool = True, of: str = "log") -> bytes:
    first = _FIRST_END[0] if checkpoint == "new" else 0
    before = (_MARKS[b"%b%d" % (of.encode(), index)] for index in range(first, start))
    page: Any = {
        "frontier": [b64encode(node).decode() for node in Frontier().extend(map(leaf_hash, before))[0].nodes],
        "origin": f"log.acme.example/{2 if first else 1}",
        "start_index": start - first,
        "entries": [f"<{of}{index}>" for index in range(start, end)],
        "checkpoint": checkpoint and f"<{checkpoint}>",
        "is_last_page": is_last,
    }
    return canonical_json(page)


def answers() -> Iterator[bytes]:
    size = _ORG.state.size
    end = _FIRST_END[0]
    signed = (sign_payload(_ENROLLS, secret(f"erin{by}")) for by in ("", "/witness", "/invitation"))
    joins = canonical_json(MessageToDict(write_envelope(join_envelopes(signed))))
    proposal = canonical_json({**_PROPOSED.to_json(), "policy_payload": "<0>"})
    pending = b'%b\n%b\n{"proposals":["<1>"],"enrollments":[%b],"invited_names":["zoe"]}'
    first = first_proposal()
    assert first.root_payload is not None
    founds = b"%b\n%b\n%b" % (
        first.root_payload,
        first.policy_payload.replace(digest_of(first.root_payload).encode(), b"<d0>"),
        canonical_json({**first.to_json(), "root_payload": "<0>", "policy_payload": "<1>"}),
    )
    published = (
        b'{"bundle_name":"a","bundle":"<bundle>","status_file":"<status>","published_locations":["a"],'
        b'"raw_signatures":"YQ==","signing_delay":"a"}'
    )
    deferring = b'{"attachments":["YQ=="],"deferred_digests":["%b"]}' % digest_of(b"b").encode()
    key_status = (
        b'{"policy_receipts":[%b],"certificate_signatures":{"a":"%b"},"awaited_holders":['
        b'{"subject":"widget@1.0","name":"dan","reason":"not-running"},{"subject":"widget","name":"rita"}]}'
    ) % (canonical_json(MessageToDict(write_envelope(_RECEIPT))), b64encode(_CERTIFICATE))
    log = "ReadLog"
    for chosen, *said in (
        (0, (log, _page(0, 1, "", is_last=False)), (log, _page(1, size, "now"))),
        (1, (log, _page(size, size, "now"))),
        (1, (log, _page(size, end, "end", is_last=False)), (log, _page(end, len(_LOG), "new"))),
        (1, (log, _page(size, _FORK.state.size, "fork", of="fork"))),
        (2, ("GetBundle", published), (log, _page(size, size, "now"))),
        (3, ("GetPendingChanges", pending % (_PROPOSED.policy_payload, proposal, joins))),
        (4, ("BatchGetAttachments", deferring), ("BatchGetAttachments", b'{"attachments":["Yg=="]}')),
        (
            5,
            ("GetInvitation", b'{"needs_signing_key":true}'),
            (
                "PollSigningTask",
                b'{"task":{"id":"YQ==","key_id":"a","commitments":["Yg=="],"message_index":1}}',
            ),
            ("SubmitCosignature", b"{}"),
        ),
        (6, ("GetPendingChanges", founds + b'\n{"proposals":["<2>"]}')),
        (7, ("GetReleaseKeyStatus", key_status)),
    ):
        yield b"%c%b" % (chosen, _NEXT.join(draft for _, draft in said))
        yield b"%c%b" % (chosen, _NEXT.join(_write_answer(*response) for response in said))


TARGETS: Final = {"answers": Target(refusing(read_answers), answers)}
