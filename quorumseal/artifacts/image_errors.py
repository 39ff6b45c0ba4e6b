# SPDX-License-Identifier: Apache-2.0
"""What can be wrong with an image or its registry."""

from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.terminal.untrusted_text import visible

_NEXT_STEPS: Final = {
    "image.reference": "Write it as you would after docker pull.",
    "image.unknown": "Check the name, and whether the image was pushed.",
    "image.unreachable": "Check the name and your network, and try again.",
    "image.other_bytes": "Tell those who run the registry.",
}


class ImageError(UserFacingError):
    """Its reason may quote a registry."""

    def __init__(self, code: str, reason: str, next_step: str = "") -> None:
        next_step = next_step or _NEXT_STEPS.get(code, "Ask those who pushed it.")
        super().__init__(code, visible(reason), next_step)
