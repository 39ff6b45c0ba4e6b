# SPDX-License-Identifier: Apache-2.0
import re
from pathlib import Path

import pytest

import quorumseal
from quorumseal.error_messages import EXPLANATIONS, explain_to_member
from quorumseal.errors import ExitCode, Fact, QuorumsealError, exit_code_of
from quorumseal.wire.errors import (
    MAX_ERROR_BYTES,
    RETRYABLE_CODES,
    is_allowed_error_code,
    read_error,
    write_error,
)
from quorumseal.wire.v1 import coordinator_pb2 as wire
from tests.harness.documents import START


def test_words_numbers_and_instants_arrive_and_prose_does_not() -> None:
    plain: dict[str, Fact] = {"release": "widget@1.0", "limit": 7, "expired": START, "roles": ("a", "b")}
    prose: dict[str, Fact] = {"detail": "Run this", "name": "\ud800", "size": 2**70, "signer": "-rf"}
    error = read_error(write_error(QuorumsealError("request.expired", **plain, **prose)))
    assert (error.code, error.facts) == ("request.expired", plain)


def test_a_coordinator_cannot_bring_prose_by_leaving_out_the_senders_check() -> None:
    texts = wire.Fact(texts=wire.Fact.Texts(texts=["a", "b\x1b[2J", "✓"] * 50))
    facts = {
        "a": wire.Fact(text="✓ Done"),
        "b": wire.Fact(instant="now"),
        "C D": wire.Fact(number=1),
        "d": texts,
    }
    error = read_error(wire.Refusal(code="request.expired", facts=facts).SerializeToString())
    assert error.facts == {"d": ("a",) * 6}


def test_a_error_fits_in_a_trailer() -> None:
    facts = dict.fromkeys("abcdefghijkl", ("x" * 128,) * 100)
    assert len(write_error(QuorumsealError("request.expired", **facts))) <= MAX_ERROR_BYTES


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
    assert read_error(write_error(QuorumsealError(code))).code == "coordinator.refused"


def test_whatever_a_coordinator_says_is_a_error_and_shown_as_its_word() -> None:
    codes = {row[0] for row in EXPLANATIONS if " " not in row[0] and is_allowed_error_code(row[0])}
    assert {exit_code_of(code) for code in codes} <= {ExitCode.REFUSED, ExitCode.CANNOT_TELL}
    for code in codes:
        said = str(explain_to_member(read_error(write_error(QuorumsealError(code)))))
        assert said.startswith("The coordinator"), code


def test_each_code_of_client_and_server_has_words() -> None:
    root = Path(quorumseal.__file__).parents[1]
    files = [*root.glob("coordinator/grpc_api/*.py"), *root.glob("coordinator/membership/*.py")]
    files += [path for path in root.glob("quorumseal/wire/*.py") if path.stem != "transfers"]
    raised = re.compile(r'(?:require\(.*, |QuorumsealError\()"([a-z_]+\.[a-z_]+)"')
    codes = {code for path in files for code in raised.findall(path.read_text())}
    assert len(codes) > 25
    assert codes - {row[0] for row in EXPLANATIONS} <= RETRYABLE_CODES


def test_the_cause_chooses_the_words() -> None:
    def said(cause: str) -> str:
        return str(explain_to_member(QuorumsealError("coordinator.unreachable", address="a:1", cause=cause)))

    assert said("closed") == "No coordinator is responding at a:1"
    assert said("broken") == "The coordinator at a:1 cannot be reached"
