# SPDX-License-Identifier: Apache-2.0
"""The commands that join, and that change policy and keys."""
