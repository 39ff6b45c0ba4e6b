# SPDX-License-Identifier: Apache-2.0
"""An ``inventory`` of what is inside an artifact, the ``memory`` that keeps it, and its ``changes``."""
