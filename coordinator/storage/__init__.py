# SPDX-License-Identifier: Apache-2.0
"""The database: SQLite in a file, or PostgreSQL.  It knows no rule.

``storage.Storage`` opens one and gives a ``transaction.Transaction``; ``tables`` says what is in it.
``engines`` has the connections, and refuses those that could forget; ``writer_session`` lets one coordinator
of several write.  ``location`` and ``replication`` help to tell a failover from a restore.
``relocation`` copies one database into another; ``migrations`` upgrades one.
"""
