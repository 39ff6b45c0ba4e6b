# SPDX-License-Identifier: Apache-2.0
"""Tests for the approval page in a real browser, and for the coordinator's API that it calls."""
