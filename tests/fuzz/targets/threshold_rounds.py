# SPDX-License-Identifier: Apache-2.0
"""Fuzzes a holder with a malicious coordinator's tasks, and a coordinator with a malicious holder's replies.

The key has two holders. The holder dan is honest, and the fuzzer controls rita. An input is a sequence of
messages in protobuf or in its JSON form. The nonces are the same in every run, so the corpus stays valid.
"""

import atexit
import shutil
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path
from random import Random
from tempfile import mkdtemp
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import Mock, patch

from google.protobuf.json_format import MessageToJson, Parse, ParseError
from google.protobuf.message import DecodeError, Message

from coordinator.release_key.threshold_signer import ThresholdSigner
from quorumseal.errors import QuorumsealError
from quorumseal.messages.holders import HoldersAwaitedError
from quorumseal.record.awaited_holders import HolderReason
from quorumseal.release_key.signatures import certificate_message, messages_of
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.threshold.frost import Nonces, SigningRound
from signer_agent.home.home import AgentHome
from signer_agent.release_key.threshold import holder, holder_service
from signer_agent.release_key.threshold.share_files import Acceptance, ShareFiles
from tests.fuzz.target import FalseAcceptanceError, Target, check_honest, check_shown, refusing
from tests.harness.documents import signer
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.key_shares import (
    labeled_share,
    shared_public_key,
    stored_share,
    threshold_key,
    with_threshold_keys,
)

_NEXT: Final = b"\n--\n"
_MAX_MESSAGES: Final = 12
_HOLDERS: Final = "dan rita"
_KEY = threshold_key(_HOLDERS)
_PUBLIC = shared_public_key(_HOLDERS)

_ORG: Final = InMemoryOrg(**with_threshold_keys(widget=_HOLDERS))
_ACCEPTED: Final = _ORG.state.policy
_RELEASED: Final = _ORG.release()
_ORG.change(signers=(*POLICY.signers, signer("mallory", "engineering")))
_NOT_TO_SIGN: Final = (
    _ORG.release("2.0"),
    _ORG.release("2.0", "revoke"),
    _ORG.release("3.0", "break-glass"),
    _ORG.release("4.0", by="mallory carol"),
    _ORG.approve(_ORG.submit_request(version="5.0"), "alice"),
)
_SIGNABLE: Final = {
    "": (certificate_message("acme", _PUBLIC),),
    _RELEASED.digest: messages_of("acme", _RELEASED, _ACCEPTED, _PUBLIC),
}
"""The only messages that dan may sign, by the task's request digest."""

_HOME: Final = AgentHome(Path(mkdtemp()))
atexit.register(shutil.rmtree, _HOME.directory, ignore_errors=True)
ShareFiles(_HOME).add_share(stored_share("dan"))
ShareFiles(_HOME).accept("widget", Acceptance(key=_KEY, policy=_ACCEPTED.digest, closed_logs=0))


def _read_messages[T: Message](data: bytes, kind: type[T]) -> list[T]:
    try:
        parts = data.split(_NEXT)[:_MAX_MESSAGES]
        return [Parse(part, kind()) if part.startswith(b"{") else kind.FromString(part) for part in parts]
    except DecodeError, ParseError, ValueError:
        return []


def _write_messages(*messages: Message) -> Iterator[bytes]:
    yield _NEXT.join(message.SerializeToString() for message in messages)
    yield _NEXT.join(MessageToJson(message, indent=None).replace(": ", ":").encode() for message in messages)


def _round_of(task: wire.SigningTask, messages: tuple[bytes, ...]) -> SigningRound:
    return SigningRound(_PUBLIC.raw, messages[task.message_index], dict(enumerate(task.commitments, start=1)))


class _UncheckedHolder:
    """A holder that signs the given messages without checking anything."""

    def __init__(self, name: str, messages: tuple[bytes, ...]) -> None:
        self._number = _HOLDERS.split().index(name) + 1
        self._secret = labeled_share(name)[0]
        self._messages = messages
        chance = Random(name)
        self._nonces = [Nonces(self._secret, chance.randbytes) for _ in messages]
        self.commitments = [pair.commitment for pair in self._nonces]

    def answer(self, task: wire.SigningTask) -> wire.SigningReply:
        if not task.commitments:
            return wire.SigningReply(value=self.commitments[task.message_index])
        signing = _round_of(task, self._messages)
        nonces = self._nonces[task.message_index]
        return wire.SigningReply(value=signing.sign_share(self._number, self._secret, nonces))


