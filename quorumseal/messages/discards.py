# SPDX-License-Identifier: Apache-2.0
"""Words what is lost if a history is discarded, for ``coordinator restore`` and ``join``."""

from collections.abc import Sequence
from typing import Final

from quorumseal.kernel.policy import Action
from quorumseal.replay.discards import Loss
from quorumseal.terminal.formatting import count_text

_OUTCOMES: Final = {Action.REVOKE: "the revocation of", Action.HOLD: "the hold on"}


def loss_texts(losses: Sequence[Loss]) -> list[str]:
    """Return a phrase for each loss. The list is never cut, because an attacker could pad it to hide one."""
    texts = [_loss_text(loss) for loss in losses if loss.kind != "other"]
    others = len(losses) - len(texts)
    if others:
        texts.append(count_text(others, "routine log entry", "routine log entries"))
    return texts


def _loss_text(loss: Loss) -> str:
    release = loss.release.replace("@", " ", 1)
    mark = " (confirmed)" if loss.is_confirmed else ""

    if loss.kind == "policy":
        return "a policy"
    if loss.kind == "block":
        return f"the block of {loss.signer}'s keys"
    if loss.kind == "warning":
        return f"an earlier recovery's warning about {release}"
    if loss.kind == "rejection":
        return f"{loss.signer}'s rejection of {release}{mark}"
    if loss.action in _OUTCOMES:
        return f"{_OUTCOMES[loss.action]} {release}{mark}"

    bundle = " (it has a bundle)" if loss.is_confirmed else ""
    return f"the release of {release}{bundle}"
