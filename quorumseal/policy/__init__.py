# SPDX-License-Identifier: Apache-2.0
"""Drafts, checks, and compares policies, which define who may request and approve what.

An organization is governed by two signed documents. The root of trust (``Root``) lists the policy
administrators. The policy (``Policy``), which the administrators sign, lists the signers, their keys, and the
approval rules. A proposal is a new policy, and possibly a new root of trust, that is awaiting signatures.

A proposal passes through this package in four steps:

1. People edit ``policy.toml``, which ``policy_file_reader`` parses into a ``PolicyConfig``. ``defaults``
   suggests the first configuration, and ``satisfiability`` rejects configurations that could not work.
2. ``proposal_builder`` combines the configuration with public keys and the policy history to form a proposal.
   ``bootstrap`` does this for the coordinator, and ``policy_edits`` does it for an administrator.
   ``team_changes`` has the changes to the configuration for a join, a departure, or new roles.
   ``retirement`` drafts and checks a new log that retires old releases.
3. ``proposal_checks`` validates the proposal on each signer's own computer. It relies on a ``PolicyContext``,
   which is built from that signer's verified copy of the log, and never on the coordinator's claims.
4. ``proposal_review`` collects what the signer needs to know before signing: the ``policy_diff``, the
   consequences of the change, and any new ``policy_warnings``. ``work_forecast`` adds what would become of
   unfinished work.

The results are facts (``PolicyChange``, ``PolicyNotice``, and ``PolicyError``), which
``quorumseal.messages`` turns into sentences. This package does not read the clock, use private keys, or
access the network.
"""
