# SPDX-License-Identifier: Apache-2.0
"""The Quorumseal library, which the coordinator, the signers' agents, and the add-ons all build on.

To verify a release from a Python program, call ``quorumseal.verify()`` and catch
``quorumseal.QuorumsealError``.

The subpackages form layers. At the bottom, ``proofs`` implements strict JSON, signatures, and transparency
log proofs. ``kernel`` uses them to verify a release offline, ``rules`` decides which entries the log may
contain, and ``record`` summarizes the history of a release. ``proofs``, ``kernel``, ``rules``, and ``record``
do no input or output. The layers above them add policy changes (``governance``), private keys (``keys``), the
gRPC protocol (``wire``), file and HTTP access (``system`` and ``artifacts``), and the command line
(``terminal``, ``cli``, and ``consumer``). CONTRIBUTING.md describes every directory.
"""

import sys
from typing import TYPE_CHECKING

if sys.version_info < (3, 11):  # noqa: UP036 - pip checks the version, but a checkout can run without pip
    sys.stderr.write("Quorumseal needs Python 3.11 or newer. To install it, run this in its checkout:\n")
    sys.stderr.write("  pipx install --python python3.11 .\n")
    sys.exit(2)

from quorumseal.errors import QuorumsealError
from quorumseal.version import VERSION

if TYPE_CHECKING:
    from quorumseal.verification.verify import verify
else:

    def __getattr__(name):
        """Import ``verify`` on first use, so that importing any other submodule does not load it too."""
        if name != "verify":
            raise AttributeError(f"module 'quorumseal' has no attribute {name!r}")
        from quorumseal.verification.verify import verify

        return verify


__version__ = VERSION
__all__ = ["QuorumsealError", "verify"]
