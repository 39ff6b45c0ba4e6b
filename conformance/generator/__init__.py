# SPDX-License-Identifier: Apache-2.0
"""Generates the conformance cases from tables.

Each table maps a specification rule and an expected verdict to scenarios. A scenario is a ``Scene``, keyed by
a sentence that describes it and that becomes the name of the case. The expected verdicts are written by
hand and never come from a verifier. Each scenario that must be rejected has exactly one fault.
"""
