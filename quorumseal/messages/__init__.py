# SPDX-License-Identifier: Apache-2.0
"""Turns errors, policies, and policy changes into sentences.

``errors`` has the message for each error code that a member of an organization can see.

The ``policy`` package decides what changed, what deserves a warning, and what is an error. This package
only chooses the words. The agent's screens, the dashboard, and the audit all use it, so a signer who approves
a change and an auditor who examines it later read the same text.

``policy_summary`` describes a whole policy, and ``first_policy`` shortens that description for the initial
signers. ``policy_changes``, ``policy_warnings``, and ``policy_errors`` each contain a table with one sentence
template for every kind of fact. ``formatting`` fills in the templates, and describes the individual parts of
a policy, such as keys and rules.

Signers decide what to sign based on this text, so a change that the text omits could be used to deceive them.
``tests/policy/test_nothing_hidden.py`` modifies every field of a policy, and checks that the text changes
or that the proposal is rejected.
"""
