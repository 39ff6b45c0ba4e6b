# SPDX-License-Identifier: Apache-2.0
"""Invitations, enrolments and proposals: what comes before a policy."""
