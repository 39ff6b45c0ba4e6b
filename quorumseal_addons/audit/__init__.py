# SPDX-License-Identifier: Apache-2.0
"""The audit: one replay of the log, from which every answer follows.

``source`` finds a copy of the log, the ``examination`` replays and judges it, and the ``answers`` are read
from what that found.  The three commands show them on ``screens`` or write them into a ``pack``; ``stream``
writes entries for other programs.
"""
