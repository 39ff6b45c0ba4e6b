# SPDX-License-Identifier: Apache-2.0
"""Following a release: ``show``, ``wait``, ``fetch`` and ``submit``, and what all commands about one share.

All work at a ``context``, and find what is meant by the ``release_argument``.  Screens are drawn from the
release's record, in ``quorumseal.terminal``.
"""
