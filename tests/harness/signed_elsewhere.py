# SPDX-License-Identifier: Apache-2.0
"""Lets a harness fail when an agent wrongly says that its key has signed on another computer."""

from typing import Final

import pytest

from signer_agent.agent import SIGNED_ELSEWHERE
from signer_agent.replica.own_signatures import SignatureRecord

FALSE_ALARM: Final = "False alarm: the key has signed on no other computer"


def check_no_alarm(output: str) -> None:
    assert SIGNED_ELSEWHERE not in " ".join(output.split()), f"{FALSE_ALARM}.\n{output}"


def stop_recording(patch: pytest.MonkeyPatch) -> None:
    """Make agents forget what they sign. A harness in which agents really check must then fail."""
    patch.setattr(SignatureRecord, "_record", lambda *_: None)
