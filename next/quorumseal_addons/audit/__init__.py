# SPDX-License-Identifier: Apache-2.0
"""The audit: it replays the log and the coordinator's rules, and answers questions."""
