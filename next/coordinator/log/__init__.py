# SPDX-License-Identifier: Apache-2.0
"""The stored log: its tree, its pages, and the high-water mark."""
