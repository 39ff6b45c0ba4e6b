# SPDX-License-Identifier: Apache-2.0
"""The commands that join, and that change policy and keys.

``join`` is an ``enrollment`` of ``own_keys``, and then the ``confirmation`` of a root.  Every later policy is
signed through ``proposals``.  What is drafted, checked and said stands in ``quorumseal.governance``.
"""
