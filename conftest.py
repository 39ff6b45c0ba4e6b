# SPDX-License-Identifier: Apache-2.0
"""Explains a missing test library before ``tests/conftest.py`` or a test module fails to import it."""

import shlex
import sys
from importlib.util import find_spec
from pathlib import Path

_REQUIRED_MODULES = ("grpc", "hypothesis", "nacl", "pathspec", "pytest_timeout", "sqlalchemy", "xdist")

if not all(find_spec(module) for module in _REQUIRED_MODULES):
    script = shlex.quote(str(Path(__file__).parent / "scripts" / "test"))
    sys.exit(
        f"Some test libraries are missing, so install them and run the tests with this command:\n  {script}"
    )
