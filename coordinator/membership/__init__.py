# SPDX-License-Identifier: Apache-2.0
"""Manages invitations, enrollments, and policy proposals: the steps that lead to a new policy.

A new signer receives an *invitation*, and uses it to submit an *enrollment*, which is a signed list of the
signer's public keys. A policy administrator then includes those keys in a *proposal* for the next policy.
When enough administrators have signed the proposal, the coordinator appends the policy to the log. Until
then, all of this data is in the database's key-value store (see ``store``), outside the log.

After the initial setup, the policy administrators invite signers. The operator invites only auditors, and
administrators who are locked out. A signer whom no policy lists has access only while the invitation lasts.

``members`` combines the stored data with the active policy to determine who can call the API. ``enrollments``
validates the keys that members submit, and ``operator_changes`` has the changes that the operator's commands
make. ``membership`` caches the result in a running coordinator and keeps it up to date. It also collects the
signatures on proposals.
"""
