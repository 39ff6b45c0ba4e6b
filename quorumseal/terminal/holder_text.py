# SPDX-License-Identifier: Apache-2.0
"""Says which holders a signature of a threshold key is waiting for, and what their operators can do."""

from collections.abc import Sequence
from typing import Final

from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.terminal.formatting import names_text

_ON: Final = "On {names}, run:"
ACCEPTANCE_ADVICE: Final = "Accept a policy change only if you know why it was made."
_ACCEPT: Final = (
    f"{ACCEPTANCE_ADVICE} If there is nothing to accept, the release needs new approvals or a new version. "
    "To see what is new, run on {names}:"
)
_TEXTS: Final = {
    HolderReason.UNLISTED: ("blocked, or without an agent", "To see the keys, run:", "policy show --keys"),
    HolderReason.INVALID: ("sent invalid data", "Check {names} for a break-in, and run there:", "doctor"),
    HolderReason.NO_SHARE: ("share is missing", _ON, "doctor"),
    HolderReason.NOT_RUNNING: ("not running", _ON, "agent run"),
    HolderReason.KEY_NOT_ACCEPTED: ("key not accepted yet", _ON, "release-key accept"),
    HolderReason.POLICY_NOT_ACCEPTED: ("approvals not accepted", _ACCEPT, "release-key accept"),
    HolderReason.REFUSED: ("refused", "Read the reason in the output of {names}, and run there:", "doctor"),
    HolderReason.INTERRUPTED: ("interrupted", "If this continues, run on {names}:", "doctor"),
}
"""The description, next step, and command for each reason, starting with the reason to resolve first."""


def describe_holders(holders: Sequence[AwaitedHolder]) -> str:
    """Return a phrase such as ``the key share holder sec-1 (not running)``."""
    described = [f"{holder.name} ({_TEXTS[holder.reason][0]})" for holder in holders]
    noun = "holders" if len(holders) > 1 else "holder"
    return f"the key share {noun} {names_text(described, limit=len(described))}"


def advise_holders(holders: Sequence[AwaitedHolder]) -> tuple[str, str]:
    """Return the label and the command for the reason to resolve first."""
    reasons = {holder.reason for holder in holders}
    first = next(reason for reason in _TEXTS if reason in reasons)
    names = [holder.name for holder in holders if holder.reason is first]

    _, label, arguments = _TEXTS[first]
    return label.format(names=names_text(names, limit=len(names))), f"quorumseal {arguments}"
