# SPDX-License-Identifier: Apache-2.0
"""The queries that an auditor can run on a verified log.

``catalog`` lists all queries. Those that find exceptions are in ``quorumseal.audit``, because the dashboard
also runs them. The others are in the ``*_report`` modules of this package. A query yields rows, each of which
has a sentence for people and named cells for CSV and JSON output.

``summary`` collects the rows that are rule violations or exceptions. ``audit check``, ``audit query``, and
the tables in an audit pack all use the same rows, so their counts always agree.
"""
