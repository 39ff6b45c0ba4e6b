# SPDX-License-Identifier: Apache-2.0
"""The event in which the coordinator stops during ``request`` or ``break-glass``.

This event needs a real command on a laptop, so it comes after the events that are played in memory.
"""

from hashlib import sha256
from random import Random
from typing import Final

from quorumseal.errors import ExitCode
from quorumseal.kernel.policy import Action
from quorumseal.rules.admission import check_admissible
from tests.harness.agents import code_of
from tests.harness.keys import key
from tests.harness.liveness_org import BUILDS, Organization, content_of
from tests.liveness.history import OUTAGE_VERSION, History
from tests.liveness.laptops import Laptops

_COMMANDS: Final = {Action.RELEASE: "request", Action.BREAK_GLASS: "break-glass"}
_MIN_WRITES: Final = {Action.RELEASE: 3, Action.BREAK_GLASS: 4}
"""Each command sends at least its requests, and makes two calls to upload the file."""


def interrupt_request(history: History, laptops: Laptops, seed: int, trace: list[str]) -> None:
    """Stop the coordinator at a random write, and have the requester follow the error or ``list``."""
    org = history.org
    random = Random(seed)
    requesters = _list_requesters(org)
    if not requesters:
        trace.append("There is no outage, because the rules allow nobody to request a release.")
        return

    action, name = random.choice(requesters)
    content = content_of(OUTAGE_VERSION, BUILDS[0])
    digest = sha256(content).digest()
    transport = laptops.transport
    del transport.artifacts[digest]

    template = f"quorumseal {_COMMANDS[action]} widget@{OUTAGE_VERSION} FILE --reason TEXT"
    command = laptops.fill_in(template, OUTAGE_VERSION)
    writes = random.randrange(_MIN_WRITES[action])
    trace.append(f"The coordinator stops after {writes} writes, while {name} runs: {command}")
    with transport.outage(after_writes=writes):
        failed = laptops.run(name, command)
    assert failed.code == "coordinator.unreachable", failed.text
    history.events.append(interrupt_request.__name__)

    if random.random() < 0.5:
        source = "error"
        is_told_to_repeat = "run the same command again" in failed.text
    else:
        source = "list"
        is_told_to_repeat = _is_reminded(laptops, name)
    if is_told_to_repeat:
        trace.append(f"{name} follows the {source}, and runs the same command again.")
        result = laptops.run(name, command)
        assert result.exit == ExitCode.DONE, f"Refused advice:\n{result.text}"

    assert transport.artifacts.get(digest) == content, f"Lost upload: {name} is not led to upload the file."
    assert not _is_reminded(laptops, name), "Endless advice: the file is already uploaded."

    requests = [ceremony.request for ceremony in org.ceremonies(OUTAGE_VERSION)]
    actions = [request.action for request in requests]
    assert actions.count(action) == 1, f"Lost or repeated request: the log has {actions}."
    for request in requests:
        history.oracle.note_request(request)


def _list_requesters(org: Organization) -> list[tuple[Action, str]]:
    requesters = []
    for action in _COMMANDS:
        for name in org.laptop_users:
            if _may_request(org, name, Action.RELEASE) and _may_request(org, name, action):
                requesters.append((action, name))
    return requesters


def _may_request(org: Organization, name: str, action: Action) -> bool:
    draft = org.draft(name, action, OUTAGE_VERSION, notes=org.request_notes("It is needed."))
    signing_key = key(org.label_of(name))
    return code_of(lambda: check_admissible(draft, signing_key, org.state, org.store, at=org.now)) is None


def _is_reminded(laptops: Laptops, name: str) -> bool:
    listing = laptops.run(name, "quorumseal list --json")
    return f"widget@{OUTAGE_VERSION}" in listing.json["to_upload"]
