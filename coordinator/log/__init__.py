# SPDX-License-Identifier: Apache-2.0
"""The transparency log as it is stored in the database: reading it, extending it, and recovering it.

``tip`` loads and advances the log tip, which is the latest state together with its signed checkpoint. It
also stores the Merkle tree and builds inclusion proofs from it. ``reader`` serves entries to agents in pages.
An organization can replace its log with a new log, for example after entries were lost. The entries of all of
its logs share one table, and each log records the position of its first entry.

A database that was restored from an old backup must never be extended, because the coordinator would sign a
second history. ``rollback_detector`` prevents that, with the help of a file outside the database, the
high-water mark.

The remaining modules serve the operator. ``backup`` copies a database, ``log_import`` replays entries into
one, and ``upgrade`` migrates an older database. ``recovery`` chooses the history to restore among the
``restore_sources``, and ``marks`` remembers what it has discarded.
"""
