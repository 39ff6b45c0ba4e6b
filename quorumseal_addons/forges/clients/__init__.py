# SPDX-License-Identifier: Apache-2.0
"""Calls to forges.

``github`` and ``gitlab`` read their forge's answers, with what they share in ``forge_api``.  ``archive``
fetches what a build left, and ``unpacker`` opens it in a child process.
"""
