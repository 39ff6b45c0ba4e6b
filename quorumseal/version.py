# SPDX-License-Identifier: Apache-2.0
"""As in pyproject.toml.  Reading the package's metadata would load a reader of archives beside a key."""

VERSION = "1.0.0rc1"
