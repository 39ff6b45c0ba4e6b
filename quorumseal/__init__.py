# SPDX-License-Identifier: Apache-2.0
"""What every party of a signing ceremony must agree on.

Python programs call ``quorumseal.verify()``, and catch ``quorumseal.Refusal``.  CONTRIBUTING.md lists the
folders.
"""

from typing import TYPE_CHECKING

from quorumseal.refusal import Refusal

if TYPE_CHECKING:
    from quorumseal.consumer.verification import verify
else:

    def __getattr__(name):
        """Load ``verify`` when it is asked for, since every other module is imported through this one."""
        if name != "verify":
            raise AttributeError(f"module 'quorumseal' has no attribute {name!r}")
        from quorumseal.consumer.verification import verify

        return verify


__version__ = "1.0.0rc1"
__all__ = ["Refusal", "verify"]
