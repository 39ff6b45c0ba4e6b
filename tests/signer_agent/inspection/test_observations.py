# SPDX-License-Identifier: Apache-2.0
"""Tests how observations leave the sandbox and become findings."""

import pytest

from quorumseal.record.severity import Severity
from signer_agent.inspection.observations import (
    Detail,
    observe,
    observe_new,
    read_observations,
    write_observations,
)


def test_a_file_that_is_named_like_a_changed_line_is_labeled_with_its_artifact() -> None:
    observation = observe(Severity.WARNING, "code", "Message", ["+ file", Detail("line", sign="+")])

    assert observation.to_finding("a.whl").details == ("a.whl: + file", "+ line")


def test_every_field_survives_the_encoding() -> None:
    details = [Detail("\udcff", note="binary", is_new_file=True), Detail("b", "+", bypasses_registry=True)]
    observations = [observe_new(Severity.WARNING, "code", "files", details)]

    assert read_observations(write_observations(observations)) == observations


@pytest.mark.parametrize(
    "answer",
    [
        b"",
        b"[1]",
        write_observations([observe(Severity.FACT, "A B", "")]),
        write_observations([observe(Severity.FACT, "code", "", [Detail("line", sign="?")])]),
        write_observations([observe(Severity.PROVED, "code", "")]),
        write_observations([observe(Severity.WAITING, "code", "")]),
    ],
)
def test_output_that_is_malformed_or_claims_a_verified_result_is_refused(answer: bytes) -> None:
    with pytest.raises(ValueError, match="the output of the sandboxed process"):
        read_observations(answer)
