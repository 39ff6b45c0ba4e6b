# SPDX-License-Identifier: Apache-2.0
"""``approve --yes`` signs only the request that its signer reviewed, not one that replaced it."""

from argparse import Namespace
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest

from quorumseal.artifacts.finder import Sources
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.statements.statements import Choice, Subject
from quorumseal.value import replace
from signer_agent.decision import decision_commands
from tests.signer_agent.decision.test_verdict import arguments
from tests.stage.burning import BURNING, MINUTE
from tests.stage.desks import Desk
from tests.stage.fires import Fire
from tests.stage.refusing import refuses
from tests.stage.simulated_coordinator import Message

OTHER_BYTES = (Subject(name="widget.tar.gz", digest=digest_of(b"other bytes")),)
Decide = Callable[..., int]


@pytest.fixture
def decide(monkeypatch: pytest.MonkeyPatch) -> Decide:
    """Return a function that runs a command with --yes at a desk."""

    def run(desk: Desk, *words: str, choice: Choice = Choice.APPROVAL) -> int:
        settings = Namespace(artifacts=Sources())
        monkeypatch.setattr(decision_commands, "open_agent", lambda _: nullcontext((desk.agent, settings)))
        monkeypatch.setattr(decision_commands, "find_person", lambda *_: desk.person)
        more = (
            ["--artifacts", str(desk.artifact)]
            if choice is Choice.APPROVAL
            else ["--reason", "it is malware"]
        )
        return decision_commands.run_decision(arguments(choice, *words, "--yes", *more), choice)

    return run


def cancel_and_ask(fire: Fire, reviewed: str, **fields: Any) -> str:
    fire.coordinator.cancel_as("mallory", reviewed)
    fire.pass_time(MINUTE)
    return fire.coordinator.open(
        BURNING.request(number=2, requester="rita", at=fire.coordinator.now, **fields)
    )


def break_glass(fire: Fire, reviewed: str) -> str:
    fire.coordinator.cancel_as("mallory", reviewed)
    return fire.break_glass()


def approve_and_revoke(fire: Fire, reviewed: str) -> str:
    fire.join(reviewed, "erin", "bob", "carol", "dan")
    return fire.revoke(reviewed, "mallory")


EXCHANGES: dict[str, Callable[[Fire, str], str]] = {
    "another requester": cancel_and_ask,
    "other bytes": lambda fire, reviewed: cancel_and_ask(fire, reviewed, subjects=OTHER_BYTES),
    "an emergency": break_glass,
    "a revocation": approve_and_revoke,
}


@pytest.mark.parametrize("is_listed", [True, False], ids=["listed", "left off the list"])
@pytest.mark.parametrize("exchange", EXCHANGES.values(), ids=EXCHANGES.keys())
def test_yes_to_a_version_signs_no_request_that_came_after_the_reviewed_one_had_ended(
    tmp_path: Path, decide: Decide, exchange: Callable[[Fire, str], str], is_listed: bool
) -> None:
    def leave_out(message: Message) -> Any:
        if message.method != "list_ceremonies" or not message.reply or is_listed:
            return message.content
        kept = tuple(each for each in message.content.ceremonies if each.ceremony != reviewed)
        return replace(message.content, ceremonies=kept)

    fire = Fire(tmp_path, hostile={"alice": leave_out})
    reviewed, alice = fire.coordinator.open(BURNING.request()), fire.desk("alice")
    if not is_listed:
        alice.look(reviewed)  # else on another machine
    other = exchange(fire, reviewed)
    if exchange is EXCHANGES["other bytes"]:
        alice.artifact.write_bytes(b"other bytes")
    for named in (["widget@1.0"], []):
        with refuses("usage.not_confirmed") as refused:
            decide(alice, *named)
        assert refused.value.command[:3] == ["quorumseal", "approve", other]
    assert alice.key.signed == []
    assert decide(alice, other) == 0


def test_yes_to_a_version_is_enough_where_it_was_asked_for_once(tmp_path: Path, decide: Decide) -> None:
    fire = Fire(tmp_path)
    ceremony = fire.coordinator.open(BURNING.request())
    with refuses("usage.not_confirmed"):  # others may begin so
        decide(fire.desk("alice"), ceremony[:13])
    assert decide(fire.desk("alice"), "widget@1.0") == 0


def test_yes_to_a_version_is_not_taken_for_one_to_its_emergency(tmp_path: Path, decide: Decide) -> None:
    fire = Fire(tmp_path)
    emergency = fire.break_glass()
    with refuses("usage.not_confirmed", match="EMERGENCY widget 1.0, asked for by mallory"):
        decide(fire.desk("alice"), "widget@1.0")
    assert decide(fire.desk("alice"), emergency) == 0


def test_after_approval_by_id_the_name_needs_no_second_review(tmp_path: Path, decide: Decide) -> None:
    fire = Fire(tmp_path)
    other = cancel_and_ask(fire, fire.coordinator.open(BURNING.request()))
    assert decide(fire.desk("alice"), other) == 0
    assert decide(fire.desk("alice"), "widget@1.0") == 0
    assert len(fire.desk("alice").key.signed) == 1


def test_no_exchange_keeps_a_signer_from_saying_no(tmp_path: Path, decide: Decide) -> None:
    fire = Fire(tmp_path)
    cancel_and_ask(fire, fire.coordinator.open(BURNING.request()))
    assert decide(fire.desk("alice"), "widget@1.0", choice=Choice.REJECTION) == 0
