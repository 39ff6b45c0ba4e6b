# SPDX-License-Identifier: Apache-2.0
"""What every party of a signing ceremony must agree on.

CONTRIBUTING.md lists its folders. This module imports nothing, so that ``quorumseal verify`` starts fast.
"""