def _run_holder(tasks: list[wire.SigningTask]) -> list[wire.SigningReply]:
    """Send the tasks to the polling loop of dan's agent, and return the reply to each of them."""
    stop = threading.Event()
    remaining = iter(tasks)
    replies = list[wire.SigningReply]()

    def poll_signing_task(request: wire.PollSigningTaskRequest) -> wire.SigningTask:
        replies.append(request.reply)
        if len(replies) > len(tasks):
            stop.set()
        return next(remaining, wire.SigningTask())

    agent: Any = SimpleNamespace(
        home=_HOME,
        sync=lambda: _ORG.state,
        state=_ORG.state,
        history=_ORG.store,
        transport=SimpleNamespace(poll_signing_task=poll_signing_task),
    )
    with (
        patch.object(holder, "_randomness", Random(0).randbytes),
        patch.multiple(holder_service, now=lambda: _ORG.now, _PAUSE_SECONDS=0),
    ):
        holder_service.poll(agent, stop, lambda _, *texts: check_shown(*texts))
    return replies[1:]


def read_tasks(data: bytes) -> bool:
    """Return whether dan signs anything. He may sign only a valid release, and only once with each nonce."""
    tasks = _read_messages(data, wire.SigningTask)
    used = set[bytes]()
    for task, reply in zip(tasks, _run_holder(tasks), strict=True):
        check_honest(reply.refusal in {"", *HolderReason}, reply)
        if not reply.value:
            continue
        messages = _SIGNABLE.get(task.request_digest, ())
        check_honest(task.key_id == _KEY.key and task.message_index < len(messages), task)
        if task.commitments:
            signing = _round_of(task, messages)
            signing.check_signature_share(1, reply.value, _KEY.shares[0].point)
            check_honest(signing.commitments.keys() == {1, 2} and signing.commitments[1] not in used, task)
            used.add(signing.commitments[1])
    return bool(used)


def tasks() -> Iterator[bytes]:
    def task(request: str, *commitments: bytes) -> wire.SigningTask:
        index = 1 if request else 0
        return wire.SigningTask(
            id=b"1", key_id=_KEY.key, request_digest=request, message_index=index, commitments=commitments
        )

    for request, messages in _SIGNABLE.items():
        (reply,) = _run_holder([task(request)])
        second = task(request, reply.value, _UncheckedHolder("rita", messages).commitments[0])
        yield from _write_messages(task(request), second, second)
        yield from _write_messages(*(task(other.digest) for other in _NOT_TO_SIGN), task(request), second)


_TO_SIGN: Final = (b"first", b"second")


def read_replies(data: bytes) -> None:
    """Have a coordinator sign with rita's replies. If it fails, it must name her and not dan."""
    remaining = iter(_read_messages(data, wire.SigningReply))
    dan = _UncheckedHolder("dan", _TO_SIGN)

    def ask(_: Mapping[str, str], task: wire.SigningTask) -> dict[str, wire.SigningReply]:
        reply = next(remaining, None)
        return {"dan": dan.answer(task), **({} if reply is None else {"rita": reply})}

    coordinator = ThresholdSigner(Mock())
    try:
        with patch.object(coordinator.mailboxes, "ask", ask):
            signatures = coordinator.sign(_ORG.state, _KEY, _PUBLIC, _RELEASED.digest, _TO_SIGN)
    except HoldersAwaitedError as error:
        check_honest([awaited.name for awaited in error.holders] == ["rita"], error.holders)
        check_shown(error.reason)
        raise
    for message in _TO_SIGN:
        try:
            _PUBLIC.verify(signatures[message], message)
        except QuorumsealError as error:
            raise FalseAcceptanceError(signatures) from error


def replies() -> Iterator[bytes]:
    dan, rita = (_UncheckedHolder(name, _TO_SIGN) for name in _HOLDERS.split())
    sent = []
    for index, commitments in enumerate(zip(dan.commitments, rita.commitments, strict=True)):
        sent.append(rita.answer(wire.SigningTask(message_index=index)))
        sent.append(rita.answer(wire.SigningTask(message_index=index, commitments=commitments)))
    refusal = wire.SigningReply(refusal=HolderReason.INTERRUPTED)  # It is never read, but mutations use it.
    yield from _write_messages(*sent, refusal)


TARGETS: Final = {
    "tasks": Target(read_tasks, tasks),
    "replies": Target(refusing(read_replies, HoldersAwaitedError), replies),
}
