# SPDX-License-Identifier: Apache-2.0
"""The only JSON reader for signed or received bytes."""
