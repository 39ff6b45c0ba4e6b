# SPDX-License-Identifier: Apache-2.0
"""Implements the commands that approvers use: ``review``, ``approve``, and ``reject``.

An approver runs ``review`` to examine a request without signing anything, and ``approve`` or ``reject`` to
sign a decision. These modules parse the options and print the results.
``signer_agent.review`` performs the review and the signing.
"""
