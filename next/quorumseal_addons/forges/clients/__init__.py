# SPDX-License-Identifier: Apache-2.0
"""Calls to ``github`` and ``gitlab``.  ``archive`` fetches what a build left; ``unpacker`` opens it."""
