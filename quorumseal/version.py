# SPDX-License-Identifier: Apache-2.0
"""The version of Quorumseal, which must match the version in pyproject.toml.

The version is not read with ``importlib.metadata``, because that module imports ``zipfile``, and processes
that open a signing key must not load archive parsers.
"""

VERSION = "1.0.0rc14"
