# SPDX-License-Identifier: Apache-2.0
"""Random stories, played with real keys against the kernel, and judged by an oracle that shares no code.

``ceremonies`` plays one ceremony of a random team (``teams``) under a hostile coordinator.  ``years`` plays
the life of one team, and ``consumers`` asks about its releases with true and forged files of any age.
``oracle`` is told what really happened.  A failure prints its seed and its story; ``explore(play, [seed])``
plays it again.
"""
