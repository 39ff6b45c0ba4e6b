# SPDX-License-Identifier: Apache-2.0

import io

import pytest

from quorumseal.cli import prompts
from quorumseal.frozen import replace
from quorumseal.terminal.layout import detect_output_style


def test_a_long_prompt_wraps_between_words(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    narrow = replace(detect_output_style(io.StringIO(), {}), width=40)
    monkeypatch.setattr(prompts, "detect_output_style", lambda *_: narrow)
    monkeypatch.setattr(prompts, "can_ask", lambda: True)
    monkeypatch.setattr(prompts, "discard_pending_input", lambda: None)
    monkeypatch.setattr("sys.stdin", io.StringIO("yes\n"))
    assert prompts.is_confirmed("trust this organization")
    assert capsys.readouterr().err == 'Type "yes" to trust this\norganization, or press Enter to\ncancel: '
