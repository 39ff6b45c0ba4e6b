# SPDX-License-Identifier: Apache-2.0
"""The library that the coordinator, the signer agent, and the auditor's tools share.

To verify a release from a Python program, call ``quorumseal.verify()`` and catch
``quorumseal.QuorumsealError``.

The subpackages form layers, and the lowest layers do no input or output. ``proofs`` implements strict JSON,
signatures, and transparency log proofs, and ``kernel`` uses them to verify a release offline. ``statements``
defines what else people sign, ``replay`` derives the state from the log, ``rules`` decides which entries the
coordinator appends, and ``record`` summarizes the history of a release. ARCHITECTURE.md describes every
directory.
"""

import sys
from typing import TYPE_CHECKING

if sys.version_info < (3, 14):  # noqa: UP036 - pip checks the version, but a checkout can run without pip
    import shlex

    script = shlex.quote(__path__[0].rpartition("quorumseal")[0] + "scripts/install")
    sys.stderr.write(f"Quorumseal needs Python 3.14 or later. To look for it and install, run:\n  {script}\n")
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
