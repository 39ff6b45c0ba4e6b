# SPDX-License-Identifier: Apache-2.0
"""The coordinator's own rules, and the state of a log."""
