# SPDX-License-Identifier: Apache-2.0
"""Says what the process that reads untrusted files is not kept from on this operating system."""

import sys
from typing import Final

_SYSTEM: Final = {"win32": "Windows", "darwin": "macOS"}.get(sys.platform)

SANDBOX_NOTICE: Final = (
    f"On {_SYSTEM}, inspection is not sandboxed from your files or the network." if _SYSTEM else None
)
"""A line for screens that show findings, or None on a system where a missing sandbox is a finding."""
