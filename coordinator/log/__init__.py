# SPDX-License-Identifier: Apache-2.0
"""The log as it is stored: where it ends, how it is read, and how it comes back after a loss.

``head`` loads and moves its end, ``tree`` makes proofs, and ``reader`` serves pages.  ``high_water_mark`` and
``rewind_detector`` see to it that a database which was set back never signs a second history.  ``backup``
copies and restores a database; ``recovery`` fills one from an agent's replica; ``upgrade`` migrates one.
"""
