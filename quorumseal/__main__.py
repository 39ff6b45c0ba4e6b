# SPDX-License-Identifier: Apache-2.0
"""``python -m quorumseal``."""

from quorumseal.cli.main import entry

entry()
