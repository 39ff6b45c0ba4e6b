# SPDX-License-Identifier: Apache-2.0
"""The database layer, for SQLite and PostgreSQL. It stores data and knows nothing about approval rules.

``storage.Storage`` opens a database, checks its schema version and its organization, and hands out
``transaction.Transaction`` objects. A transaction reads and writes log entries, the index that finds entries
by index key, attachments, and a small key-value store for data outside the log. ``tables`` defines the
schema, and ``migrations`` upgrades older schemas.

``engines`` manages the connection pools. It relies on ``sqlite`` and ``postgresql``, which reject any
configuration that could lose a committed transaction in a power failure.

Several coordinators can share a PostgreSQL database. ``writer_lock`` ensures that only one of them writes,
and ``postgresql`` has the queries that show which are connected. ``restore_detection`` and the replication
queries in ``postgresql`` provide the facts that distinguish a failover from a restore. ``database_copy``
copies a whole database for backups and restores.

``bucket`` is the client for S3-compatible object storage.
"""
