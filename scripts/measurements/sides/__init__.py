# SPDX-License-Identifier: Apache-2.0
"""The two processes of ``beside``.  ``driver`` times both alike; ``new`` and ``old`` each know a product."""
