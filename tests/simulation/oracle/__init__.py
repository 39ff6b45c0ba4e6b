# SPDX-License-Identifier: Apache-2.0
"""Section 4 of the specification, about what really happened: people, laptops and instants, never bytes.

It imports only the standard library, so that no mistake of the kernel can be its own.  Each ``judge_``
function fails with the promise that was broken, and otherwise names what was remarkable.
"""


def promise(is_kept: bool, words: str) -> None:
    if not is_kept:
        raise AssertionError(f"broken promise: {words}")
