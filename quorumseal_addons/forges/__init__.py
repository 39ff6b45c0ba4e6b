# SPDX-License-Identifier: Apache-2.0
"""The gate: GitHub or GitLab holds a job, the gate asks the quorum, and only a proof lets the job run.

``answer`` is its one rule.  ``gate`` applies it to each ``held_job`` that the ``clients`` find, with what
the ``build`` has left and what ``quorum`` has verified.  People approve the ``pipeline_job`` with the
files.  ``gate_command`` runs it by the ``settings``, with ``background_calls`` to the forge, and prints
``messages``.

Without a gate, a job asks by its ``job_token``, which each approver's agent checks in ``job_review``.
``as_job`` sends it to the coordinator's ``door``.
"""
