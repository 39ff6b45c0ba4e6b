# SPDX-License-Identifier: Apache-2.0
"""Runs a ``quorumseal`` command while it records signing messages, and sends SIGKILL at a planned moment.

The test starts it as ``python crash_probe.py DIRECTORY python -m quorumseal ...``. The product has no hooks
for this. The probe sees file writes as Python's audit events, and wraps the two methods that carry messages.

A file is written in about a millisecond, so a timer in another process would almost always miss the write.
Instead, the process that observes the planned event counts its own next function calls, and sends the signal
after the planned number. That does not depend on the computer's speed. Other threads are at arbitrary points.

Every new holder process is also sent the last second-round task that its predecessor received, as a hostile
coordinator would do after a crash.
"""

import io
import json
import os
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from coordinator.release_key.holder_mailboxes import HolderMailboxes
from quorumseal.__main__ import main
from quorumseal.rpc.grpc_client import GrpcTransport
from quorumseal.rpc.v1 import coordinator_pb2 as wire

RECORDS: Final = "records.jsonl"
PLAN: Final = "plan.json"
"""The computer and the event to wait for, the number of calls after it, and any other process to kill."""

_FILE_FUNCTIONS: Final[list[Callable[..., object]]] = [
    *(io.open, os.open, os.fsync, os.close, os.link, os.replace, os.rename, os.remove, os.chmod)
]


def read_records(directory: Path) -> list[dict[str, Any]]:
    """Return what all probes have recorded so far, in order."""
    return [json.loads(line) for line in (directory / RECORDS).read_text().split("\n")[:-1]]


class Probe:
    """Observes one process. All probes of a test share one directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._computer = Path.cwd().name
        self._records = os.open(directory / RECORDS, os.O_WRONLY | os.O_APPEND)
        self._task = wire.SigningTask()
        """The task that the holder's next reply answers."""
        self._may_replay = True

    def record(self, event: str, **facts: object) -> None:
        """Append a record with a single unbuffered write, so that it survives the process."""
        record = {"event": event, "computer": self._computer, "pid": os.getpid(), **facts}
        os.write(self._records, f"{json.dumps(record)}\n".encode())

    def observe(self, event: str, **facts: object) -> None:
        """Record an event, and start the countdown if the plan is waiting for it."""
        self.record(event, **facts)
        with suppress(FileNotFoundError):
            plan = json.loads((self._directory / PLAN).read_text())
            if (plan["computer"], plan["event"]) == (self._computer, event):
                (self._directory / PLAN).unlink()
                self._kill_after(plan["calls"], plan["pid"] or os.getpid(), only_files="write" in event)

    def _kill_after(self, calls: int, pid: int, *, only_files: bool) -> None:
        def count(_: object, kind: str, function: Any) -> None:
            nonlocal calls
            if kind == "c_call":
                is_file = function in _FILE_FUNCTIONS or isinstance(function.__self__, io.BufferedWriter)
                calls -= is_file or not only_files
                if calls < 0 or function is os._exit:
                    sys.setprofile(None)
                    self.record("kill")
                    os.kill(pid, signal.SIGKILL)

        sys.setprofile(count)

    def audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Observe the start of each atomic write of a share, a backup, an acceptance, or signatures."""
        if event in ("open", "os.mkdir") and (path := str(arguments[0])).endswith(".draft"):
            if ".accepted." in path:
                self.observe("write acceptance")
            elif ".share." in path:
                self.observe("write share" if "key-shares" in path else "write backup")
            elif event == "os.mkdir":
                self.observe("write signatures")

    def poll(
        self,
        send: Callable[[wire.PollSigningTaskRequest], wire.SigningTask],
        request: wire.PollSigningTaskRequest,
    ) -> wire.SigningTask:
        """Observe a holder's reply before it is sent, and its next task before the holder sees it."""
        if self._may_replay:
            self._may_replay = False
            own = [record for record in read_records(self._directory) if record["computer"] == self._computer]
            if tasks := [record["task"] for record in own if record["event"] == "receive round 2"]:
                self.record("replay")
                self._task = wire.SigningTask.FromString(bytes.fromhex(tasks[-1]))
                return self._task
        if value := request.reply.value.hex():
            event = "send shares" if self._task.commitments else "send commitments"
            self.observe(event, value=value, task=self._task.SerializeToString().hex())
        self._task = task = send(request)
        if task.id:
            round_number = 2 if task.commitments else 1
            self.observe(f"receive round {round_number}", task=task.SerializeToString().hex())
        return task

    def collect(self, task: wire.SigningTask, agents: int, replies: dict[str, wire.SigningReply]) -> None:
        """Observe the end of each round in which all holders answered the coordinator."""
        if sum(bool(reply.value) for reply in replies.values()) == agents:
            self.observe("collect shares" if task.commitments else "collect commitments")


def _run() -> None:
    probe = Probe(Path(sys.argv[1]))
    poll = GrpcTransport.poll_signing_task
    ask = HolderMailboxes.ask

    def observed_poll(transport: GrpcTransport, request: wire.PollSigningTaskRequest) -> wire.SigningTask:
        return probe.poll(lambda sent: poll(transport, sent), request)

    def observed_ask(mailboxes: HolderMailboxes, agents: Any, task: wire.SigningTask) -> Any:
        replies = ask(mailboxes, agents, task)
        probe.collect(task, len(agents), replies)
        return replies

    GrpcTransport.poll_signing_task = observed_poll  # type: ignore[assignment, method-assign]
    HolderMailboxes.ask = observed_ask  # type: ignore[assignment, method-assign]
    sys.addaudithook(probe.audit)
    del sys.argv[1:5]
    main()


if __name__ == "__main__":
    _run()
