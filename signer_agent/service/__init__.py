# SPDX-License-Identifier: Apache-2.0
"""Runs the agent as a long-lived service, and tells its owner what needs their attention.

``run_command`` implements ``quorumseal agent run``, which updates the replica and cosigns the log in a loop.
After each update, ``auto_approval`` lets a machine signer decide on releases, which ``own_build`` compares
with its builds. The command then prints what changed and what is waiting for the signer.

If the policy assigns targets to the agent, the loop also runs ``signer_agent.publisher``. Background threads
hold a key share, run the monitor, and check the hosted approval page (``page_integrity``).

``token_command`` prints a token for gRPC tools. ``doctor_checks`` contains the checks that ``quorumseal
doctor`` runs for an agent. ``list_command`` shows what the owner owes, including ``holder_duties``.
"""
