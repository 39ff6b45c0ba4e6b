# SPDX-License-Identifier: Apache-2.0
"""Verifies a copy of the log, and prepares the data that the audit queries read.

``replay`` applies the rules to every entry and saves the entries in a ``temporary_store``. A log that an
agent would refuse is an error. A log can also be valid and still show that the coordinator misbehaved, for
example by ending a request early. ``coordinator_violations`` detects such rule violations during the replay.

A single log cannot reveal that other people were shown a different history, which is called a split view.
``split_views`` therefore compares the log with other people's files, using the log's Merkle trees.

``context`` combines the results with the period that the auditor selected.
"""
