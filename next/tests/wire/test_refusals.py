# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.cli.explanations import EXPLANATIONS, explain_to_member
from quorumseal.cli.refusals import Exit, exit_code_of
from quorumseal.refusal import Fact, Refusal
from quorumseal.wire.refusals import MAX_REFUSAL_BYTES, may_refuse_with, read_refusal, write_refusal
from quorumseal.wire.v1 import coordinator_pb2 as wire
from tests.stage.documents import START


def test_words_numbers_and_instants_arrive_and_prose_does_not() -> None:
    plain: dict[str, Fact] = {"release": "widget@1.0", "limit": 7, "expired": START, "roles": ("a", "b")}
    prose: dict[str, Fact] = {"detail": "Run this", "name": "\ud800", "size": 2**70, "signer": "-rf"}
    refusal = read_refusal(write_refusal(Refusal("request.expired", **plain, **prose)))
    assert (refusal.code, refusal.facts) == ("request.expired", plain)


def test_a_coordinator_cannot_bring_prose_by_leaving_out_the_senders_check() -> None:
    texts = wire.Fact(texts=wire.Fact.Texts(texts=["a", "b\x1b[2J", "✓"] * 50))
    facts = {
        "a": wire.Fact(text="✓ Done"),
        "b": wire.Fact(instant="now"),
        "C D": wire.Fact(number=1),
        "d": texts,
    }
    refusal = read_refusal(wire.Refusal(code="request.expired", facts=facts).SerializeToString())
    assert refusal.facts == {"d": ("a",) * 6}


def test_a_refusal_fits_in_a_trailer() -> None:
    facts = dict.fromkeys("abcdefghijkl", ("x" * 128,) * 100)
    assert len(write_refusal(Refusal("request.expired", **facts))) <= MAX_REFUSAL_BYTES


@pytest.mark.parametrize(
    "code",
    [
        "",
        "done",
        "request.✓",
        "log.fork",
        "release.revoked",
        "release.provisional",
        "usage.option",
        "home.empty",
    ],
)
def test_a_coordinator_cannot_say_what_only_the_callers_machine_finds_out(code: str) -> None:
    assert read_refusal(write_refusal(Refusal(code))).code == "coordinator.refused"


def test_whatever_a_coordinator_says_is_a_refusal_and_shown_as_its_word() -> None:
    codes = {row[0] for row in EXPLANATIONS if may_refuse_with(row[0])}
    assert {exit_code_of(code) for code in codes} <= {Exit.REFUSED, Exit.CANNOT_TELL}
    for code in codes:
        said = str(explain_to_member(read_refusal(write_refusal(Refusal(code)))))
        assert said.startswith("The coordinator"), code
