# SPDX-License-Identifier: Apache-2.0
"""What every party of a signing ceremony must agree on.

Python programs call ``quorumseal.verify()``, and catch ``quorumseal.QuorumsealError``.  CONTRIBUTING.md lists the
directories.
"""

import sys
from typing import TYPE_CHECKING

if sys.version_info < (3, 11):  # noqa: UP036 - pip refuses such a Python, but a checkout can be run with any
    sys.stderr.write("Quorumseal needs Python 3.11 or newer. In its checkout, install it with one:\n")
    sys.stderr.write("  pipx install --python python3.11 .\n")
    sys.exit(2)

from quorumseal.errors import QuorumsealError
from quorumseal.version import VERSION

if TYPE_CHECKING:
    from quorumseal.consumer.verification import verify
else:

    def __getattr__(name):
        """Load ``verify`` when it is asked for, since every other module is imported through this one."""
        if name != "verify":
            raise AttributeError(f"module 'quorumseal' has no attribute {name!r}")
        from quorumseal.consumer.verification import verify

        return verify


__version__ = VERSION
__all__ = ["QuorumsealError", "verify"]
