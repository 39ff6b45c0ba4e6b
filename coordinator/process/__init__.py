# SPDX-License-Identifier: Apache-2.0
"""What a long-running process needs: a doubted clock, limits, metrics, a running log."""
