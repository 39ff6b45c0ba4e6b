# SPDX-License-Identifier: Apache-2.0
"""The commands that request, review and decide."""
