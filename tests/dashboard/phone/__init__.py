# SPDX-License-Identifier: Apache-2.0
"""The approval page in a real browser, and what answers it."""
