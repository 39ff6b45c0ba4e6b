# SPDX-License-Identifier: Apache-2.0
"""Runs the command-line interface for ``python -m quorumseal``."""

from quorumseal.cli.main import entry

entry()
