# SPDX-License-Identifier: Apache-2.0
"""The coordinator: the server that collects signed statements, logs them, and publishes bundles.

Signers' agents send release requests, approvals, and other signed statements to the coordinator. It checks
them against the policy, appends them to a transparency log, and publishes a bundle when a release has its
approvals and witnesses have cosigned the log. The coordinator holds no key that can approve a release. Its
log key signs only checkpoints and status files, and agents replay the log with the same rules to check its
work.

A request enters through ``api``, which authenticates the caller with the help of ``membership``.
Everything that changes the log goes through the single thread in ``writer``, whose docstring is the best
place to start reading. The writer uses ``log`` for the Merkle tree and for rollback detection, and
``storage`` for the database. ``publishing`` follows the writer and produces bundles and the status file.

``artifacts`` stores uploaded release files. The ``dashboard``, ``notifications``, and ``release_key``
packages run in background threads, and reach the log through ``services``.

``server`` assembles these parts into a running process, ``process`` has utilities such as the clock and
logging, and ``commands`` implements the commands that the server's operator runs.
"""
