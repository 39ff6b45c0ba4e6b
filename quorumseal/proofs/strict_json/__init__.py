# SPDX-License-Identifier: Apache-2.0
"""The only JSON reader for signed or received bytes.

``document`` turns bytes into JSON, and ``objects`` turns that into classes, with ``fields`` and ``values``.
"""
