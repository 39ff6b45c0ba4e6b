# SPDX-License-Identifier: Apache-2.0
"""Tests the format of ``shipped.txt``, and the policy setting that contains its digest."""

import pytest

from quorumseal.errors import FormatError
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.statements.shipped_list import Label, read_shipped, write_shipped
from tests.policy.harness import FILE, error_of, first_proposal

LINE = f'["npm:widget", "1.0", "{"a" * 64}", "kept"]\n'
DIGEST = f"sha256:{'b' * 64}"
WITH_LIST = write_policy_config(read_policy_config(FILE)).replace(
    "[settings]", f'[settings]\nshipped = "{DIGEST}"'
)


def test_a_list_is_sorted_and_survives_a_round_trip() -> None:
    shipped = {("pypi:widget", 'a "b" \\', "c" * 40): Label.BAD, ("npm:widget", "1.0", "a" * 64): Label.KEPT}
    data = write_shipped(shipped)
    assert read_shipped(data) == shipped
    assert data.startswith(LINE.encode())
    assert read_shipped(b"") == {}


@pytest.mark.parametrize(
    "line",
    [
        "\n",
        "# a comment\n",
        *(LINE.replace("1.0", name) for name in ("", "\x1b[2J", "\\u001b", "\\n", "\u202e", "a" * 1025)),
        LINE.replace("kept", "good"),
        LINE.replace("a" * 64, "*"),
        LINE.replace("]", "] "),
    ],
    ids=len,
)
def test_a_malformed_line_is_refused_with_its_number(line: str) -> None:
    with pytest.raises(FormatError) as raised:
        read_shipped((LINE.replace("1.0", "0.9") + line).encode())
    assert str(raised.value.facts["detail"]).startswith("line 2 is not")


def test_a_later_line_cannot_relabel_an_item() -> None:
    with pytest.raises(FormatError) as raised:
        read_shipped((LINE.replace("kept", "bad") + LINE).encode())
    assert raised.value.facts["detail"] == "line 2 repeats an earlier item"


def test_the_digest_survives_a_round_trip_and_a_policy_file_that_omits_it() -> None:
    config = read_policy_config(WITH_LIST)
    assert config.settings.shipped == DIGEST
    assert read_policy_config(write_policy_config(config)) == config
    assert read_policy_config(FILE, current=config).settings.shipped == DIGEST


def test_the_first_policy_cannot_name_a_list_that_its_signers_would_not_see() -> None:
    assert "not allowed in the first policy" in error_of(lambda: first_proposal(WITH_LIST))
