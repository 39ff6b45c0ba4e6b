# SPDX-License-Identifier: Apache-2.0
"""The confirmation prompt that every command uses."""

import io
from unittest.mock import Mock

import pytest

from quorumseal.cli import prompts
from quorumseal.errors import UserFacingError

PROMPT = 'Type "yes" to sign, or press Enter to cancel: '
HINT = 'That answer was not recognized. To sign, type the whole word "yes".\n'


def type_at_terminal(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(text))
    monkeypatch.setattr(prompts, "can_ask", lambda: True)
    monkeypatch.setattr("termios.tcflush", Mock())


@pytest.mark.parametrize("typed", ["\n", "no\n", "N\n", "", "y\n", "y\n\nyes\n"])
def test_an_empty_answer_no_or_end_of_input_cancels_the_prompt(
    monkeypatch: pytest.MonkeyPatch, typed: str
) -> None:
    type_at_terminal(monkeypatch, typed)
    with pytest.raises(UserFacingError) as raised:
        prompts.confirm(yes=False)
    assert raised.value.code == "prompt.declined"


@pytest.mark.parametrize("unclear", ["y", "ok", "yes please", "d"])
def test_an_unclear_answer_repeats_the_prompt_with_a_hint(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], unclear: str
) -> None:
    type_at_terminal(monkeypatch, f"{unclear}\n YES \n")
    prompts.confirm(yes=False)
    assert capsys.readouterr() == ("", PROMPT + HINT + PROMPT)


def test_answering_d_shows_the_diff_and_repeats_the_prompt(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    type_at_terminal(monkeypatch, "d\nyes\n")
    show_diff = Mock()
    prompts.confirm(yes=False, show_change=show_diff)
    show_diff.assert_called_once_with()
    assert (
        capsys.readouterr().err == 'Type "yes" to sign, "d" to view the diff, or press Enter to cancel: ' * 2
    )


def test_the_prompt_says_what_each_answer_does(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    type_at_terminal(monkeypatch, "\n")
    assert not prompts.is_confirmed("download the files", otherwise="skip")
    assert capsys.readouterr().err == 'Type "yes" to download the files, or press Enter to skip: '
