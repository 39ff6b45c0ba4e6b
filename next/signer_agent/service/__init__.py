# SPDX-License-Identifier: Apache-2.0
"""The agent that keeps running, and its doctor."""
