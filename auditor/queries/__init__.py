# SPDX-License-Identifier: Apache-2.0
"""The queries that an auditor can run on a verified log.

``catalog`` lists all queries. Each query is a function in one of the ``*_report`` modules that takes an
``AuditContext`` and yields ``rows``. A row has a sentence for people and named cells for CSV and JSON output.

``summary`` collects the rows that are rule violations or exceptions. ``audit check``, ``audit query``, and
the tables in an audit pack all use the same rows, so their counts always agree.
"""
