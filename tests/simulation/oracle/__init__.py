# SPDX-License-Identifier: Apache-2.0
"""A model of section 4 of the specification, in terms of people, laptops, and times instead of bytes.

The model imports only the standard library, so that it cannot inherit a bug from the kernel. Each ``judge_``
function fails with the guarantee that was violated, or reports the notable situations that it saw.
"""


def promise(is_kept: bool, words: str) -> None:
    if not is_kept:
        raise AssertionError(f"broken promise: {words}")
