# SPDX-License-Identifier: Apache-2.0
"""Implements the commands that approvers use: ``list``, ``review``, ``approve``, and ``reject``.

An approver runs ``list`` to find waiting requests, ``review`` to examine one without signing anything, and
``approve`` or ``reject`` to sign a decision. These modules parse the options and print the results.
``signer_agent.review`` performs the review and the signing.
"""
