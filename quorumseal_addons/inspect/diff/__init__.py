# SPDX-License-Identifier: Apache-2.0
"""The change between two packages, for people to read: what will be installed, whatever a repository shows.

``packages`` finds the files that differ, ``lines`` how their texts do, and ``places`` where a warning points.
The result, a ``change``, is drawn as a ``screen`` or a ``page``.  ``for_review`` is the child process that an
agent asks.
"""
